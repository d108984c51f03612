/**
 * Every known argument of queues, exchanges and consumers. An `x-` argument that is not accepted here is refused by
 * name. The RabbitMQ profile accepts more, and stores unknown ones without effect, as RabbitMQ does.
 */
import { type FieldTable, type FieldValue, getField } from "@amqp/codec";
import { parseAge, type QueuePolicy } from "@amqp/topology";
import { toWord } from "@amqp/translator";
import type { Profile, StreamOffset } from "../core/ports/virtual-host.ts";
import { toText } from "./canonical.ts";
import { offsetAt, offsetAtTime, parseOffset } from "./stream-offset.ts";

export type QueueType = "classic" | "quorum" | "stream";
export type Policy = { -readonly [K in keyof QueuePolicy]: QueuePolicy[K] };

export interface ConsumerSettings {
  priority: number;
  offset?: StreamOffset | undefined;
  filterValues?: readonly string[];
  matchesUnfiltered?: boolean;
  timeoutMs?: number;
}

/** Stores an argument's effect in `target`. For an invalid value, returns the detail of the error in RabbitMQ's words. */
type Reader<Target, Context extends unknown[] = []> = (
  field: FieldValue,
  target: Target,
  ...context: Context
) => string | undefined;

/** An accepted argument, or a refused one with its remedy. */
type Argument =
  | { readonly appliesTo: "queue"; readonly read?: Reader<Policy, [type: QueueType, table: FieldTable]> }
  | { readonly appliesTo: "exchange"; readonly read: Reader<{ alternate: string | undefined }> }
  | { readonly appliesTo: "consumer"; readonly read?: Reader<ConsumerSettings> }
  | { readonly appliesTo?: never; readonly remedy: string };

const MAX_ROUTING_KEY_BYTES = 255;
/** Ten years in milliseconds, the longest time that RabbitMQ accepts. Also bounds the delivery limit. */
const MAX_INTEGER_VALUE = 315_360_000_000;
const LENGTH_REMEDY = "set AMQP_PROFILE=rabbitmq, or limit ages (x-message-ttl) or AMQP_STREAM_MAX_BYTES";
const MAX_PRIORITY = 255;
const OVERFLOWS = ["drop-head", "reject-publish", "reject-publish-dlx"] as const;

const ARGUMENTS: Readonly<Record<string, Argument>> = {
  // `queueArguments` reads the type first, because other readers depend on it.
  "x-queue-type": { appliesTo: "queue" },
  "x-message-ttl": {
    appliesTo: "queue",
    read: (field, policy) => readInteger(field, 0, (ttl) => (policy.ttl = ttl)),
  },
  "x-expires": {
    appliesTo: "queue",
    read: (field, policy) => readInteger(field, 1, (expires) => (policy.expires = expires)),
  },
  "x-delivery-limit": {
    appliesTo: "queue",
    read: (field, policy, type) => {
      if (type !== "quorum") return "only a quorum queue has a delivery limit";
      // Applications disable RabbitMQ's default limit with a negative value.
      if ((toInteger(field) ?? 0) < 0) return undefined;
      return readInteger(field, 0, (limit) => (policy.deliveryLimit = limit));
    },
  },
  "x-single-active-consumer": {
    appliesTo: "queue",
    read: (field, policy) => {
      if (field.type !== "bool") return `{unacceptable_type,${field.type}}`;
      if (field.value) policy.isSingleActive = true;
      return undefined;
    },
  },
  "x-dead-letter-exchange": {
    appliesTo: "queue",
    read: (field, policy, _, table) => {
      if (field.type !== "longstr") return `{unacceptable_type,${field.type}}`;
      const key = getField(table, "x-dead-letter-routing-key");
      const routed = key?.type === "longstr" ? { key: toText(key.value) } : {};
      policy.deadLetter = { exchange: toWord("exchange", toText(field.value)), ...routed };
      return undefined;
    },
  },
  "x-dead-letter-routing-key": {
    appliesTo: "queue",
    read: (field, _, __, table) => {
      if (field.type !== "longstr") return `{unacceptable_type,${field.type}}`;
      if (Buffer.byteLength(field.value) > MAX_ROUTING_KEY_BYTES)
        return `a routing key has at most ${MAX_ROUTING_KEY_BYTES} octets`;
      return getField(table, "x-dead-letter-exchange") === undefined ? "routing_key_but_no_dlx_defined" : undefined;
    },
  },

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
  "x-delayed-retry-type": { remedy: "retry through a queue with x-message-ttl and a dead-letter exchange" },
  "x-consumer-timeout": { remedy: "set AMQP_PROFILE=rabbitmq, or AMQP_CONSUMER_TIMEOUT" },
};

