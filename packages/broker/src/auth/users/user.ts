/** A user's record, and its conversion from and to the JSON of RabbitMQ's definitions and HTTP API. */
import { algorithmOf, hashPassword, matchesPassword } from "./passwords.ts";
import { MAX_PATTERN_NAMES, namesMatching } from "./patterns.ts";

/** A user's rights in one virtual host, as RabbitMQ's patterns. */
export interface UserPermission {
  readonly vhost: string;
  readonly configure: string;
  readonly write: string;
  readonly read: string;
}

/** A user of the embedded server. */
export interface User {
  readonly name: string;
  /** In RabbitMQ's format. Empty: the user cannot log in. */
  readonly passwordHash: string;
  readonly tags: readonly string[];
  /** `all`: every right in every virtual host. */
  readonly permissions: readonly UserPermission[] | "all";
  /** Defined by the gateway's settings, and changed only there. */
  readonly isConfigured?: true;
}

/** A user or permission is refused. The message names the cause and holds no secret. */
export class InvalidUser extends Error {}

const HASHING_PREFIX = "rabbit_password_hashing_";
const MAX_NAME_BYTES = 255;

/** Reads `password` or `password_hash`, and `tags`. Absent fields keep their value in `existing`. @throws InvalidUser */
export function readUser(name: unknown, fields: Readonly<Record<string, unknown>>, existing?: User): User {
  if (typeof name !== "string" || !/^\P{Cc}+$/u.test(name) || Buffer.byteLength(name) > MAX_NAME_BYTES)
    throw new InvalidUser(`a username must have 1 to ${MAX_NAME_BYTES} bytes and no control characters`);
  const given = fields.tags ?? existing?.tags ?? [];
  const tags: unknown = typeof given === "string" ? given.split(/[\s,]+/) : given;
  if (!Array.isArray(tags) || !tags.every((tag) => typeof tag === "string"))
    throw new InvalidUser("tags must be a list of strings");
  return {
    name,
    passwordHash: readHash(fields, existing?.passwordHash),
    tags: tags.filter((tag) => tag !== ""),
    permissions: existing?.permissions ?? [],
  };
}

function readHash(fields: Readonly<Record<string, unknown>>, existing: string | undefined): string {
  const { password, password_hash: hash, hashing_algorithm: named } = fields;
  if (password && hash) throw new InvalidUser("password and password_hash are both set: remove one");
  const secret = (password || (hash ?? password)) ?? existing;
  if (typeof secret !== "string") throw new InvalidUser("password or password_hash must be set to a string");
  if (password) return existing !== undefined && matchesPassword(existing, secret) ? existing : hashPassword(secret);
  if (!hash) return secret;
  const algorithm = algorithmOf(secret);
  if (algorithm === undefined)
    throw new InvalidUser("password_hash is not a salted SHA-256, SHA-512 or MD5 hash in base64: set password instead");
  if (named && String(named).toLowerCase().replace(HASHING_PREFIX, "") !== algorithm)
    throw new InvalidUser(`password_hash has the length of ${algorithm}, but hashing_algorithm is ${String(named)}`);
  return secret;
}

/** The user as RabbitMQ lists and exports it. */
export function describeUser({ name, passwordHash, tags }: User): Readonly<Record<string, unknown>> {
  const algorithm = HASHING_PREFIX + (algorithmOf(passwordHash) ?? "sha256");
  return { name, password_hash: passwordHash, hashing_algorithm: algorithm, tags, limits: {} };
}

/** The user's rights in a virtual host; undefined if it has no access. */
export function permissionIn({ permissions }: User, vhost: string): UserPermission | undefined {
  if (permissions === "all") return { vhost, configure: ".*", write: ".*", read: ".*" };
  return permissions.find((each) => each.vhost === vhost);
}

/** Sets the patterns `configure`, `write` and `read` in a virtual host; undefined removes the access. @throws InvalidUser */
export function withPermission(
  user: User,
  vhost: string,
  patterns: Readonly<Record<string, unknown>> | undefined,
): User {
  const others = user.permissions === "all" ? [] : user.permissions.filter((each) => each.vhost !== vhost);
  if (patterns === undefined) return { ...user, permissions: others };
  const checked = (right: string): string => {
    const pattern = patterns[right];
    if (typeof pattern !== "string")
      throw new InvalidUser(`the ${right} pattern in vhost ${vhost} must be set to a string`);
    if (namesMatching(pattern) !== undefined) return pattern;
    throw new InvalidUser(
      `NATS permissions cannot express the ${right} pattern '${pattern}' in vhost ${vhost}: ` +
        `use .* for all names, ^$ for none, or up to ${MAX_PATTERN_NAMES} whole names, such as ^(orders|eu\\.invoices)$`,
    );
  };
  const permission = { vhost, configure: checked("configure"), write: checked("write"), read: checked("read") };
  return { ...user, permissions: [...others, permission].sort((a, b) => (a.vhost < b.vhost ? -1 : 1)) };
}
