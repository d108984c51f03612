// An entity's description, and the options derived from it. A description has Azure's properties, by Azure's names and
// as strings, and is stored as it was sent, so clients read back what they wrote. It comes from the entity file or from
// administration. The options are parsed once, when the entity is created or changed.
import { inNamespace, namespaceOf, pathOf, splitSubscription, withoutNamespace } from "./addresses.ts";
import { DescriptionError } from "./description-error.ts";
import { parseDuration } from "./duration.ts";
import type { RuleDescription } from "./rule.ts";

/** The kinds of entities that Azure Service Bus has. */
export type EntityKind = "queue" | "topic" | "subscription";

/** `{ LockDuration: "PT1M", RequiresSession: "true" }` */
export type Properties = Readonly<Record<string, string>>;

/** An entity of Azure Service Bus with its properties. */
export interface EntityDescription {
  readonly kind: EntityKind;
  /** The path as it was written: `orders`, or `orders/Subscriptions/invoices` for a subscription. */
  readonly path: string;
  readonly properties: Properties;
  /** The rules of a subscription. */
  readonly rules: readonly RuleDescription[];
}

export type Status = "Active" | "Disabled" | "SendDisabled" | "ReceiveDisabled";

/** The options of every kind of entity. Times are in milliseconds. */
export interface EntityOptions {
  readonly status: Status;
  /** The time to live of messages that have none, or a longer one. If it is infinite, they do not expire. */
  readonly timeToLive: number;
  /** Octets of a message; infinite: as many as all entities take. */
  readonly maxMessageSize: number;
  /** Sends to a queue or topic are refused above this size. */
  readonly maxBytes: number;
  /** How long message ids are remembered, so that none is accepted twice; undefined without duplicate detection. */
  readonly duplicateWindow?: number;
  /** Duplicate detection then compares the partition key too. */
  readonly isPartitioned?: boolean;
  /** The entity is deleted when nobody has used it for so long; infinite: never. */
  readonly idleLimit: number;
}

/** The options that say how a queue or subscription treats its messages. */
export interface QueueOptions extends EntityOptions {
  readonly lockDuration: number;
  /** How often a message is delivered before it goes to the dead-letter queue. */
  readonly maxDeliveryCount: number;
  /** Expired messages go to the dead-letter queue; otherwise they are dropped. */
  readonly deadLetterExpired: boolean;
  /** Messages for which a rule fails go to the dead-letter queue; otherwise the subscription does not get them. */
  readonly deadLetterFailed: boolean;
  /** Messages are received by sessions. */
  readonly requiresSession: boolean;
  /** The path of the entity that gets its messages instead. */
  readonly forwardTo?: string;
  /** The path of the entity that gets its dead letters instead of its dead-letter queue. */
  readonly forwardDeadLettersTo?: string;
}

/** How .NET writes its longest time span. */
const NEVER = "P10675199DT2H48M5.4775807S";
const MAX_LOCK_DURATION_MS = 300_000;
const MIN_AUTO_DELETE_IDLE_MS = 300_000;
const MIN_DUPLICATE_WINDOW_MS = 20_000;
const MAX_DUPLICATE_WINDOW_MS = 7 * 86_400_000;
/** The longest name of a queue or topic in Azure. */
const MAX_NAME_CHARS = 260;
const MAX_SUBSCRIPTION_NAME_CHARS = 50;
/** Letters, digits, `.`, `-`, `_` and `/`; the first is a letter or digit, and the last is neither `.` nor `/`. */
const NAME = /^[A-Za-z0-9](?:[A-Za-z0-9._/-]*[A-Za-z0-9_-])?$/;
const MAX_DELIVERY_COUNT = 2_147_483_647;
const MAX_METADATA_CHARS = 1_024;

