// Writes a connection's frames, which the engine takes once per turn of the event loop. Any performative can be written
// from the table; transfer, flow and disposition also have specialized encoders that allocate no object per frame. A
// large payload is passed by reference.
import type { DeliveryState, Input, PerformativeInput } from "./composites.ts";
import { DELIVERY_TAG_MAX, FRAME_HEADER_SIZE, FrameType, type ProtocolId } from "./constants.ts";
import { invalidField } from "./error.ts";
import type { ProtocolHeader } from "./frames.ts";
import { Octets } from "./octets.ts";
import { putComposite } from "./table.ts";
import { DESCRIBED, type FieldRow } from "./types.ts";
import { written } from "./writer.ts";

/** How performatives are written. */
export interface FrameOptions {
  /**
   * Write all fields of performatives, absent ones with their defaults or as nulls: some clients read them by position
   * (azure-servicebus and azure-eventhub for Python, before they learnt that fields may be left out).
   */
  readonly padded?: boolean;
}

/** The octets after a performative, in one piece or several. */
export type Payload = Uint8Array | readonly Uint8Array[];

/** The most octets that {@link FrameWriter.transfer} writes before a payload. */
export const TRANSFER_HEAD_MAX = 70;

const NULL = 0x40;
const FALSE = 0x42;
const NO_PAYLOAD: readonly Uint8Array[] = [];
const SASL_TYPES = { from: DESCRIBED["sasl-mechanisms"].code, to: DESCRIBED["sasl-outcome"].code };

/** One frame in one piece; without a performative an empty one. */
export function encodeFrame(
  channel: number,
  performative?: PerformativeInput,
  payload: Payload = NO_PAYLOAD,
  { padded = false }: FrameOptions = {},
): Buffer {
  return written((out) => {
    putHead(out, channel, performative, lengthOf(payload), padded);
    for (const piece of payload instanceof Uint8Array ? [payload] : payload) out.copy(piece);
  });
}

/** The eight octets that announce a protocol: a decoded header, or that id in version 1.0.0. */
export function encodeProtocolHeader(header: ProtocolId | ProtocolHeader): Buffer {
  const fields =
    typeof header === "object" ? [header.protocolId, header.major, header.minor, header.revision] : [header, 1, 0, 0];
  if (!fields.every((field) => field === (field & 0xff)))
    throw new TypeError("a protocol header needs a protocol id, or a header as the decoder returns it");
  return Buffer.from([0x41, 0x4d, 0x51, 0x50, ...fields]);
}

/**
 * Writes frames until they are taken. A call that throws (CodecError: a value does not fit its field) has written
 * nothing.
 */
export class FrameWriter {
  readonly #out: Octets = new Octets();
  readonly #padded: boolean;

  constructor({ padded = false }: FrameOptions = {}) {
    this.#padded = padded;
  }

  /** Octets waiting to be taken. */
  get bytesPending(): number {
    return this.#out.length;
  }

  /** Everything written so far, in order; nobody writes to it again. */
  take(): readonly Uint8Array[] {
    return this.#out.take();
  }

  /** Octets as they are: a protocol header, or frames encoded before. */
  raw(octets: Uint8Array): void {
    this.#out.begin();
    this.#out.add(octets);
  }

