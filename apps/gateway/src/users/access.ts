/** Applies RabbitMQ's user tags to the routes of the management API. Queues, exchanges and bindings are left to NATS. */
import { permissionIn } from "@amqp/broker";
import { Failure } from "../management/answer.ts";
import type { Session } from "../management/sessions.ts";

const MANAGEMENT_TAGS = ["management", "policymaker", "monitoring", "administrator"];

/** Routes that reveal password hashes or permissions. */
const SECRETS = /^GET (users|(vhosts\/\*\/)?(topic-)?permissions|definitions)/;
/** Routes that run with the user's own permissions, whatever its tags. */
const OWN_RIGHTS =
  /^(PUT|POST|DELETE) (queues|exchanges|bindings|connections)\/|^GET queues\/\*\/\*\/(?!bindings$|history$)/;

/** Returns the session in which the route runs. `route` is a key of the route table. @throws Failure */
export function authorize(session: Session, route: string, [vhost = ""]: readonly string[]): Session {
  const { record } = session;
  if (record === undefined) return session;
  const has = (tag: string): boolean => record.tags.includes(tag);
  if (!MANAGEMENT_TAGS.some(has))
    throw new Failure(401, "not_authorised", "Not management user: the tag management is missing");
  if (route === "DELETE connections/*" && has("administrator")) return session.unrestricted;
  if (OWN_RIGHTS.test(route)) return session;
  if (has("administrator") || route === "GET feature-flags") return session.unrestricted;
  if (route.startsWith("GET ") && !SECRETS.test(route)) return has("monitoring") ? session.unrestricted : session;
  const isOwnPolicy = route.endsWith(" policies/*/*") && permissionIn(record, vhost) !== undefined;
  if (isOwnPolicy && has("policymaker")) return session.unrestricted;
  throw new Failure(403, "not_authorised", `this needs the tag ${isOwnPolicy ? "policymaker" : "administrator"}`);
}
