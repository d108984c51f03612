/** Applies RabbitMQ's user tags to the routes of the management API. The virtual host checks the rights to queues and exchanges. */
import { permissionIn } from "@amqp/broker/internal";
import { Failure } from "./answer.ts";
import type { Session } from "./sessions.ts";

const MONITORING_TAGS = ["monitoring", "administrator"];
const MANAGEMENT_TAGS = ["management", "policymaker", ...MONITORING_TAGS];

/** Routes that reveal password hashes or permissions, and others that RabbitMQ reserves for administrators. */
const SECRETS =
  /^GET (vhosts\/\*$|operator-policies\/\*\/\*|users|(vhosts\/\*\/)?(topic-)?permissions|user-limits|definitions)/;
/** Shovels and other parameters. Their handlers check the access to the virtual host. */
const POLICYMAKER = /^(\w+ (parameters|shovels)|GET global-parameters)/;
/** Routes that run with the user's own permissions, whatever its tags. */
const OWN_RIGHTS =
  /^(PUT|POST|DELETE) (queues|exchanges|bindings|connections)\/|^GET queues\/\*\/\*\/(?!bindings$|history$)/;

/** The tag `monitoring` adds no virtual host to these lists. */
const OWN_VHOSTS = /^GET (queues|exchanges|bindings|policies|operator-policies|aliveness-test|vhosts\/)/;

/** Whether the session may see what a user's connections do. Without the tag `monitoring` it sees only its own. */
export function maySeeUser({ record }: Session, user: unknown): boolean {
  return record === undefined || record.name === user || MONITORING_TAGS.some((tag) => record.tags.includes(tag));
}

/** Returns the session in which the route runs. `route` is a key of the route table. @throws Failure */
export function authorize(session: Session, route: string, [vhost = ""]: readonly string[]): Session {
  const { record } = session;
  if (record === undefined) return session;
  const has = (tag: string): boolean => record.tags.includes(tag);
  if (!MANAGEMENT_TAGS.some(has))
    throw new Failure(401, "not_authorised", "Not management user: the tag management is missing");
  if (route.startsWith("DELETE connections/") && has("administrator")) return session.unrestricted;
  if (OWN_RIGHTS.test(route)) return session;
  if (has("administrator") || route === "GET feature-flags") return session.unrestricted;
  if (route.startsWith("GET shovels") && has("monitoring")) return session.unrestricted;
  if (POLICYMAKER.test(route)) {
    if (has("policymaker")) return session;
    throw new Failure(403, "not_authorised", "this needs the tag policymaker");
  }
  if (route.startsWith("GET nodes") && !has("monitoring"))
    throw new Failure(403, "not_authorised", "this needs the tag monitoring");
  if (route.startsWith("GET ") && !SECRETS.test(route) && route !== "GET policies/*/*")
    return has("monitoring") && !OWN_VHOSTS.test(route) ? session.unrestricted : session;
  const isOwnPolicy = route.endsWith(" policies/*/*") && permissionIn(record, vhost) !== undefined;
  if (isOwnPolicy && has("policymaker")) return session.unrestricted;
  throw new Failure(403, "not_authorised", `this needs the tag ${isOwnPolicy ? "policymaker" : "administrator"}`);
}
