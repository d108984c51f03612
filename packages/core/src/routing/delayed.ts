/**
 * A delayed message as its stream stores it: four bytes of length, its address as JSON, its properties, and its body.
 */
import type { Routed } from "../ports/jetstream.ts";
import type { MessageContent, MessageFormat } from "../ports/message.ts";

/** Where a delayed message goes when it is due. */
export interface DelayedAddress {
  /** Milliseconds since the epoch. */
  readonly dueAt: number;
  /** Orders the messages of one gateway that are due at the same time. */
  readonly order?: number;
  /** The exchange that routes it, with these keys. */
  readonly exchange: string;
  readonly keys: readonly string[];
  /** The subject of the exchange and routing key that clients see. */
  readonly origin: string;
  /** The `x-delay` for which it has waited. */
  readonly delayMs?: number | undefined;
  /** See `Route.deliveryTime`, which applies after the `x-delay`. */
  readonly deliveryTime?: number | undefined;
  /**
   * Set if the message is for one queue: a delayed retry with its counts, or a copy that waits for its delivery time,
   * which has no counts.
   */
  readonly retry?:
    | ({ readonly queueId: number } & Pick<Routed, "failures" | "releases" | "formerFailures">)
    | undefined;
  readonly isDeadLetter?: true | undefined;
  readonly hiddenKeys?: readonly string[] | undefined;
  /** Queues that must not receive it. */
  readonly excluded?: readonly string[] | undefined;
}

/** Whether the message was delivered before, and returns to its queue. */
export function isRetry({ retry }: DelayedAddress): boolean {
  return retry?.failures !== undefined;
}

export interface Delayed {
  readonly address: DelayedAddress;
  readonly content: MessageContent;
}

interface Head extends DelayedAddress {
  readonly format?: MessageFormat | undefined;
  readonly propertiesLength: number;
}

const LENGTH_BYTES = 4;
/** NATS counts nanoseconds in 64 bits, which end in the year 2262. */
export const LATEST_DUE_AT: number = Date.UTC(2200, 0);

export function encodeDelayed({ address, content: { properties, body, format } }: Delayed): readonly Uint8Array[] {
  const head: Head = { ...address, format, propertiesLength: properties.length };
  const encoded = Buffer.from(" ".repeat(LENGTH_BYTES) + JSON.stringify(head));
  encoded.writeUInt32BE(encoded.length - LENGTH_BYTES);
  return [encoded, properties, ...body];
}

/** Decodes a delayed message. Undefined if another NATS client wrote something else. */
export function decodeDelayed(payload: Uint8Array): Delayed | undefined {
  try {
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
    const start = LENGTH_BYTES + bytes.readUInt32BE();
    const { format, propertiesLength, ...address }: Head = JSON.parse(bytes.toString("utf8", LENGTH_BYTES, start));
    const end = start + propertiesLength;
    const texts = [address.exchange, address.origin, ...address.keys];
    if (!(end <= bytes.length && Number.isFinite(address.dueAt) && texts.every((text) => typeof text === "string")))
      return undefined;
    return { address, content: { properties: bytes.subarray(start, end), body: [bytes.subarray(end)], format } };
  } catch {
    return undefined;
  }
}
