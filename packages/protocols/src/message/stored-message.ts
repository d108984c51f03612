// How an AMQP 1.0 message is stored: its bytes are split into a head, kept in the header `Amqp10-Head`, and the
// payload. Together they are the published message byte for byte, except for the delivery-annotations, which belong to
// the broker.
//
// The split is where the content of a single data section or a string begins, so that a NATS client reads just that
// content. Any other body becomes the payload with its encoding.
import {
  type Described,
  decodeValue,
  encodeMessage,
  fields,
  lookup,
  Message,
  peekProperties,
  textOf,
  type Value,
} from "@amqp/codec10";

/** The two parts of a message: see the head of this file. */
export interface StoredMessage {
  readonly head: Uint8Array;
  readonly payload: Uint8Array;
}

/** The fields of a header section that a publisher sets: undefined where it left them to their defaults. */
export interface HeaderFields {
  readonly durable: boolean | undefined;
  readonly priority: number | undefined;
  /** Time to live, in milliseconds. */
  readonly ttl: number | undefined;
}

const HEADER = 0x70;
const DATA = 0x75;
const VALUE = 0x77;
const DESCRIPTOR_BYTES = 3;
const NO_BODY = encodeMessage({ body: new Uint8Array(0) });

/** The delivery-annotation that says who published a message, where somebody asks for it. */
const PUBLISHER_ANNOTATION = "x-opt-publisher";

/** Splits a message into head and payload, and records `publisher` in the head. */
export function toStored(message: Message, publisher?: string): StoredMessage {
  const header = message.slice("header");
  const hasForeignHeader = header.length > 0 && !isSection(header, HEADER);
  if (!hasForeignHeader && publisher === undefined && message.slice("delivery-annotations").length === 0) {
    return cut(message);
  }
  const patch = {
    deliveryAnnotations: publisher === undefined ? null : fields({ [PUBLISHER_ANNOTATION]: publisher }),
    // Re-encode a header whose descriptor is not in its shortest form, so that readers find it without decoding.
    header: hasForeignHeader ? message.header : undefined,
  };
  return cut(new Message(Buffer.concat(message.patched(patch))));
}

/** Who published a message, if it was noted. */
export function publisherOf(message: Message): string | undefined {
  try {
    return textOf(lookup(message.deliveryAnnotations, PUBLISHER_ANNOTATION));
  } catch {
    return undefined; // malformed: not written here
  }
}

function cut(message: Message): StoredMessage {
  const { octets } = message;
  const body = message.slice("body");
  const footer = message.slice("footer");
  const start = octets.length - footer.length - body.length;
  if (body.length === 0) {
    // A body is mandatory (AMQP 3.2), but some clients leave an empty one out.
    return cut(new Message(Buffer.concat([octets.subarray(0, start), NO_BODY, footer])));
  }
  const end = start + (footer.length === 0 ? contentStart(body) : 0);
  return { head: octets.subarray(0, end), payload: octets.subarray(end) };
}

/** Caches the last head that {@link ttlOf} read. Messages with equal heads share the object. */
let latest: { readonly head: Uint8Array; readonly ttl: number | undefined; readonly expiresAt: number } | undefined;

/** A stored message's time to live: see `PropertyCodec.expirationOf`. */
export function ttlOf(head: Uint8Array, storedAt?: number): number | undefined {
  if (latest?.head !== head) latest = { head, ttl: headerOf(head)?.ttl, expiresAt: expiryTimeOf(head) };
  const { ttl, expiresAt } = latest;
  if (storedAt === undefined || expiresAt <= 0) return ttl;
  // Never 0, with which a waiting consumer would still get the message.
  return Math.min(ttl ?? Number.POSITIVE_INFINITY, expiresAt - storedAt || -1);
}

/** The absolute-expiry-time (AMQP 3.2.4). 0 means none, as it does for JMS and Proton. */
function expiryTimeOf(head: Uint8Array): number {
  try {
    return Number(peekProperties(head)?.absoluteExpiryTime ?? 0);
  } catch {
    return 0; // Another NATS client wrote a malformed head.
  }
}

/** A stored message for a receiver: the sections before its body, and the remaining bytes in pieces. */
export interface OpenedMessage {
  readonly front: Message;
  readonly rest: readonly Uint8Array[];
}

