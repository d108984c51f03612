/**
 * Every known argument of exchanges, consumers and queues; those that set a queue's settings come from their table. An
 * `x-` argument that is not accepted here is refused by name. The RabbitMQ profile accepts more, and stores unknown
 * ones without effect, as RabbitMQ does.
 */

import type { FieldValue } from "@amqp/codec";
import { type Profile, type StreamOffset, serves } from "@amqp/core/ports";
import {
  parseAge,
  QUEUE_SETTINGS,
  type QueueSettings,
  queueSettings,
  type SettingValue,
  toStoredSetting,
} from "@amqp/topology";
import { toText } from "./canonical.ts";
import { offsetAt, offsetAtTime, parseOffset } from "./stream-offset.ts";

export type QueueType = "classic" | "quorum" | "stream";
export type Settings = Partial<Record<keyof QueueSettings, unknown>>;

export interface ConsumerSettings {
  priority: number;
  offset?: StreamOffset | undefined;
  filterValues?: readonly string[];
  matchesUnfiltered?: boolean;
  timeoutMs?: number;
}

/**
 * Stores an argument's effect in `target`. For an invalid value, returns the detail of the error in RabbitMQ's words.
 */
type Reader<Target, Context extends unknown[] = []> = (
  field: FieldValue,
  target: Target,
  ...context: Context
) => string | undefined;

/** An accepted argument, or a refused one with its remedy. */
type Argument =
  | { readonly appliesTo: "queue"; readonly read?: Reader<Settings, [type: QueueType]> }
  | { readonly appliesTo: "exchange"; readonly read: Reader<{ alternate: string | undefined }> }
  | { readonly appliesTo: "consumer"; readonly read?: Reader<ConsumerSettings> }
  | { readonly appliesTo?: never; readonly remedy: string };

const MAX_ROUTING_KEY_BYTES = 255;
/** Leaves as many exact numbers for the offsets of the messages. */
const MAX_INITIAL_OFFSET: number = 2 ** 52;
const LENGTH_REMEDY = "set AMQP_PROFILE=rabbitmq, or limit ages (x-message-ttl) or AMQP_STREAM_MAX_BYTES";

const ARGUMENTS: Readonly<Record<string, Argument>> = {
  // `queueArguments` reads the type first, because other readers depend on it.
  "x-queue-type": { appliesTo: "queue" },
  ...settingArguments({ areInHip: true }),

  // JetStream decides placement and storage. These are only compared on redeclaration, as in RabbitMQ.
  "x-queue-mode": { appliesTo: "queue" },
  "x-queue-version": { appliesTo: "queue" },
  "x-queue-master-locator": { appliesTo: "queue" },
  "x-queue-leader-locator": { appliesTo: "queue" },
  "x-quorum-initial-group-size": { appliesTo: "queue" },

  "alternate-exchange": {
    appliesTo: "exchange",
    read: (field, exchange) => {
      if (field.type !== "longstr") return field.type;
      exchange.alternate = toText(field.value);
      return undefined;
    },
  },

  "x-priority": {
    appliesTo: "consumer",
    read: (field, consumer) => {
      const priority = toInteger(field);
      if (priority === undefined) return `"expected integer, got ${field.type}"`;
      consumer.priority = priority;
      return undefined;
    },
  },
  // No effect: there are no mirrored queues to fail over.
  "x-cancel-on-ha-failover": { appliesTo: "consumer" },

  "x-max-length": { remedy: LENGTH_REMEDY },
  "x-max-length-bytes": { remedy: LENGTH_REMEDY },
  "x-overflow": { remedy: LENGTH_REMEDY },
  "x-max-priority": { remedy: "set AMQP_PROFILE=rabbitmq, or use a queue for each priority" },
  "x-queue-type=stream": {
    remedy: "set AMQP_PROFILE=rabbitmq, use quorum, or read the messages from NATS (AMQP_STREAM_KEEP)",
  },
  "x-stream-offset": { remedy: "set AMQP_PROFILE=rabbitmq, or read the messages from NATS (AMQP_STREAM_KEEP)" },
  "x-delayed-retry-type": {
    remedy: "set AMQP_PROFILE=rabbitmq, or retry through a queue with x-message-ttl and a dead-letter exchange",
  },
  "x-consumer-timeout": { remedy: "set AMQP_PROFILE=rabbitmq, or AMQP_CONSUMER_TIMEOUT" },
};

