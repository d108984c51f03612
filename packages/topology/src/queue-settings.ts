/**
 * Every setting of a queue, declared once. The reader of records, the arguments, the validation of policies, their
 * merge with the arguments, the comparison of a redeclaration, and the check for the RabbitMQ profile are all derived
 * from this table.
 */
import { toWord } from "@amqp/translator";
import { parseAge } from "./age.ts";
import type { QueuePolicy, QueueRecord } from "./entities.ts";

/** A {@link QueuePolicy} with one field for each setting. */
export interface QueueSettings extends Omit<QueuePolicy, "deadLetter"> {
  readonly deadLetterExchange?: string;
  readonly deadLetterKey?: string;
}

/**
 * The kind of value that clients write for a setting. Only `true` is stored of a flag, and of a choice that has
 * `trueFor`.
 */
export type SettingValue =
  /** Without `min`, a negative number means no limit. */
  | { readonly type: "integer"; readonly min?: number; readonly max?: number }
  /** `fault` is RabbitMQ's word for any other value. */
  | { readonly type: "choice"; readonly choices: readonly string[]; readonly fault: string; readonly trueFor?: string }
  | { readonly type: "flag" | "age" | "exchange" | "routing-key" };

/** One row of {@link QUEUE_SETTINGS}. */
export interface QueueSetting {
  /** Its key in a policy. Its argument is `x-` and this key. */
  readonly key: string;
  readonly value: SettingValue;
  readonly queues: readonly QueueRecord["type"][];
  /** The types whose redeclaration must repeat its argument; by default all of `queues`. */
  readonly comparedIn?: readonly QueueRecord["type"][];
  /** Which applies if both an argument and a policy have it; absent if no policy can. */
  readonly merge?: "lower" | "argument" | "policy";
  readonly isOperatorKey?: true;
  /** Whether the setting is also served without the RabbitMQ profile. */
  readonly isInHip?: true;
}

/** The settings by their fields. Times have at most ten years, as in RabbitMQ. */
export const QUEUE_SETTINGS = {
  ttl: {
    key: "message-ttl",
    value: { type: "integer", min: 0, max: 315_360_000_000 },
    queues: ["classic", "quorum"],
    merge: "lower",
    isOperatorKey: true,
    isInHip: true,
  },
  expires: {
    key: "expires",
    value: { type: "integer", min: 1, max: 315_360_000_000 },
    queues: ["classic", "quorum"],
    merge: "lower",
    isOperatorKey: true,
    isInHip: true,
  },
  maxLength: {
    key: "max-length",
    value: { type: "integer", min: 0 },
    queues: ["classic", "quorum"],
    merge: "lower",
    isOperatorKey: true,
  },
  maxBytes: {
    key: "max-length-bytes",
    value: { type: "integer", min: 0 },
    queues: ["classic", "quorum"],
    merge: "lower",
    isOperatorKey: true,
  },
  retainedBytes: {
    key: "max-length-bytes",
    value: { type: "integer", min: 0 },
    queues: ["stream"],
    merge: "policy",
    isOperatorKey: true,
  },
  deliveryLimit: {
    key: "delivery-limit",
    value: { type: "integer", max: 315_360_000_000 },
    queues: ["quorum"],
    merge: "lower",
    isOperatorKey: true,
    isInHip: true,
  },
  overflow: {
    key: "overflow",
    value: {
      type: "choice",
      choices: ["drop-head", "reject-publish", "reject-publish-dlx"],
      fault: "invalid_overflow",
    },
    queues: ["classic", "quorum"],
    merge: "argument",
    isOperatorKey: true,
  },
  deadLetterExchange: {
    key: "dead-letter-exchange",
    value: { type: "exchange" },
    queues: ["classic", "quorum"],
    merge: "argument",
    isInHip: true,
  },
  deadLetterKey: {
    key: "dead-letter-routing-key",
    value: { type: "routing-key" },
    queues: ["classic", "quorum"],
    merge: "argument",
    isInHip: true,
  },
  keepsDeadLetters: {
    key: "dead-letter-strategy",
    value: {
      type: "choice",
      choices: ["at-most-once", "at-least-once"],
      fault: "invalid_dlx_strategy",
      trueFor: "at-least-once",
    },
    queues: ["quorum"],
    merge: "argument",
  },
  retainedMs: { key: "max-age", value: { type: "age" }, queues: ["stream"], merge: "policy" },
  consumerTimeoutMs: {
    key: "consumer-timeout",
    value: { type: "integer", min: 1, max: 315_360_000_000 },
    queues: ["classic", "quorum"],
    comparedIn: ["quorum"],
    merge: "lower",
  },
  retryType: {
    key: "delayed-retry-type",
    value: { type: "choice", choices: ["all", "failed", "returned", "disabled"], fault: "invalid_delayed_retry_type" },
    queues: ["quorum"],
    merge: "policy",
    isOperatorKey: true,
  },
  retryMinMs: {
    key: "delayed-retry-min",
    value: { type: "integer", min: 1, max: 315_360_000_000 },
    queues: ["quorum"],
    merge: "lower",
    isOperatorKey: true,
  },
  retryMaxMs: {
    key: "delayed-retry-max",
    value: { type: "integer", min: 1, max: 315_360_000_000 },
    queues: ["quorum"],
    merge: "lower",
    isOperatorKey: true,
  },
  maxPriority: { key: "max-priority", value: { type: "integer", min: 0, max: 255 }, queues: ["classic"] },
  isSingleActive: {
    key: "single-active-consumer",
    value: { type: "flag" },
    queues: ["classic", "quorum"],
    isInHip: true,
  },
} as const;