/** Opens a stored message, without copying a payload that is its whole body. Throws like {@link fromStored}. */
export function openStored(stored: StoredMessage): OpenedMessage | undefined {
  const { head, payload } = stored;
  const start = startOfBody(head, payload.length);
  if (start !== undefined) {
    const front = new Message(head.subarray(0, start));
    if (front.bodyType === undefined) return { front, rest: [head.subarray(start), payload] };
  }
  const message = fromStored(stored);
  if (message.bodyType === undefined) return undefined;
  const front = new Message(message.slice("header", "application-properties"));
  return { front, rest: [message.slice("body", "footer")] };
}

/**
 * The offset in `head` of a body section whose `length` bytes of content are the payload; undefined if there is none.
 */
function startOfBody(head: Uint8Array, length: number): number | undefined {
  const short = head.length - DESCRIPTOR_BYTES - 2;
  const long = head.length - DESCRIPTOR_BYTES - 5;
  if (length <= 0xff && short >= 0 && head[head.length - 1] === length && isCut(head, short, 0xa0)) return short;
  if (long < 0 || !isCut(head, long, 0xb0)) return undefined;
  return viewOf(head).getUint32(head.length - 4) === length ? long : undefined;
}

/** Whether the head of a data section or of a string stands there; `binary` is the code of a binary of that size. */
function isCut(head: Uint8Array, at: number, binary: number): boolean {
  if (head[at] !== 0x00 || head[at + 1] !== 0x53) return false;
  const code = head[at + DESCRIPTOR_BYTES];
  return head[at + 2] === DATA ? code === binary : head[at + 2] === VALUE && code === binary + 1;
}

/** Joins head and payload. Throws a CodecError if they are malformed: any NATS client may write such headers. */
export function fromStored({ head, payload }: StoredMessage): Message {
  return new Message(payload.length === 0 ? head : Buffer.concat([head, payload]));
}

/** Where the content of a body begins that is one data section or a string; 0 for any other. */
function contentStart(body: Uint8Array): number {
  const isBinary = isSection(body, DATA) && (body[DESCRIPTOR_BYTES] === 0xa0 || body[DESCRIPTOR_BYTES] === 0xb0);
  const isString = isSection(body, VALUE) && (body[DESCRIPTOR_BYTES] === 0xa1 || body[DESCRIPTOR_BYTES] === 0xb1);
  if (!isBinary && !isString) return 0;
  const isShort = (body[DESCRIPTOR_BYTES] as number) < 0xb0;
  const start = DESCRIPTOR_BYTES + (isShort ? 2 : 5);
  const length = isShort ? body[DESCRIPTOR_BYTES + 1] : viewOf(body).getUint32(DESCRIPTOR_BYTES + 1);
  return start + (length ?? 0) === body.length ? start : 0;
}

function isSection(octets: Uint8Array, code: number): boolean {
  return octets[0] === 0x00 && octets[1] === 0x53 && octets[2] === code;
}

/** The header section's fields; undefined where the message has none, or what is there is malformed. */
export function headerOf(head: Uint8Array): HeaderFields | undefined {
  if (!isSection(head, HEADER) || head.length < 5) return undefined;
  const code = head[DESCRIPTOR_BYTES];
  const size = code === 0xc0 ? 2 + (head[4] as number) : code === 0xd0 ? sizeOfList32(head) : 1;
  try {
    const { value } = decodeValue(head.subarray(0, DESCRIPTOR_BYTES + size)) as Described;
    const [durable, priority, ttl] = value as readonly Value[];
    return {
      durable: typeof durable === "boolean" ? durable : undefined,
      priority: contentOf("ubyte", priority),
      ttl: contentOf("uint", ttl),
    };
  } catch {
    return undefined;
  }
}

function sizeOfList32(head: Uint8Array): number {
  return head.length < 8 ? 1 : 5 + viewOf(head).getUint32(DESCRIPTOR_BYTES + 1);
}

function viewOf(octets: Uint8Array): DataView {
  return new DataView(octets.buffer, octets.byteOffset, octets.byteLength);
}

function contentOf(type: "ubyte" | "uint", value: Value | undefined): number | undefined {
  if (typeof value !== "object" || value === null || !("type" in value)) return undefined;
  return value.type === type ? (value.value as number) : undefined;
}
