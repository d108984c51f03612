// The stored and the delivered form of a Service Bus message. It is stored as its AMQP bytes. The service's own values
// (sequence number, enqueued time, lock expiry) are message annotations, written anew for each delivery.

import { randomUUID } from "node:crypto";
import {
  CodecError,
  type Entries,
  encodeMessage,
  fields,
  lookup,
  Message,
  type MessageInput,
  type MessagePart,
  symbol,
  textOf,
  typed,
  type Value,
  withSectionsInOrder,
} from "@amqp/codec10";
import { natsNow } from "@amqp/jetstream/util";
import { annotate, annotateDelivery, type DeliveryFacts, MessageState } from "./annotations.ts";

/** The message-format of a batch: each data section is an encoded message. */
export const BATCH_FORMAT = 0x80013700;

/** The values that the service adds to a message on delivery. */
export interface Facts extends DeliveryFacts {
  readonly deliveryCount: number;
  /** The message is in a dead-letter queue. */
  readonly isDeadLetter?: boolean;
  /** The lock token, for clients that read it from the message. */
  readonly lockToken?: Uint8Array | undefined;
  /** The queue's own limit. */
  readonly timeToLive: number;
  /** Application properties that a client changed when it returned the message. */
  readonly changed?: Entries | undefined;
}

const ANNOTATION = {
  state: "x-opt-message-state",
  scheduledTime: "x-opt-scheduled-enqueue-time",
  jmsDeliveryTime: "x-opt-delivery-time",
  deadLetterSource: "x-opt-deadletter-source",
  /** Stored with a dead letter, and never delivered. */
  firstEnqueuedTime: "x-opt-amqp-gateway-enqueued-time",
} as const;
/** Azure's system properties that are fields of the properties section, except for the content type. */
export const SYSTEM_FIELDS = {
  MessageId: "messageId",
  CorrelationId: "correlationId",
  SessionId: "groupId",
  Label: "subject",
  To: "to",
  ReplyTo: "replyTo",
  ReplyToSessionId: "replyToGroupId",
} as const;
export const PARTITION_KEY = "x-opt-partition-key";
/** The latest time that JetStream can schedule for: it counts nanoseconds in 63 bits. */
const MAX_SCHEDULED_TIME_MS = 9_214_646_400_000n;
const MAX_SESSION_ID_CHARS = 128;
export const SESSION_ID_TOO_LONG: string = `a session id has at most ${MAX_SESSION_ID_CHARS} characters`;
/** A header's time to live has 32 bits. */
export const MAX_HEADER_TTL_MS = 0xffff_ffff;

/** The end of the year 9999, the latest time that .NET can represent. */
export const MAX_EXPIRY_MS = 253_402_300_799_999;

/**
 * Decodes two sections only once: each subscription's rules read the properties, and each step of a delivery the
 * header.
 */
class DecodedMessage extends Message {
  readonly #header: Message["header"] = super.header;
  readonly #properties: Message["properties"] = super.properties;

  override get header(): Message["header"] {
    return this.#header;
  }

  override get properties(): Message["properties"] {
    return this.#properties;
  }
}

/**
 * Accepts any order: JavaScript's client writes the footer before the body, and Python's the delivery annotations last.
 * @throws CodecError
 */
function readSections(octets: Uint8Array): Message {
  try {
    return new DecodedMessage(octets);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return new DecodedMessage(withSectionsInOrder(octets));
  }
}

/** The messages of a batch. @throws CodecError */
export function messagesOf(octets: Uint8Array, format: number): readonly Uint8Array[] {
  if (format !== BATCH_FORMAT) return [octets];
  const { body } = readSections(octets);
  return body?.type === "data" ? body.value : [];
}

/** Decodes the sections now, because later no client could be told that one is malformed. @throws CodecError */
export function readWhole(octets: Uint8Array): Message {
  const message = readSections(octets);
  void [message.deliveryAnnotations, message.messageAnnotations, message.applicationProperties];
  return message;
}

/** Reads a stored message. Bytes from another NATS client that are not an AMQP message become the body of one. */
export function readMessage(octets: Uint8Array): Message {
  try {
    const message = readWhole(octets);
    // A client's message may lack a body, but is always stored with an id.
    if (message.bodyType !== undefined || message.properties?.messageId !== undefined) return message;
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
  }
  return new Message(encodeMessage({ body: octets }));
}

/** Whether a session can have that id: Azure's limit, and within what a subject of NATS can hold. */
export function isSessionId(id: string): boolean {
  return id.length <= MAX_SESSION_ID_CHARS;
}

/** Converts a client's message to its stored form. @throws CodecError */
export function toStored(octets: Uint8Array): Message {
  const message = withSymbolicFooter(readWhole(octets));
  const { groupId = "" } = message.properties ?? {};
  if (!isSessionId(groupId)) throw new CodecError("amqp:invalid-field", SESSION_ID_TOO_LONG);
  // A client may resend a received message with its annotations.
  return withId(wasScheduled(message) ? withState(message, MessageState.ACTIVE) : message);
}

