/** The audit line of a management request: who changed, purged, moved or deleted what, and with which result. */
import type { Answer } from "./answer.ts";
import type { Body } from "./body.ts";
import type { Route } from "./route.ts";

const MAX_FIELD_CHARS = 1_000;

/** The fields that say what was asked for and what came of it. A move that fails can have moved some messages. */
export function describeChange(route: Route, params: Record<string, string>, body: Body, answer: Answer): object {
  const logged = route.audit || [];
  const request = Object.fromEntries(logged.flatMap((name) => (name in body ? [[name, cut(body[name])]] : [])));
  return {
    audit: route.method,
    object: route.parts.join("/").replace(/:(\w+)/g, (_, name) => encodeURIComponent(params[name] ?? "")),
    status: answer.status,
    ...answer.audit,
    ...(Object.keys(request).length > 0 && { request }),
    // The value of a parameter can hold passwords; that of a limit is a number.
    ...(typeof body.value === "number" && { value: body.value }),
    ...(("password" in body || "password_hash" in body) && { setsPassword: true }),
    ...(answer.status === 200 && route.auditsResult && { result: cut(answer.body) }),
  };
}

function cut(value: unknown): unknown {
  try {
    const text = JSON.stringify(value) ?? "";
    return text.length > MAX_FIELD_CHARS ? `${text.slice(0, MAX_FIELD_CHARS)}...` : value;
  } catch {
    // A value that is nested too deeply must not keep its request out of the log.
    return "...";
  }
}