const COMMON_DEFAULTS = {
  DefaultMessageTimeToLive: NEVER,
  EnableBatchedOperations: "true",
  Status: "Active",
  AutoDeleteOnIdle: NEVER,
} as const;
const RECEIVE_DEFAULTS = {
  LockDuration: "PT1M",
  RequiresSession: "false",
  DeadLetteringOnMessageExpiration: "false",
  MaxDeliveryCount: "10",
} as const;
/** The defaults of queues and topics. */
export const SEND_DEFAULTS = {
  MaxSizeInMegabytes: "1024",
  RequiresDuplicateDetection: "false",
  DuplicateDetectionHistoryTimeWindow: "PT10M",
  EnablePartitioning: "false",
  EnableExpress: "false",
} as const;

/** Azure's defaults. Its emulator has shorter times. */
const DEFAULTS: Readonly<Record<EntityKind, Properties>> = {
  queue: { ...COMMON_DEFAULTS, ...RECEIVE_DEFAULTS, ...SEND_DEFAULTS },
  topic: { ...COMMON_DEFAULTS, ...SEND_DEFAULTS },
  subscription: { ...COMMON_DEFAULTS, ...RECEIVE_DEFAULTS, DeadLetteringOnFilterEvaluationExceptions: "true" },
};

/** Properties that cannot change after creation, because they determine where messages are stored. */
export const IMMUTABLE_PROPERTIES: readonly string[] = [
  "RequiresSession",
  "RequiresDuplicateDetection",
  "EnablePartitioning",
];

/** Azure gives each partition one of these sizes, and reports the total, which clients send back in updates. */
export const PARTITION_SIZES_MB: readonly number[] = [1_024, 2_048, 3_072, 4_096, 5_120];
export const PARTITIONS = 16;

/** All properties, with the defaults of those that are left out. */
export function wholeProperties({ kind, properties }: Pick<EntityDescription, "kind" | "properties">): Properties {
  const whole = { ...DEFAULTS[kind], ...properties };
  const size = Number(whole.MaxSizeInMegabytes);
  const isPerPartition = whole.EnablePartitioning?.toLowerCase() === "true" && PARTITION_SIZES_MB.includes(size);
  return isPerPartition ? { ...whole, MaxSizeInMegabytes: String(size * PARTITIONS) } : whole;
}

/** @throws DescriptionError */
export function checkName(name: unknown): string {
  const isOne = typeof name === "string" && name.length <= MAX_NAME_CHARS && NAME.test(name);
  if (isOne && splitSubscription(name) === undefined) return name;
  const form =
    "letters, digits, '.', '-', '_' and '/', with a letter or digit at the start, and no '.' or '/' at the end";
  throw new DescriptionError(`${JSON.stringify(name)} is not a valid entity name: use up to ${MAX_NAME_CHARS} ${form}`);
}

/** @throws DescriptionError */
export function checkSubscriptionName(name: unknown): string {
  const checked = checkName(name);
  if (!checked.includes("/") && checked.length <= MAX_SUBSCRIPTION_NAME_CHARS) return checked;
  const form = `use up to ${MAX_SUBSCRIPTION_NAME_CHARS} characters, without a '/'`;
  throw new DescriptionError(`${JSON.stringify(name)} is not a valid subscription name: ${form}`);
}

/** Checks the names in a path without a namespace, and returns that of its queue or topic. @throws DescriptionError */
export function checkPath(kind: EntityKind, path: string): string {
  const [first, name] = kind === "subscription" ? (splitSubscription(path) ?? []) : [path];
  const checked = checkName(first);
  if (kind === "subscription") checkSubscriptionName(name);
  return checked;
}