/** The SDK for Java writes the keys of a footer as strings, and reads only symbols. */
function withSymbolicFooter(message: Message): Message {
  const { footer } = message;
  if (footer?.some(([key]) => typeof key === "string") !== true) return message;
  return withSections(message, {
    footer: footer.map(([key, value]) => [typeof key === "string" ? symbol(key) : key, value]),
  });
}

/** The message with a message-id, without which some clients cannot settle. */
export function withId(message: Message, toId: () => string = newId): Message {
  const { properties } = message;
  if (properties?.messageId !== undefined) return message;
  return withSections(message, { properties: { ...properties, messageId: toId() } });
}

/** The message with that subject, which Service Bus calls its label, if it has none. */
export function withSubject(message: Message, subject: string): Message {
  const { properties } = message;
  if (properties?.subject !== undefined || subject === "") return message;
  return withSections(message, { properties: { ...properties, subject } });
}

/** When a message is to be enqueued, milliseconds since the epoch; undefined for now. @throws CodecError */
export function scheduledTime(message: Message): number | undefined {
  const time = annotatedTime(message);
  if (time !== undefined && time > MAX_SCHEDULED_TIME_MS)
    throw new CodecError("amqp:invalid-field", "it is scheduled for a time after the year 2261");
  return time;
}

export function partitionKeyOf(message: Message): string | undefined {
  return textOf(lookup(message.messageAnnotations, PARTITION_KEY));
}

/** A dead letter keeps the time at which its message was enqueued. One that is stored without it has `storedAt`. */
function enqueuedTimeOfDeadLetter(letter: Message, storedAt: number): number {
  const time = lookup(letter.messageAnnotations, ANNOTATION.firstEnqueuedTime);
  return typeof time === "bigint" && time >= 0n && time <= storedAt ? Number(time) : storedAt;
}

export function wasScheduled(message: Message): boolean {
  return lookup(message.messageAnnotations, ANNOTATION.state) === MessageState.SCHEDULED;
}

/** The state is stored with a scheduled message, because Azure still reports it on delivery. */
export function withState(message: Message, state: MessageState): Message {
  const messageAnnotations = mergeProperties(message.messageAnnotations ?? [], fields({ [ANNOTATION.state]: state }));
  return withSections(message, { messageAnnotations });
}

function annotatedTime(message: Message): number | undefined {
  const { messageAnnotations: annotations } = message;
  const jmsTime = lookup(annotations, ANNOTATION.jmsDeliveryTime);
  const time =
    lookup(annotations, ANNOTATION.scheduledTime) ??
    (typeof jmsTime === "bigint" ? typed("timestamp", jmsTime) : jmsTime);
  const isTime = typeof time === "object" && time !== null && "type" in time && time.type === "timestamp";
  return isTime ? Number(time.value) : undefined;
}

/** Milliseconds after which a message expires; infinite where it does not. */
export function timeToLive(message: Message): number {
  const ttl = message.header?.ttl;
  if (ttl === undefined) return Number.POSITIVE_INFINITY;
  if (ttl < MAX_HEADER_TTL_MS) return ttl;
  // A longer time to live does not fit into the header.
  const { absoluteExpiryTime, creationTime } = message.properties ?? {};
  if (absoluteExpiryTime === undefined || creationTime === undefined) return Number.POSITIVE_INFINITY;
  return Number(absoluteExpiryTime - creationTime);
}

/** The properties from which clients read the expiry. They take their difference for the time to live. */
export function expiryTimes(from: number, ttl: number): { creationTime: bigint; absoluteExpiryTime: bigint } {
  return { creationTime: BigInt(from), absoluteExpiryTime: BigInt(Math.min(from + ttl, MAX_EXPIRY_MS)) };
}