/** These rows replace those above under the RabbitMQ profile. */
const PROFILE_ARGUMENTS: Readonly<Record<string, Argument>> = {
  "x-max-length": {
    appliesTo: "queue",
    read: (field, policy) => readInteger(field, 0, (count) => (policy.maxLength = count), Number.POSITIVE_INFINITY),
  },
  "x-max-length-bytes": {
    appliesTo: "queue",
    read: (field, policy, type) => {
      const take = (bytes: number): void => {
        if (type === "stream") policy.retainedBytes = Math.min(bytes, Number.MAX_SAFE_INTEGER);
        else policy.maxBytes = bytes;
      };
      return readInteger(field, 0, take, Number.POSITIVE_INFINITY);
    },
  },
  "x-consumer-timeout": {
    appliesTo: "queue",
    read: (field, policy) => readInteger(field, 1, (timeoutMs) => (policy.consumerTimeoutMs = timeoutMs)),
  },
  "x-max-age": {
    appliesTo: "queue",
    read: ({ value }, policy) => {
      const age = parseAge(value);
      if (age === undefined) return "invalid_max_age";
      policy.retainedMs = age;
      return undefined;
    },
  },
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
  "x-overflow": {
    appliesTo: "queue",
    read: (field, policy, type) => {
      const overflow = OVERFLOWS.find((each) => each === field.value);
      if (overflow === undefined) return "invalid_overflow";
      // RabbitMQ's quorum queues accept this value and fall back to the default.
      policy.overflow = type === "quorum" && overflow === "reject-publish-dlx" ? "drop-head" : overflow;
      return undefined;
    },
  },
  "x-dead-letter-strategy": {
    appliesTo: "queue",
    read: ({ value }, policy, type) => {
      if (type !== "quorum") return "only a quorum queue has a dead-letter strategy";
      if (value === "at-least-once") policy.keepsDeadLetters = true;
      return value === "at-least-once" || value === "at-most-once" ? undefined : "invalid_dlx_strategy";
    },
  },
  "x-max-priority": {
    appliesTo: "queue",
    read: (field, policy, type) =>
      type === "quorum"
        ? "a quorum queue always has the priorities 0 to 31"
        : readInteger(field, 0, (priority) => (policy.maxPriority = priority), MAX_PRIORITY),
  },
};

const STREAM_ONLY = /^x-(stream-.*|max-age|initial-cluster-size)$/;
const SHARED_WITH_STREAMS = /^x-(max-length-bytes|queue-leader-locator|cancel-on-ha-failover)$/;

/** Why a queue of that type, or its consumer, cannot have this accepted argument. */
export function typeFault(name: string, type: QueueType): string | undefined {
  if (STREAM_ONLY.test(name)) return type === "stream" ? undefined : "only a stream queue has it";
  return type !== "stream" || SHARED_WITH_STREAMS.test(name) ? undefined : "a stream queue does not have it";
}

export function findArgument(name: string, profile: Profile = "hip"): Argument | undefined {
  if (profile === "rabbitmq" && Object.hasOwn(PROFILE_ARGUMENTS, name)) return PROFILE_ARGUMENTS[name];
  return Object.hasOwn(ARGUMENTS, name) ? ARGUMENTS[name] : undefined;
}

/** As {@link findArgument}. A consumer's `x-consumer-timeout` overrides that of its queue. */
export function findConsumerArgument(name: string, profile: Profile = "hip"): Argument | undefined {
  if (name !== "x-consumer-timeout" || profile !== "rabbitmq") return findArgument(name, profile);
  return {
    appliesTo: "consumer",
    read: (field, consumer) => readInteger(field, 1, (timeoutMs) => (consumer.timeoutMs = timeoutMs)),
  };
}

function readInteger(
  field: FieldValue,
  min: number,
  take: (value: number) => void,
  max: number = MAX_INTEGER_VALUE,
): string | undefined {
  const number = toInteger(field);
  if (number === undefined) return `{unacceptable_type,${field.type}}`;
  if (number < 0) return `{value_negative,${number}}`;
  if (number < min) return `{value_zero,${number}}`;
  if (number > max) return `{value_too_large,${number}}`;
  take(number);
  return undefined;
}

export function toInteger({ type, value }: FieldValue): number | undefined {
  const isInteger = type !== "timestamp" && (typeof value === "bigint" || Number.isInteger(value));
  return isInteger ? Number(value) : undefined;
}