/** @throws DescriptionError */
export function readOptions(description: Pick<EntityDescription, "kind" | "path" | "properties">): QueueOptions {
  const { path } = description;
  const properties = wholeProperties(description);
  const fail = (property: string, rule: string): never => failProperty(path, property, rule);
  const duration = (name: string): number => {
    const parsed = parseDuration(properties[name] ?? NEVER);
    if (parsed !== undefined && parsed > 0) return parsed;
    return fail(name, `is ${JSON.stringify(properties[name])}: write a duration such as PT1M`);
  };
  const flag = (name: string): boolean => {
    const { [name]: text = "false" } = properties;
    if (/^(true|false)$/i.test(text)) return text.toLowerCase() === "true";
    return fail(name, "must be true or false");
  };
  const target = (name: string): string | undefined => {
    const text = pathOf(properties[name] ?? "");
    return text === "" ? undefined : inNamespace(namespaceOf(pathOf(path)), text);
  };

  const lockDuration = duration("LockDuration");
  if (properties.LockDuration !== undefined && (lockDuration < 1_000 || lockDuration > MAX_LOCK_DURATION_MS)) {
    fail("LockDuration", "must be at least PT1S and at most PT5M");
  }
  const maxDeliveryCount = Number(properties.MaxDeliveryCount ?? 1);
  if (!Number.isInteger(maxDeliveryCount) || maxDeliveryCount < 1 || maxDeliveryCount > MAX_DELIVERY_COUNT) {
    fail("MaxDeliveryCount", `must be a whole number from 1 to ${MAX_DELIVERY_COUNT}`);
  }
  const { MaxMessageSizeInKilobytes: kilobytes } = properties;
  if (kilobytes !== undefined && !/^[1-9]\d*$/.test(kilobytes)) {
    fail("MaxMessageSizeInKilobytes", "must be a positive whole number");
  }
  const idleLimit = duration("AutoDeleteOnIdle");
  if (idleLimit < MIN_AUTO_DELETE_IDLE_MS) fail("AutoDeleteOnIdle", "must be at least PT5M");
  const status =
    STATUSES.find((each) => each === properties.Status) ?? fail("Status", `must be one of ${STATUSES.join(", ")}`);
  if ((properties.UserMetadata ?? "").length > MAX_METADATA_CHARS)
    fail("UserMetadata", `may have at most ${MAX_METADATA_CHARS} characters`);
  // Must be a valid duration even without duplicate detection.
  const duplicateWindow = duration("DuplicateDetectionHistoryTimeWindow");
  const forwardTo = target("ForwardTo");
  const forwardDeadLettersTo = target("ForwardDeadLetteredMessagesTo");
  return {
    status,
    idleLimit,
    isPartitioned: properties.EnablePartitioning?.toLowerCase() === "true",
    lockDuration,
    maxDeliveryCount,
    maxMessageSize: kilobytes === undefined ? Number.POSITIVE_INFINITY : Number(kilobytes) * 1_024,
    // A stored record may have an invalid size.
    maxBytes:
      Number(properties.MaxSizeInMegabytes) >= 1
        ? Number(properties.MaxSizeInMegabytes) * 1_024 ** 2
        : Number.POSITIVE_INFINITY,
    timeToLive: duration("DefaultMessageTimeToLive"),
    requiresSession: flag("RequiresSession"),
    deadLetterExpired: flag("DeadLetteringOnMessageExpiration"),
    deadLetterFailed: flag("DeadLetteringOnFilterEvaluationExceptions"),
    ...(flag("RequiresDuplicateDetection") && { duplicateWindow }),
    ...(forwardTo !== undefined && { forwardTo }),
    ...(forwardDeadLettersTo !== undefined && { forwardDeadLettersTo }),
  };
}

/** Further checks for new descriptions only: stored ones may predate these limits. @throws DescriptionError */
export function checkLimits({ path, properties }: Pick<EntityDescription, "path" | "properties">): void {
  const { DuplicateDetectionHistoryTimeWindow: window, MaxSizeInMegabytes: size } = properties;
  const milliseconds = window === undefined ? MIN_DUPLICATE_WINDOW_MS : (parseDuration(window) ?? 0);
  if (milliseconds < MIN_DUPLICATE_WINDOW_MS || milliseconds > MAX_DUPLICATE_WINDOW_MS) {
    failProperty(path, "DuplicateDetectionHistoryTimeWindow", "must be at least PT20S and at most P7D");
  }
  if (size !== undefined && !/^[1-9]\d*$/.test(size)) {
    failProperty(path, "MaxSizeInMegabytes", "must be a positive whole number");
  }
}

function failProperty(path: string, property: string, rule: string): never {
  throw new DescriptionError(`${withoutNamespace(path)}: ${property} ${rule}`, { property });
}

const STATUSES: readonly Status[] = ["Active", "Disabled", "SendDisabled", "ReceiveDisabled"];
