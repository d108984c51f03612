/**
 * One end of a session between a gateway and a queue's owner in another process.
 *
 * The events of a tick are one batch: JSON, followed by the properties and bodies of its deliveries. A batch is cut
 * into numbered frames within `max_payload`. Core NATS may lose frames; a gap ends the session.
 */
import type { DeliverEvent, GatewayEvent, Message, OwnerEvent } from "./protocol.ts";

/** Frame kinds. `gone` tells a gateway that its session has ended. */
export const TO_OWNER = 1;
export const TO_GATEWAY = 2;
export const GONE = 3;

export interface FrameHead {
  readonly kind: typeof TO_OWNER | typeof TO_GATEWAY | typeof GONE;
  /** The sender's gateway id. */
  readonly from: string;
  readonly queue: string;
  readonly queueId: number;
  /** Chosen by the gateway, and rising. */
  readonly session: number;
  readonly number: number;
  readonly isLast: boolean;
}

export interface Frame extends FrameHead {
  readonly payload: Buffer;
}

/** Room for the longest {@link FrameHead}. */
const HEAD_RESERVE_BYTES = 512;
const LENGTH_BYTES = 4;

type Event = GatewayEvent | OwnerEvent;

/** A delivery in JSON. A level or subject of 0 is that of the delivery before it. */
type Packed = readonly [
  consumer: number,
  generation: number,
  level: string | 0,
  subject: string | 0,
  sequence: number,
  time: number,
  propertiesBytes: number,
  bodyBytes: number,
  flags: number,
  failures: number,
  rare?: Pick<DeliverEvent, "group" | "releases"> & Pick<Message, "routed">,
];
const REDELIVERED = 1;
const RETURNED = 2;
const AMQP_10 = 4;

export class Link<Incoming extends Event> {
  readonly #head: Omit<FrameHead, "number" | "isLast">;
  readonly #send: (frame: Uint8Array) => void;
  readonly #maxPayload: number;
  #sent = 0;
  #received = 0;
  #parts: Buffer[] = [];

  constructor(head: Omit<FrameHead, "number" | "isLast">, maxPayload: number, send: (frame: Uint8Array) => void) {
    this.#head = head;
    this.#maxPayload = maxPayload - HEAD_RESERVE_BYTES;
    this.#send = send;
  }

  send(events: readonly Exclude<Event, Incoming>[]): void {
    let pieces: Uint8Array[] = [];
    let room = this.#maxPayload;
    const flush = ({ isLast }: { isLast: boolean }): void => {
      this.#send(encodeFrame({ ...this.#head, number: this.#sent++, isLast }, pieces));
      pieces = [];
      room = this.#maxPayload;
    };
    for (let piece of encodeBatch(events)) {
      while (piece.length > room) {
        pieces.push(piece.subarray(0, room));
        piece = piece.subarray(room);
        flush({ isLast: false });
      }
      pieces.push(piece);
      room -= piece.length;
    }
    flush({ isLast: true });
  }

  /** The events that this frame completes; undefined after a gap. */
  receive({ number, isLast, payload }: Frame): readonly Incoming[] | undefined {
    if (number !== this.#received) return undefined;
    this.#received++;
    this.#parts.push(payload);
    if (!isLast) return [];
    const parts = this.#parts;
    this.#parts = [];
    return decodeBatch(parts.length === 1 ? payload : Buffer.concat(parts)) as Incoming[];
  }
}

export function encodeFrame(head: FrameHead, payload: readonly Uint8Array[] = []): Uint8Array {
  const { kind, from, queue, queueId, session, number, isLast } = head;
  return Buffer.concat([withLength([kind, from, queue, queueId, session, number, isLast]), ...payload]);
}

/** @throws if the bytes are no frame */
export function decodeFrame(bytes: Uint8Array): Frame {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const end = LENGTH_BYTES + buffer.readUInt32BE(0);
  const [kind, from, queue, queueId, session, number, isLast] = JSON.parse(buffer.toString("utf8", LENGTH_BYTES, end));
  return { kind, from, queue, queueId, session, number, isLast, payload: buffer.subarray(end) };
}

function withLength(value: unknown): Buffer {
  const buffer = Buffer.from(`    ${JSON.stringify(value)}`);
  buffer.writeUInt32BE(buffer.length - LENGTH_BYTES);
  return buffer;
}

function encodeBatch(events: readonly Event[]): Uint8Array[] {
  const contents: Uint8Array[] = [];
  let last: DeliverEvent | undefined;
  const items = events.map((event): Event | Packed => {
    if (event.type !== "deliver") return event;
    const { consumer, generation, level, isRedelivered, isReturned, failures, releases, group, message } = event;
    const { subject, sequence, time, properties, body, format, routed } = message;
    contents.push(properties, body);
    const packed = [
      consumer,
      generation,
      level === last?.level ? 0 : level,
      subject === last?.message.subject ? 0 : subject,
      sequence,
      time,
      properties.length,
      body.length,
      (isRedelivered ? REDELIVERED : 0) | (isReturned ? RETURNED : 0) | (format === "amqp-1.0" ? AMQP_10 : 0),
      failures,
    ] as const;
    last = event;
    return (group ?? routed ?? releases) === undefined ? packed : [...packed, { group, routed, releases }];
  });
  return [withLength(items), ...contents];
}

function decodeBatch(batch: Buffer): Event[] {
  let at = LENGTH_BYTES + batch.readUInt32BE(0);
  let level = "";
  let subject = "";
  const items = JSON.parse(batch.toString("utf8", LENGTH_BYTES, at)) as (Event | Packed)[];
  return items.map((item): Event => {
    if (!Array.isArray(item)) return item as Event;
    const [consumer, generation, ownLevel, ownSubject, sequence, time, head, length, flags, failures, rare] =
      item as unknown as Packed;
    if (ownLevel !== 0) level = ownLevel;
    if (ownSubject !== 0) subject = ownSubject;
    const properties = batch.subarray(at, at + head);
    const body = batch.subarray(at + head, at + head + length);
    at += head + length;
    const format = (flags & AMQP_10) === 0 ? "amqp-0-9-1" : "amqp-1.0";
    const message = { sequence, time, subject, properties, format, body, routed: rare?.routed } as const;
    const isRedelivered = (flags & REDELIVERED) !== 0;
    const isReturned = (flags & RETURNED) !== 0;
    return {
      type: "deliver",
      consumer,
      generation,
      level,
      isRedelivered,
      isReturned,
      failures,
      releases: rare?.releases,
      group: rare?.group,
      message,
    };
  });
}
