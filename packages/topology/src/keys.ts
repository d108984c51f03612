/**
 * The keys of the topology bucket, encoded and decoded.
 *
 * A key is the identity of an entity, so its spelling never changes, while a record may gain fields. Keys and records
 * identify queues and exchanges by their words (`toWord` of the translator): one subject token each, whatever name
 * clients use.
 */
import { createHash } from "node:crypto";

/** The identity of a binding, which in AMQP 0-9-1 includes the arguments. */
export interface BindingPlace {
  readonly queue: string;
  readonly exchange: string;
  readonly key: string;
  /** The canonical arguments; empty where there are none. */
  readonly arguments: string;
}

/** The entity that a key of the bucket names. A binding's arguments are in its record; its key has their hash. */
export type ParsedKey =
  | { readonly kind: "exchange" | "queue" | "gateway"; readonly name: string }
  | { readonly kind: "binding"; readonly queue: string; readonly exchange: string; readonly key: string }
  | { readonly kind: "fleet" | "leader" };

/** The key that says whether the last stop of the gateways was a clean one. */
export const FLEET_KEY = "fleet";

/** The key of the leader's lease: whoever holds it makes every change of the topology. */
export const LEADER_KEY = "leader";

/** The key of the record that the compaction of a stream keeps while its purges may be under way. */
export const PURGE_KEY = "purge";

/** The key of a virtual host's policies and metadata. */
export const SETTINGS_KEY = "settings";

/** The key in which a namespace records whether it has a stream of its own. */
export const TENANT_STREAM_KEY = "stream";

const WORD = /^[A-Za-z0-9_=-]+$/;

/** The key of an exchange: `x.<exchange>`. The default exchange is derived, never stored (HIP §2). */
export function exchangeKey(exchange: string): string {
  return `x.${word(exchange)}`;
}

/** The key of a queue: `q.<queue>`. */
export function queueKey(queue: string): string {
  return `q.${word(queue)}`;
}

/**
 * The key of a binding: `b.<queue>.<exchange>.k<binding key in base64url>`, followed by `.<hash>` of its arguments if
 * it has any. Without the `k`, an empty binding key would leave an empty last token, which is invalid in a key.
 */
export function bindingKey(place: BindingPlace): string {
  const key = Buffer.from(place.key, "utf8").toString("base64url");
  const plain = `b.${word(place.queue)}.${word(place.exchange)}.k${key}`;
  return place.arguments === "" ? plain : `${plain}.${hashOf(place.arguments)}`;
}

/** The key of a gateway's presence lease: `r.<gateway>`. */
export function replicaKey(gateway: string): string {
  return `r.${word(gateway)}`;
}

/** Parses a key; undefined for an unknown one. */
export function parseKey(key: string): ParsedKey | undefined {
  if (key === FLEET_KEY) return { kind: "fleet" };
  if (key === LEADER_KEY) return { kind: "leader" };
  const [kind, first, second, third] = key.split(".");
  if (first === undefined) return undefined;
  switch (kind) {
    case "x":
      return second === undefined ? { kind: "exchange", name: first } : undefined;
    case "q":
      return second === undefined ? { kind: "queue", name: first } : undefined;
    case "r":
      return second === undefined ? { kind: "gateway", name: first } : undefined;
    case "b":
      if (second === undefined || third?.startsWith("k") !== true) return undefined;
      return {
        kind: "binding",
        queue: first,
        exchange: second,
        key: Buffer.from(third.slice(1), "base64url").toString("utf8"),
      };
    default:
      return undefined;
  }
}

/** Whether a name is valid as one token of a key. Every stored name is. */
export function isWord(name: string): boolean {
  return WORD.test(name);
}

/** A name with a dot or a wildcard would make another entity's key. Writers have checked the name before (HIP §2). */
function word(name: string): string {
  if (!isWord(name)) throw new RangeError(`'${name}' is not one word of a bucket key`);
  return name;
}

/** 128 bits of SHA-256: enough that no two argument tables collide, short enough for a subject. */
function hashOf(args: string): string {
  return createHash("sha256").update(args, "utf8").digest().subarray(0, 16).toString("base64url");
}