  /** Any frame; without a performative an empty one. */
  frame(channel: number, performative?: PerformativeInput, payload: Payload = NO_PAYLOAD): void {
    const out = this.#out;
    out.begin();
    try {
      putHead(out, channel, performative, lengthOf(payload), this.#padded);
    } catch (error) {
      out.rollback();
      throw error;
    }
    addPayload(out, payload);
  }

  /**
   * A transfer; all but the first of a delivery may leave id, tag and format undefined. One with a state, or that is
   * resumed or aborted, is written by {@link FrameWriter.frame}.
   */
  transfer(
    channel: number,
    handle: number,
    deliveryId: number | undefined,
    deliveryTag: Uint8Array | undefined,
    messageFormat: number | undefined,
    settled: boolean,
    more: boolean,
    payload: Payload,
  ): void {
    const tagLength = deliveryTag === undefined ? 0 : deliveryTag.length;
    if (tagLength > DELIVERY_TAG_MAX) throw invalidField(`a delivery-tag of ${tagLength} octets`);
    const out = this.#out;
    out.begin();
    out.reserve(TRANSFER_HEAD_MAX);
    const { buffer, end: start } = out;
    let at = putUint(buffer, start + FIELDS_OFFSET, handle);
    at = putUint(buffer, at, deliveryId);
    if (deliveryTag === undefined) buffer[at++] = NULL;
    else {
      buffer[at++] = 0xa0;
      buffer[at++] = tagLength;
      for (let i = 0; i < tagLength; i++) buffer[at++] = deliveryTag[i] as number;
    }
    at = putUint(buffer, at, messageFormat);
    at = putBoolean(buffer, at, settled);
    at = putBoolean(buffer, at, more);
    this.#close(start, at, channel, "transfer", 6, lengthOf(payload));
    addPayload(out, payload);
  }

  /** A flow, of the session alone where there is no handle. */
  flow(
    channel: number,
    nextIncomingId: number | undefined,
    incomingWindow: number,
    nextOutgoingId: number,
    outgoingWindow: number,
    handle?: number,
    deliveryCount?: number,
    linkCredit?: number,
    available?: number,
    drain?: boolean,
    echo?: boolean,
  ): void {
    const out = this.#out;
    out.begin();
    out.reserve(FIELDS_OFFSET + 8 * 5 + 3);
    const { buffer, end: start } = out;
    let at = putUint(buffer, start + FIELDS_OFFSET, nextIncomingId);
    at = putUint(buffer, at, incomingWindow);
    at = putUint(buffer, at, nextOutgoingId);
    at = putUint(buffer, at, outgoingWindow);
    at = putUint(buffer, at, handle);
    at = putUint(buffer, at, deliveryCount);
    at = putUint(buffer, at, linkCredit);
    at = putUint(buffer, at, available);
    at = putBoolean(buffer, at, drain ?? (this.#padded ? false : undefined));
    at = putBoolean(buffer, at, echo);
    let count = 10;
    if (echo === undefined) {
      count = 4;
      if (drain !== undefined) count = 9;
      else if (available !== undefined) count = 8;
      else if (linkCredit !== undefined) count = 7;
      else if (deliveryCount !== undefined) count = 6;
      else if (handle !== undefined) count = 5;
      at -= 10 - count; // each null is one octet
    }
    this.#close(start, at, channel, "flow", count, 0);
  }

  /** A disposition of the deliveries from `first` to `last`, both included. */
  disposition(
    channel: number,
    role: boolean,
    first: number,
    last: number | undefined,
    settled: boolean,
    state?: Input<DeliveryState["type"]>,
  ): void {
    if (state !== undefined && state.type !== "accepted" && state.type !== "released") {
      this.frame(channel, { type: "disposition", role, first, last, settled, state: state as DeliveryState });
      return;
    }
    const out = this.#out;
    out.begin();
    out.reserve(FIELDS_OFFSET + 2 * 5 + 7);
    const { buffer, end: start } = out;
    let at = putBoolean(buffer, start + FIELDS_OFFSET, role);
    at = putUint(buffer, at, first);
    at = putUint(buffer, at, last);
    at = putBoolean(buffer, at, settled);
    if (state !== undefined) {
      buffer[at] = 0x00;
      buffer[at + 1] = 0x53;
      buffer[at + 2] = DESCRIBED[state.type].code;
      buffer[at + 3] = 0x45;
      at += 4;
    }
    this.#close(start, at, channel, "disposition", state === undefined ? 4 : 5, 0);
  }

  /** Pads the fields that end at `at` if padding is on, and writes the frame and list headers before them. */
  #close(start: number, at: number, channel: number, name: HotFrame, count: number, payload: number): void {
    const { buffer } = this.#out;
    const absent = ABSENT[name];
    let fields = count;
    let end = at;
    if (this.#padded) {
      while (fields < absent.length) {
        buffer[end++] = absent[fields] as number;
        fields++;
      }
    }
    putFrameHeader(buffer, start, end - start + payload, FrameType.AMQP, channel);
    buffer[start + 8] = 0x00;
    buffer[start + 9] = 0x53;
    buffer[start + 10] = DESCRIBED[name].code;
    buffer[start + 11] = 0xc0;
    buffer[start + 12] = end - start - FIELDS_OFFSET + 1;
    buffer[start + 13] = fields;
    this.#out.end = end;
  }
}

type HotFrame = "transfer" | "flow" | "disposition";

/** The encoding of each absent field: false if that is its default, else null. */
const ABSENT: Readonly<Record<HotFrame, readonly number[]>> = {
  transfer: DESCRIBED.transfer.fields.map(absentOctet),
  flow: DESCRIBED.flow.fields.map(absentOctet),
  disposition: DESCRIBED.disposition.fields.map(absentOctet),
};

function absentOctet([, , absent]: FieldRow): number {
  return absent === false ? FALSE : NULL;
}

/** Where the fields of a performative start: after the frame's header, the descriptor and the head of a list8. */
const FIELDS_OFFSET: number = FRAME_HEADER_SIZE + 3 + 3;

function putHead(
  out: Octets,
  channel: number,
  performative: PerformativeInput | undefined,
  payload: number,
  padded: boolean,
): void {
  const from = out.end - out.mark;
  out.reserve(FRAME_HEADER_SIZE);
  out.end += FRAME_HEADER_SIZE;
  if (performative !== undefined) putComposite(out, performative, padded);
  const start = out.mark + from;
  const code = performative === undefined ? 0 : DESCRIBED[performative.type].code;
  const type = code >= SASL_TYPES.from && code <= SASL_TYPES.to ? FrameType.SASL : FrameType.AMQP;
  putFrameHeader(out.buffer, start, out.end - start + payload, type, channel);
}

function putFrameHeader(buffer: Buffer, at: number, size: number, type: number, channel: number): void {
  buffer[at] = size >>> 24;
  buffer[at + 1] = size >>> 16;
  buffer[at + 2] = size >>> 8;
  buffer[at + 3] = size;
  buffer[at + 4] = 2; // the body begins after 2 times 4 octets
  buffer[at + 5] = type;
  buffer[at + 6] = channel >>> 8;
  buffer[at + 7] = channel;
}

function addPayload(out: Octets, payload: Payload): void {
  if (payload instanceof Uint8Array) out.add(payload);
  else for (const piece of payload) out.add(piece);
}

function lengthOf(payload: Payload): number {
  if (payload instanceof Uint8Array) return payload.length;
  let length = 0;
  for (const piece of payload) length += piece.length;
  return length;
}

/** A uint in its shortest form, or null; returns where the next field starts. */
function putUint(buffer: Buffer, at: number, value: number | undefined): number {
  if (value === undefined) {
    buffer[at] = NULL;
    return at + 1;
  }
  if (value === 0) {
    buffer[at] = 0x43;
    return at + 1;
  }
  if (value > 0 && value <= 0xff) {
    buffer[at] = 0x52;
    buffer[at + 1] = value;
    return at + 2;
  }
  if (value >>> 0 !== value) throw invalidField(`${value} is not a valid uint`);
  buffer[at] = 0x70;
  buffer[at + 1] = value >>> 24;
  buffer[at + 2] = value >>> 16;
  buffer[at + 3] = value >>> 8;
  buffer[at + 4] = value;
  return at + 5;
}

function putBoolean(buffer: Buffer, at: number, value: boolean | undefined): number {
  buffer[at] = value === undefined ? NULL : value ? 0x41 : 0x42;
  return at + 1;
}
