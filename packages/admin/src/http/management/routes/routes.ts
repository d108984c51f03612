import { badRequest, MethodNotAllowed, notFound } from "../answer.ts";
import type { Route } from "../route.ts";
import { CONNECTION_ROUTES } from "./connections.ts";
import { DEFINITIONS_ROUTES } from "./definitions.ts";
import { DISCARD_ROUTES } from "./discards.ts";
import { QUEUE_EXPLORER_ROUTES } from "./explorer.ts";
import { HEALTH_ROUTES } from "./health.ts";
import { LIMIT_ROUTES } from "./limits.ts";
import { MESSAGE_ROUTES } from "./messages.ts";
import { OUTLET_ROUTES } from "./outlets.ts";
import { PARAMETER_ROUTES } from "./parameters.ts";
import { PASSWORD_ROUTES } from "./passwords.ts";
import { PAUSE_ROUTES } from "./pause.ts";
import { SERVICE_BUS_ROUTES } from "./servicebus.ts";
import { SETTINGS_ROUTES } from "./settings.ts";
import { STATUS_ROUTES } from "./status.ts";
import { TOPOLOGY_ROUTES } from "./topology.ts";
import { USER_ROUTES } from "./users.ts";
import { WARNING_ROUTES } from "./warnings.ts";

export const ROUTES: readonly Route[] = [
  ...STATUS_ROUTES,
  ...CONNECTION_ROUTES,
  ...TOPOLOGY_ROUTES,
  ...PAUSE_ROUTES,
  ...MESSAGE_ROUTES,
  ...QUEUE_EXPLORER_ROUTES,
  ...DISCARD_ROUTES,
  ...WARNING_ROUTES,
  ...DEFINITIONS_ROUTES,
  ...SETTINGS_ROUTES,
  ...USER_ROUTES,
  ...PASSWORD_ROUTES,
  ...PARAMETER_ROUTES,
  ...OUTLET_ROUTES,
  ...LIMIT_ROUTES,
  ...HEALTH_ROUTES,
  ...SERVICE_BUS_ROUTES,
].flatMap(expand);

/**
 * Browsers and proxies resolve the parts `.` and `..`, even as `%2E`, so a client may write `%FF` before them. No other
 * name is spelled so, because UTF-8 lacks that byte.
 */
const ESCAPE_OF_DOTS = /^%FF(?=\.\.?$)/i;

/** One route for each length that a path with optional parts can have. */
function expand(route: Route): readonly Route[] {
  const shorter = route.parts.at(-1)?.endsWith("?") ? expand({ ...route, parts: route.parts.slice(0, -1) }) : [];
  return [...shorter, { ...route, parts: route.parts.map((part) => part.replace("?", "")) }];
}

/** Every route as `METHOD path`, with `*` for each name. */
export const ROUTE_NAMES: readonly string[] = ROUTES.map(
  ({ method, parts }) => `${method} ${parts.join("/").replace(/:\w+/g, "*")}`,
);

/** Checks whether a request is a health check. False for a request that has no route. */
export function isHealthRoute(method: string, path: string): boolean {
  try {
    return findRoute(method, path).route.access.isHealth === true;
  } catch {
    return false;
  }
}

/** Finds a request's route and the names in its path. `path` is the part after `/api/`. @throws Failure */
export function findRoute(method: string, path: string): { route: Route; params: Record<string, string> } {
  const parts = path.split("/");
  if (parts.at(-1) === "" && parts.length > 1) parts.pop();
  const fitting = ROUTES.filter(
    (route) =>
      route.parts.length === parts.length && route.parts.every((part, at) => part[0] === ":" || part === parts[at]),
  );
  // HEAD is GET without its body.
  const found = fitting.find((route) => route.method === (method === "HEAD" ? "GET" : method));
  if (found === undefined && fitting.length > 0)
    throw new MethodNotAllowed([...new Set(fitting.map((route) => route.method))]);
  if (found === undefined) throw notFound("Not Found: /api/openapi.json lists what is served");
  try {
    const params: Record<string, string> = {};
    for (const [at, part] of found.parts.entries())
      if (part[0] === ":") params[part.slice(1)] = decodeURIComponent((parts[at] ?? "").replace(ESCAPE_OF_DOTS, ""));
    return { route: found, params };
  } catch {
    throw badRequest("the path is not percent-encoded");
  }
}
