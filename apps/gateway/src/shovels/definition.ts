/** Reads the value of a `shovel` parameter, by the keys of RabbitMQ's dynamic shovels. */
import { changeProperties, type JsonObject } from "@amqp/broker/internal";
import { isObject } from "../config/named-file.ts";
import { type AmqpUri, InvalidShovel, PASSWORD_MASK, parseUri } from "./uri.ts";

/** The source or the destination. It has a queue or an exchange; a destination may have neither. */
export interface ShovelEnd {
  /** Tried in turn. */
  readonly uris: readonly AmqpUri[];
  readonly queue: string | undefined;
  /** For a queue that is missing; undefined if it must exist. */
  readonly queueArguments: JsonObject | undefined;
  readonly exchange: string | undefined;
  readonly key: string | undefined;
}

export interface Shovel {
  readonly source: ShovelEnd;
  readonly destination: ShovelEnd;
  readonly prefetch: number;
  readonly consumerArguments: JsonObject;
  readonly deleteAfter: "never" | "queue-length" | number;
  /** 0: it stops at its first failure. */
  readonly reconnectDelayMs: number;
  readonly addsForwardHeaders: boolean;
  readonly addsTimestamp: boolean;
  readonly properties: JsonObject | undefined;
}

const URI_KEYS = ["src-uri", "dest-uri"] as const;
const DEFAULT_PREFETCH = 1_000;
const MAX_PREFETCH = 65_535;
const DEFAULT_RECONNECT_DELAY_S = 5;
const MAX_RECONNECT_DELAY_S = 86_400;
const NO_PROPERTIES = new Uint8Array(2);

type Kind = readonly [what: string, fits: (value: unknown) => boolean];

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;
const NAME: Kind = [
  "a string of at most 255 bytes",
  (value) => typeof value === "string" && Buffer.byteLength(value) < 256,
];
const FLAG: Kind = ["true or false", (value) => typeof value === "boolean"];
// RabbitMQ exports an empty table as [].
const TABLE: Kind = ["an object", (value) => isObject(value) || (Array.isArray(value) && value.length === 0)];
const COUNT: Kind = ["a whole number", isCount];
const DELETE_AFTER: Kind = [
  "never, queue-length or a number",
  (value) => value === "never" || value === "queue-length" || isCount(value),
];
const PROTOCOL: Kind = [
  "amqp091, the only protocol of shovels here",
  (value) => value === "amqp091" || value === "local",
];
const URIS: Kind = [
  "a URI or a list of them",
  (value) => [value].flat().length > 0 && [value].flat().every((uri) => typeof uri === "string"),
];

const KEYS: ReadonlyMap<string, Kind> = new Map([
  ...["src", "dest"].flatMap((end): [string, Kind][] => [
    [`${end}-protocol`, PROTOCOL],
    [`${end}-uri`, URIS],
    [`${end}-queue`, NAME],
    [`${end}-queue-args`, TABLE],
    [`${end}-predeclared`, FLAG],
    [`${end}-exchange`, NAME],
    [`${end}-exchange-key`, NAME],
  ]),
  ["src-consumer-args", TABLE],
  // The keys without a prefix are those of RabbitMQ before 3.7.
  ...["src-", ""].flatMap((prefix): [string, Kind][] => [
    [`${prefix}prefetch-count`, COUNT],
    [`${prefix}delete-after`, DELETE_AFTER],
  ]),
  ...["dest-", ""].flatMap((prefix): [string, Kind][] => [
    [`${prefix}add-forward-headers`, FLAG],
    [`${prefix}add-timestamp-header`, FLAG],
    [`${prefix}publish-properties`, TABLE],
  ]),
  // Every mode acknowledges after the confirm, which keeps the promises of the weaker ones.
  ["ack-mode", ["on-confirm, on-publish or no-ack", (value) => /^(on-confirm|on-publish|no-ack)$/.test(`${value}`)]],
  ["reconnect-delay", ["a number of seconds", (value) => typeof value === "number" && value >= 0]],
]);

