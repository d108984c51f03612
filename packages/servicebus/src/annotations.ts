// The annotations that Service Bus adds to a message on delivery.
import { type Entries, encodeMessage, Message, symbol, textOf, typed, type Value } from "@amqp/codec10";

export const MessageState = { ACTIVE: 0, DEFERRED: 1, SCHEDULED: 2 } as const;
export type MessageState = (typeof MessageState)[keyof typeof MessageState];

export interface DeliveryFacts {
  readonly sequence: number;
  /** When it was stored, milliseconds since the epoch. */
  readonly time: number;
  readonly state: MessageState;
  /** Absent where it is not locked. */
  readonly lockedUntil?: number;
}

const LOCK_TOKEN = "x-opt-lock-token";
const UUID_BYTES = 16;
/** A delivery-annotations section with only a lock token, without the token's bytes. */
const LOCK_TOKEN_HEAD: Uint8Array = encodeLockTokenHead([]);

/** The sender's delivery annotations, with the lock token if there is one. */
export function annotateDelivery(
  present: Entries = [],
  lockToken: Uint8Array | undefined,
): Entries | Uint8Array | null {
  const others = present.filter(([name]) => textOf(name) !== LOCK_TOKEN);
  if (lockToken === undefined) return others.length === 0 ? null : others;
  return Buffer.concat([others.length === 0 ? LOCK_TOKEN_HEAD : encodeLockTokenHead(others), lockToken]);
}

function encodeLockTokenHead(others: Entries): Uint8Array {
  const deliveryAnnotations: Entries = [
    ...others,
    [symbol(LOCK_TOKEN), typed("uuid", "00000000-0000-0000-0000-000000000000")],
  ];
  const whole = new Message(encodeMessage({ deliveryAnnotations, body: new Uint8Array(0) }));
  return whole.slice("delivery-annotations").subarray(0, -UUID_BYTES);
}

/** Made once, since every message that is handed out has them. */
const KEY = {
  sequence: symbol("x-opt-sequence-number"),
  enqueueSequence: symbol("x-opt-enqueue-sequence-number"),
  enqueuedTime: symbol("x-opt-enqueued-time"),
  state: symbol("x-opt-message-state"),
  lockedUntil: symbol("x-opt-locked-until"),
} as const;
const SERVICE_ANNOTATIONS: ReadonlySet<string | undefined> = new Set(Object.values(KEY).map(textOf));

/**
 * The message's annotations plus the service's. Returns an encoded section in the common case: locked, with none of its
 * own.
 */
export function annotate(present: Entries = [], facts: DeliveryFacts): Entries | Uint8Array {
  const { lockedUntil, state } = facts;
  if (present.length === 0 && lockedUntil !== undefined && state === MessageState.ACTIVE)
    return encodeLocked(facts.sequence, facts.time, Math.floor(lockedUntil));
  return [...present.filter(([name]) => !SERVICE_ANNOTATIONS.has(textOf(name))), ...entries(facts)];
}

function entries({ sequence, time, state, lockedUntil }: DeliveryFacts): Entries {
  const own: (readonly [Value, Value])[] = [
    [KEY.sequence, BigInt(sequence)],
    [KEY.enqueueSequence, BigInt(sequence)],
    [KEY.enqueuedTime, typed("timestamp", BigInt(time))],
    [KEY.state, state],
  ];
  if (lockedUntil !== undefined) own.push([KEY.lockedUntil, typed("timestamp", BigInt(Math.floor(lockedUntil)))]);
  return own;
}

/** Eight-byte values that occur nowhere else in the section. */
const PLACEHOLDERS = {
  sequence: 0x11_2233_4455_6677,
  time: 0x12_2334_4556_6778,
  lockedUntil: 0x13_2435_4657_6879,
} as const;
const TEMPLATE: Buffer = encodeTemplate();
const OFFSETS = {
  sequence: TEMPLATE.indexOf(octetsOf(PLACEHOLDERS.sequence)),
  enqueueSequence: TEMPLATE.lastIndexOf(octetsOf(PLACEHOLDERS.sequence)),
  time: TEMPLATE.indexOf(octetsOf(PLACEHOLDERS.time)),
  lockedUntil: TEMPLATE.indexOf(octetsOf(PLACEHOLDERS.lockedUntil)),
} as const;

function encodeTemplate(): Buffer {
  const messageAnnotations = entries({ ...PLACEHOLDERS, state: MessageState.ACTIVE });
  const whole = new Message(encodeMessage({ messageAnnotations, body: new Uint8Array(0) }));
  return Buffer.from(whole.slice("message-annotations"));
}

/** Patches the numbers into a template. Encoding the whole section took a seventh of the time of a delivery. */
function encodeLocked(sequence: number, time: number, lockedUntil: number): Buffer {
  const section = Buffer.from(TEMPLATE);
  put(section, OFFSETS.sequence, sequence);
  put(section, OFFSETS.enqueueSequence, sequence);
  put(section, OFFSETS.time, time);
  put(section, OFFSETS.lockedUntil, lockedUntil);
  return section;
}

function octetsOf(value: number): Buffer {
  const octets = Buffer.alloc(8);
  put(octets, 0, value);
  return octets;
}

function put(octets: Buffer, at: number, value: number): void {
  octets.writeUInt32BE(Math.floor(value / 2 ** 32), at);
  octets.writeUInt32BE(value >>> 0, at + 4);
}
