/**
 * Who enforces the rights of stored users, and which rights each enforcer can honour. A right that none enforces is
 * refused.
 */
import { isDeepStrictEqual } from "node:util";
import { MAX_PATTERN_NAMES, namesMatching } from "./patterns.ts";
import { InvalidUser, isUnrestricted, permissionIn, type User } from "./user.ts";

/**
 * `gateway`: RabbitMQ's rights, under the RabbitMQ profile. `callout`: the embedded nats-server, with lists of whole
 * names. `none`: an external server without the profile, where a user has every right in a virtual host or no access.
 */
export type Enforcer = "gateway" | "callout" | "none";

const RIGHTS = ["configure", "write", "read"] as const;
const LIMITS_NEED_PROFILE = "the limits of a user need AMQP_PROFILE=rabbitmq: set it, or remove them";

/** Why the user's rights in a virtual host cannot be enforced, with the remedy; undefined if they can. */
export function unenforceable(user: User, vhost: string, enforcer: Enforcer): string | undefined {
  if (enforcer === "gateway") return undefined;
  if (user.limits !== undefined) return LIMITS_NEED_PROFILE;
  const topic = user.topicPermissions?.find(
    (each) => each.vhost === vhost && [each.write, each.read].some((pattern) => pattern !== ".*"),
  );
  if (topic !== undefined)
    return `the topic permission on exchange '${topic.exchange}' needs AMQP_PROFILE=rabbitmq: set it, or grant whole exchanges`;
  const permission = permissionIn(user, vhost);
  if (permission === undefined || isUnrestricted(permission)) return undefined;
  if (enforcer === "none")
    return `an external NATS server cannot enforce rights other than .* in vhost ${vhost}: set AMQP_PROFILE=rabbitmq, or use that server's users with AMQP_AUTH=nats`;
  const right = RIGHTS.find((each) => namesMatching(permission[each]) === undefined);
  return (
    right &&
    `NATS permissions cannot express the ${right} pattern '${permission[right]}' in vhost ${vhost}: ` +
      `set AMQP_PROFILE=rabbitmq, or use .*, ^$ or up to ${MAX_PATTERN_NAMES} whole names, such as ^(orders|eu\\.invoices)$`
  );
}

/**
 * Checks the rights that `user` has and `existing` has not, so that one of several faults can be corrected.
 * @throws InvalidUser
 */
export function checkEnforceable(user: User, enforcer: Enforcer, existing?: User): void {
  const { limits = {}, ...unlimited } = user;
  if (enforcer !== "gateway" && Object.keys(limits).some((name) => !Object.hasOwn(existing?.limits ?? {}, name)))
    throw new InvalidUser(LIMITS_NEED_PROFILE);
  const permissions = user.permissions === "all" ? [] : user.permissions;
  const topics = user.topicPermissions ?? [];
  const before = [
    ...(existing?.permissions === "all" ? [] : (existing?.permissions ?? [])),
    ...(existing?.topicPermissions ?? []),
  ];
  for (const granted of [...permissions, ...topics]) {
    if (before.some((each) => isDeepStrictEqual(each, granted))) continue;
    const alone =
      "exchange" in granted
        ? { permissions: [], topicPermissions: [granted] }
        : { permissions: [granted], topicPermissions: [] };
    const reason = unenforceable({ ...unlimited, ...alone }, granted.vhost, enforcer);
    if (reason !== undefined) throw new InvalidUser(reason);
  }
}