/** @throws InvalidShovel */
export function parseShovel(value: unknown): Shovel {
  if (!isObject(value)) throw new InvalidShovel("the value of a shovel must be an object");
  for (const [key, [what, fits]] of KEYS)
    if (value[key] !== undefined && !fits(value[key])) throw new InvalidShovel(`${key} must be ${what}`);
  const unknown = Object.keys(value).find((key) => !KEYS.has(key));
  if (unknown !== undefined)
    throw new InvalidShovel(`${JSON.stringify(unknown.slice(0, 40))} is not a key of an AMQP 0-9-1 shovel`);
  const either = <T>(prefix: string, key: string): T | undefined => (value[`${prefix}-${key}`] ?? value[key]) as T;
  const [source, destination] = [readEnd(value, "src"), readEnd(value, "dest")];
  if ((source.queue ?? source.exchange) === undefined) throw new InvalidShovel("src-queue or src-exchange is missing");
  const properties = either<JsonObject>("dest", "publish-properties");
  try {
    changeProperties(NO_PROPERTIES, { set: properties });
  } catch (error) {
    throw new InvalidShovel(`dest-publish-properties is invalid: ${(error as Error).message}`);
  }
  const delay = Math.min(Number(value["reconnect-delay"] ?? DEFAULT_RECONNECT_DELAY_S), MAX_RECONNECT_DELAY_S);
  return {
    source,
    destination,
    prefetch: Math.min((either<number>("src", "prefetch-count") ?? DEFAULT_PREFETCH) || MAX_PREFETCH, MAX_PREFETCH),
    consumerArguments: { ...(value["src-consumer-args"] as JsonObject) },
    deleteAfter: either<Shovel["deleteAfter"]>("src", "delete-after") ?? "never",
    reconnectDelayMs: Math.ceil(delay) * 1000,
    addsForwardHeaders: either<boolean>("dest", "add-forward-headers") === true,
    addsTimestamp: either<boolean>("dest", "add-timestamp-header") === true,
    properties: properties && { ...properties },
  };
}

function readEnd(value: JsonObject, end: "src" | "dest"): ShovelEnd {
  const [queue, exchange, key] = ["queue", "exchange", "exchange-key"].map(
    (name) => value[`${end}-${name}`] as string | undefined,
  );
  if (value[`${end}-uri`] === undefined) throw new InvalidShovel(`${end}-uri is missing`);
  if (queue !== undefined && exchange !== undefined)
    throw new InvalidShovel(`${end}-queue and ${end}-exchange are both set: remove one`);
  if (queue === "") throw new InvalidShovel(`${end}-queue is empty`);
  const uris = [value[`${end}-uri`]].flat().map((uri) => parseUri(String(uri), `${end}-uri`));
  const queueArguments =
    value[`${end}-predeclared`] === true ? undefined : { ...(value[`${end}-queue-args`] as JsonObject) };
  return { uris, queue, queueArguments, exchange, key };
}

export function urisOf({ source, destination }: Shovel): readonly AmqpUri[] {
  return [...source.uris, ...destination.uris];
}

/** A valid value as it may be shown. */
export function withoutPasswords(value: unknown): JsonObject {
  return mapUris(value, (uri, key) => parseUri(uri, key).shown);
}

/**
 * Takes each masked password from the same URI of the stored value, so that what was shown can be stored again.
 * @throws InvalidShovel
 */
export function withStoredPasswords(value: unknown, stored: unknown): JsonObject {
  return mapUris(value, (uri, key) => {
    if (parseUri(uri, key).password !== PASSWORD_MASK) return uri;
    const candidates = isObject(stored) ? [stored[key]].flat().map(String) : [];
    const found = candidates.find((each) => parseUri(each, key).shown === uri);
    if (found === undefined) throw new InvalidShovel(`the password in ${key} is masked: write the real one`);
    return found;
  });
}

function mapUris(value: unknown, map: (uri: string, key: string) => string): JsonObject {
  const mapped: Record<string, unknown> = { ...(value as JsonObject) };
  for (const key of URI_KEYS) {
    const uris = mapped[key];
    mapped[key] = Array.isArray(uris) ? uris.map((uri) => map(uri, key)) : map(String(uris), key);
  }
  return mapped;
}