/** A stored message as a client is given it. @throws CodecError */
export function toDelivered(read: Message, stored: Facts): readonly Uint8Array[] {
  // The message of another NATS client may lack an id, and gets the same one at each delivery.
  const message = withId(read, () => `${stored.time}-${stored.sequence}`);
  const facts =
    stored.isDeadLetter === true ? { ...stored, time: enqueuedTimeOfDeadLetter(message, stored.time) } : stored;
  const { header } = message;
  const ttl = Math.max(0, Math.min(timeToLive(message), facts.timeToLive));
  const changed = facts.changed === undefined ? message : withProperties(message, facts.changed);
  const pieces = changed.patched({
    header: {
      durable: header?.durable ?? true,
      firstAcquirer: header?.firstAcquirer && facts.deliveryCount === 0,
      priority: header?.priority,
      ttl: ttl === Number.POSITIVE_INFINITY ? undefined : Math.min(ttl, MAX_HEADER_TTL_MS),
      deliveryCount: facts.deliveryCount,
    },
    messageAnnotations: annotate(withShownSource(message.messageAnnotations, facts), facts),
    deliveryAnnotations: annotateDelivery(message.deliveryAnnotations, facts.lockToken),
  });
  if (ttl === Number.POSITIVE_INFINITY) return pieces;
  const scheduledAt = facts.state === MessageState.SCHEDULED ? annotatedTime(message) : undefined;
  const enqueuedAt = Math.min(Math.max(facts.time, scheduledAt ?? 0), MAX_EXPIRY_MS);
  const times = expiryTimes(enqueuedAt, ttl);
  const properties = encodeSections({ properties: { ...message.properties, ...times } }).slice("properties");
  return [...pieces.slice(0, -1), properties, changed.slice("application-properties", "footer")];
}

/**
 * Azure names the source of a dead letter only after it was forwarded, and in lower case. It is always stored, for
 * operators.
 */
function withShownSource(annotations: Entries | undefined, { isDeadLetter }: Facts): Entries | undefined {
  return annotations?.flatMap(([name, value]): Entries => {
    if (textOf(name) === ANNOTATION.firstEnqueuedTime) return [];
    if (textOf(name) !== ANNOTATION.deadLetterSource) return [[name, value]];
    return isDeadLetter === true ? [] : [[name, textOf(value)?.toLowerCase() ?? value]];
  });
}

/** The dead letter of a message, with its reason, source entity, delivery count and enqueued time. */
export function toDeadLetter(
  message: Message,
  source: string,
  deliveryCount: number,
  properties: Entries,
  enqueuedAt: number = natsNow(),
): Message {
  const own = fields({
    [ANNOTATION.deadLetterSource]: source,
    [ANNOTATION.firstEnqueuedTime]: BigInt(enqueuedAt),
  });
  const pieces = withProperties(message, properties).patched({
    header: { ...message.header, deliveryCount },
    messageAnnotations: mergeProperties(message.messageAnnotations ?? [], own),
  });
  return new Message(Buffer.concat(pieces));
}

/** Undoes {@link toDeadLetter}, for a message that is sent again. */
export function fromDeadLetter(letter: Message): Message {
  const without = (entries: Entries = [], ...names: readonly string[]): Entries =>
    entries.filter(([name]) => !names.includes(textOf(name) ?? ""));
  const messageAnnotations = without(
    letter.messageAnnotations,
    ANNOTATION.deadLetterSource,
    ANNOTATION.firstEnqueuedTime,
  );
  const applicationProperties = without(letter.applicationProperties, "DeadLetterReason", "DeadLetterErrorDescription");
  const changed = encodeSections({
    header: { ...letter.header, deliveryCount: undefined },
    ...(messageAnnotations.length > 0 && { messageAnnotations }),
    ...(applicationProperties.length > 0 && { applicationProperties }),
  });
  const replaced: readonly MessagePart[] = ["header", "message-annotations", "application-properties"];
  return new Message(Buffer.concat(PARTS.map((part) => (replaced.includes(part) ? changed : letter).slice(part))));
}

/** The message with these application properties changed or added. */
export function withProperties(message: Message, changes: Entries): Message {
  if (changes.length === 0) return message;
  const named = changes.map(([name, value]): readonly [Value, Value] => [textOf(name) ?? name, value]);
  const applicationProperties = mergeProperties(message.applicationProperties ?? [], named);
  return withSections(message, { applicationProperties });
}

const EMPTY = new Uint8Array(0);
const PARTS = [
  "header",
  "delivery-annotations",
  "message-annotations",
  "properties",
  "application-properties",
  "body",
  "footer",
] as const satisfies readonly MessagePart[];

type Sections = Omit<MessageInput, "body">;

/** Replaces some sections, and keeps the bytes of the others. */
export function withSections(message: Message, sections: Sections): Message {
  const given = encodeSections(sections);
  const parts = PARTS.map((part) => (part !== "body" && given.slice(part).length > 0 ? given : message).slice(part));
  return new DecodedMessage(Buffer.concat(parts));
}

function encodeSections(sections: Sections): Message {
  return new Message(encodeMessage({ ...sections, body: EMPTY }));
}

/** Returns a random id in Azure's format: a UUID without hyphens. */
function newId(): string {
  return randomUUID().replaceAll("-", "");
}

/** Properties with changes to some of them. */
export function mergeProperties(before: Entries, changes: Entries): Entries {
  const names = new Set(changes.map(([name]) => nameOf(name)));
  return [...before.filter(([name]) => !names.has(nameOf(name))), ...changes];
}

function nameOf(key: Entries[number][0]): unknown {
  return typeof key === "object" && key !== null && "value" in key ? key.value : key;
}
