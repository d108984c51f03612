// Converts between AMQP messages and those of Azure's REST interface.
import { encodeMessage, fields, lookup, type Message, textOf, typed, type Value } from "@amqp/codec10";
import { toOperand } from "../descriptions/rule-operands.ts";
import { comparableOf, toValue } from "../descriptions/rule-values.ts";
import { expiryTimes, MAX_HEADER_TTL_MS, PARTITION_KEY, SYSTEM_FIELDS, timeToLive } from "../message.ts";
import { RestError } from "./errors.ts";

/** The value of a custom property in Azure Service Bus's REST interface. Integers are bigint. */
export type RestValue = string | boolean | number | bigint | Date | null;

/** A message of Azure Service Bus's REST interface. */
export interface RestMessage {
  readonly body: Uint8Array;
  readonly contentType?: string | undefined;
  /** The parsed JSON of `BrokerProperties`. */
  readonly brokerProperties: Readonly<Record<string, unknown>>;
  readonly userProperties: ReadonlyMap<string, RestValue>;
}

const FIELDS = Object.entries(SYSTEM_FIELDS);
/** .NET's longest time span, which stands for "never". */
const NO_TTL_SECONDS = 922_337_203_685;

/** Ignores unknown and read-only broker properties, as Azure does. @throws RestError | CodecError */
export function fromRest(
  { body, contentType, brokerProperties, userProperties }: RestMessage,
  now: number,
): Uint8Array {
  const text = (name: string): string | undefined => {
    const value = brokerProperties[name] ?? undefined;
    if (typeof value === "object") throw invalid(`${name} must be a string`);
    return value === undefined ? undefined : String(value);
  };
  const seconds = Number(text("TimeToLive") ?? NO_TTL_SECONDS);
  if (!(seconds > 0)) throw invalid("TimeToLive must be a positive number of seconds");
  const ttl = seconds >= NO_TTL_SECONDS ? undefined : Math.ceil(seconds * 1_000);
  const scheduled = text("ScheduledEnqueueTimeUtc");
  const scheduledAt = scheduled === undefined ? undefined : parseUtc(scheduled);
  if (Number.isNaN(scheduledAt))
    throw invalid("ScheduledEnqueueTimeUtc must be a date such as Sun, 06 Nov 1994 08:49:37 GMT");
  const session = text("SessionId");
  const partition = text("PartitionKey");
  if ((session ?? partition) !== (partition ?? session)) throw invalid("SessionId and PartitionKey must be equal");
  return encodeMessage({
    header: { durable: true, ttl: ttl && Math.min(ttl, MAX_HEADER_TTL_MS) },
    messageAnnotations: fields({
      [PARTITION_KEY]: partition,
      "x-opt-via-partition-key": text("ViaPartitionKey"),
      "x-opt-scheduled-enqueue-time": scheduledAt === undefined ? undefined : typed("timestamp", BigInt(scheduledAt)),
    }),
    properties: {
      ...Object.fromEntries(FIELDS.map(([name, field]) => [field, text(name)])),
      contentType: contentType ?? text("ContentType"),
      ...(ttl !== undefined && expiryTimes(now, ttl)),
    },
    applicationProperties: [...userProperties].map(([name, value]) => [name, toValue(value)]),
    body,
  });
}

/** @param message in its delivered form */
export function toRest(message: Message, { isLocked }: { isLocked: boolean }): RestMessage {
  const { header, properties, messageAnnotations, deliveryAnnotations, applicationProperties = [] } = message;
  const annotation = (name: string): unknown => {
    const value = toRestValue(lookup(messageAnnotations, name));
    if (value instanceof Date) return value.toUTCString();
    return typeof value === "bigint" ? Number(value) : value;
  };
  const brokerProperties = {
    ...Object.fromEntries(FIELDS.map(([name, field]) => [name, toRestValue(properties?.[field])?.toString()])),
    DeliveryCount: (header?.deliveryCount ?? 0) + 1,
    SequenceNumber: annotation("x-opt-sequence-number"),
    EnqueuedSequenceNumber: annotation("x-opt-enqueue-sequence-number"),
    EnqueuedTimeUtc: annotation("x-opt-enqueued-time"),
    ScheduledEnqueueTimeUtc: annotation("x-opt-scheduled-enqueue-time"),
    PartitionKey: annotation(PARTITION_KEY),
    DeadLetterSource: annotation("x-opt-deadletter-source"),
    State: "Active",
    TimeToLive: Math.min(timeToLive(message) / 1_000, NO_TTL_SECONDS),
    ...(isLocked && {
      LockToken: toRestValue(lookup(deliveryAnnotations, "x-opt-lock-token")),
      LockedUntilUtc: annotation("x-opt-locked-until"),
    }),
  };
  const userProperties = new Map<string, RestValue>();
  for (const [key, each] of applicationProperties) {
    const name = textOf(key);
    const value = toRestValue(each);
    if (name !== undefined && value !== undefined) userProperties.set(name, value);
  }
  return { body: bodyOf(message), contentType: properties?.contentType, brokerProperties, userProperties };
}

/** A body that is neither bytes nor a string keeps its AMQP encoding. */
function bodyOf(message: Message): Uint8Array {
  try {
    const { body } = message;
    if (body?.type === "data") return Buffer.concat(body.value);
    if (typeof body?.value === "string") return Buffer.from(body.value);
    if (body?.value instanceof Uint8Array) return body.value;
  } catch {
    // Bodies are stored without validation.
  }
  return message.slice("body");
}

/** Converts an AMQP value for the REST API. Undefined for a type that REST lacks. */
function toRestValue(value: Value | undefined): RestValue | undefined {
  const plain = value === undefined ? undefined : comparableOf(toOperand(value));
  return typeof plain !== "object" || plain instanceof Date ? (plain as RestValue | undefined) : undefined;
}

/** A time without a zone is UTC, not the gateway's local time. */
function parseUtc(text: string): number {
  return Date.parse(
    /(?:GMT|UTC|Z|[+-]\d\d:?\d\d)\s*$/i.test(text) ? text : `${text}${/\dT\d/.test(text) ? "Z" : " GMT"}`,
  );
}

function invalid(text: string): RestError {
  return new RestError(400, `BrokerProperties: ${text}.`);
}