/** These rows replace those above under the RabbitMQ profile. */
const PROFILE_ARGUMENTS: Readonly<Record<string, Argument>> = {
  ...settingArguments({ areInHip: false }),
  // The stream's readers take it from the stored arguments, since no policy can change it.
  "x-stream-initial-offset": { appliesTo: "queue", read: (field) => integerFault(field, 0, MAX_INITIAL_OFFSET) },
  // JetStream decides these too.
  "x-stream-max-segment-size-bytes": { appliesTo: "queue" },
  "x-stream-filter-size-bytes": { appliesTo: "queue" },
  "x-initial-cluster-size": { appliesTo: "queue" },
  "x-stream-offset": {
    appliesTo: "consumer",
    read: (field, consumer) => {
      if (field.type === "timestamp") consumer.offset = offsetAtTime(Number(field.value) * 1_000);
      else if (field.type === "longstr") consumer.offset = parseOffset(toText(field.value));
      else consumer.offset = offsetAt(toInteger(field) ?? -1);
      return consumer.offset === undefined ? "use first, last, next, an offset, a timestamp or an age" : undefined;
    },
  },
  "x-stream-filter": {
    appliesTo: "consumer",
    read: (field, consumer) => {
      const values = (field.type === "array" ? field.value : [field]).map(({ value }) => value);
      if (!values.every((value) => typeof value === "string")) return "use a string, or an array of strings";
      consumer.filterValues = values;
      return undefined;
    },
  },
  "x-stream-match-unfiltered": {
    appliesTo: "consumer",
    read: (field, consumer) => {
      if (field.type !== "bool") return `{unacceptable_type,${field.type}}`;
      consumer.matchesUnfiltered = field.value;
      return undefined;
    },
  },
};

/** The arguments of the settings that the HIP has, or of the others. */
function settingArguments({ areInHip }: { areInHip: boolean }): Record<string, Argument> {
  const rows = queueSettings().filter(([, { isInHip = false }]) => isInHip === areInHip);
  return Object.fromEntries(rows.map(([, { key }]) => [`x-${key}`, { appliesTo: "queue", read: settingReader(key) }]));
}

function settingReader(key: string): Reader<Settings, [type: QueueType]> {
  const rows = queueSettings().filter(([, row]) => row.key === key);
  return (field, settings, type) => {
    const [name, row] = rows.find(([, { queues }]) => queues.includes(type)) ?? [];
    if (name === undefined || row === undefined)
      return `only a ${rows.flatMap(([, { queues }]) => queues).join(" or ")} queue has it`;
    const value = toInteger(field) ?? (field.type === "longstr" ? toText(field.value) : field.value);
    settings[name] = toStoredSetting(row.value, value);
    return settingFault(row.value, field);
  };
}

function settingFault(kind: SettingValue, field: FieldValue): string | undefined {
  if (kind.type === "integer") return integerFault(field, kind.min, kind.max);
  if (kind.type === "choice") return kind.choices.includes(field.value as string) ? undefined : kind.fault;
  if (kind.type === "age") return parseAge(field.value) === undefined ? "invalid_max_age" : undefined;
  if (field.type !== (kind.type === "flag" ? "bool" : "longstr")) return `{unacceptable_type,${field.type}}`;
  const isTooLong = kind.type === "routing-key" && Buffer.byteLength(field.value as string) > MAX_ROUTING_KEY_BYTES;
  return isTooLong ? `a routing key may have at most ${MAX_ROUTING_KEY_BYTES} bytes` : undefined;
}

const STREAM_ONLY = /^x-(stream-.*|initial-cluster-size)$/;
const SHARED_WITH_STREAMS = /^x-(queue-leader-locator|cancel-on-ha-failover)$/;
const SETTINGS: ReadonlySet<string> = new Set(queueSettings().map(([, { key }]) => `x-${key}`));

/**
 * Why a queue of that type, or its consumer, cannot have this accepted argument. A setting's reader checks that itself.
 */
export function typeFault(name: string, type: QueueType): string | undefined {
  if (SETTINGS.has(name)) return undefined;
  if (STREAM_ONLY.test(name)) return type === "stream" ? undefined : "only a stream queue has it";
  return type !== "stream" || SHARED_WITH_STREAMS.test(name) ? undefined : "a stream queue does not have it";
}

export function findArgument(name: string, profile: Profile = "hip"): Argument | undefined {
  if (serves(profile, "all-arguments") && Object.hasOwn(PROFILE_ARGUMENTS, name)) return PROFILE_ARGUMENTS[name];
  return Object.hasOwn(ARGUMENTS, name) ? ARGUMENTS[name] : undefined;
}

/** Like {@link findArgument}, but for a consumer, whose `x-consumer-timeout` overrides that of its queue. */
export function findConsumerArgument(name: string, profile: Profile = "hip"): Argument | undefined {
  if (name !== "x-consumer-timeout" || !serves(profile, "all-arguments")) return findArgument(name, profile);
  return {
    appliesTo: "consumer",
    read: (field, consumer) => {
      consumer.timeoutMs = Number(field.value);
      return settingFault(QUEUE_SETTINGS.consumerTimeoutMs.value, field);
    },
  };
}

function integerFault(
  field: FieldValue,
  min = Number.NEGATIVE_INFINITY,
  max = Number.POSITIVE_INFINITY,
): string | undefined {
  const number = toInteger(field);
  if (number === undefined) return `{unacceptable_type,${field.type}}`;
  if (number < min) return `{${number < 0 ? "value_negative" : "value_zero"},${number}}`;
  return number > max ? `{value_too_large,${number}}` : undefined;
}

export function toInteger({ type, value }: FieldValue): number | undefined {
  const isInteger = type !== "timestamp" && (typeof value === "bigint" || Number.isInteger(value));
  return isInteger ? Number(value) : undefined;
}