/** The key of any setting. */
export type QueueSettingKey = (typeof QUEUE_SETTINGS)[keyof QueueSettings]["key"];

const ROWS: Readonly<Record<keyof QueueSettings, QueueSetting>> = QUEUE_SETTINGS;

/** The rows with their fields; with a `type`, those that such a queue has. */
export function queueSettings(type?: QueueRecord["type"]): readonly (readonly [keyof QueueSettings, QueueSetting])[] {
  const rows = Object.entries(ROWS) as [keyof QueueSettings, QueueSetting][];
  return rows.filter(([, { queues }]) => type === undefined || queues.includes(type));
}

/**
 * Returns the value that is stored for a valid value of an argument or a policy; undefined if the value turns the
 * setting off.
 */
export function toStoredSetting(kind: SettingValue, value: unknown): unknown {
  switch (kind.type) {
    case "integer":
      return typeof value === "number" && value >= 0 ? Math.min(value, Number.MAX_SAFE_INTEGER) : undefined;
    case "choice":
      return kind.trueFor === undefined ? value : value === kind.trueFor || undefined;
    case "flag":
      return value === true || undefined;
    case "age":
      return parseAge(value);
    case "exchange":
      return typeof value === "string" ? toWord("exchange", value) : undefined;
    case "routing-key":
      return value;
  }
}

/** The settings of a queue's record. */
export function toQueueSettings({ deadLetter, ...others }: QueuePolicy = {}): QueueSettings {
  const key = deadLetter?.key === undefined ? {} : { deadLetterKey: deadLetter.key };
  return { ...others, ...(deadLetter && { deadLetterExchange: deadLetter.exchange, ...key }) };
}

/**
 * The form in which a record has these settings. A field of the wrong type counts as absent, so that the queue stays
 * usable.
 */
export function toQueuePolicy(settings: Partial<Record<keyof QueueSettings, unknown>>): QueuePolicy {
  const present = queueSettings().filter(([field, { value }]) => isStored(value, settings[field]));
  const valid: QueueSettings = Object.fromEntries(present.map(([field]) => [field, settings[field]]));
  const { deadLetterExchange: exchange, deadLetterKey: key, ...others } = valid;
  return exchange === undefined ? others : { ...others, deadLetter: { exchange, ...(key !== undefined && { key }) } };
}

function isStored(kind: SettingValue, stored: unknown): boolean {
  if (kind.type === "choice" && kind.trueFor === undefined) return kind.choices.includes(stored as string);
  if (kind.type === "choice" || kind.type === "flag") return stored === true;
  return typeof stored === (kind.type === "integer" || kind.type === "age" ? "number" : "string");
}
