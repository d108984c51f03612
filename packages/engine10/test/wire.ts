// A peer of octets: writes frames with the codec and reads what the engine answered, so that no engine is the other's
// judge.
import {
  encodeFrame,
  encodeProtocolHeader,
  FrameReader,
  type Performative,
  type PerformativeInput,
  ProtocolId,
} from "@amqp/codec10";
import type { EngineOptions, Event } from "../src/index.ts";
import { Side, welcome } from "./pair.ts";

export const HEADER = { amqp: encodeProtocolHeader(ProtocolId.AMQP), sasl: encodeProtocolHeader(ProtocolId.SASL) };

export const OPEN: PerformativeInput = { type: "open", containerId: "peer" };
export const BEGIN: PerformativeInput = { type: "begin", nextOutgoingId: 0, incomingWindow: 100, outgoingWindow: 100 };
/** The peer sends on handle 0, and receives on handle 1. */
export const ATTACH_SENDER: PerformativeInput = {
  type: "attach",
  name: "in",
  handle: 0,
  role: false,
  source: {},
  target: { type: "target", address: "q" },
  initialDeliveryCount: 0,
};
export const ATTACH_RECEIVER: PerformativeInput = {
  type: "attach",
  name: "out",
  handle: 1,
  role: true,
  source: { address: "q" },
  target: { type: "target" },
};

/** A frame to write: on channel 0 where none is given. */
export type FrameInput = PerformativeInput | readonly [PerformativeInput, string | Uint8Array] | Uint8Array;

export function octetsOf(frames: readonly FrameInput[], channel = 0): Buffer {
  return Buffer.concat(
    frames.map((frame) => {
      if (frame instanceof Uint8Array) return frame;
      if ("type" in frame) return encodeFrame(channel, frame);
      return encodeFrame(channel, frame[0], Buffer.from(frame[1]));
    }),
  );
}

/** What the engine wrote: performatives with their payloads' lengths; headers are left out. */
export function framesOf(octets: Buffer): (Performative & { readonly channel: number; readonly payload: string })[] {
  const frames = [];
  const reader = new FrameReader({ maxFrameSize: 2 ** 32 - 1 });
  let at = 0;
  while (octets.toString("latin1", at, at + 4) === "AMQP") at += 8;
  reader.push(octets.subarray(at));
  for (let frame = reader.next(); frame !== undefined; frame = reader.next()) {
    const { channel, performative, payload } = frame;
    if (performative !== undefined) frames.push({ ...performative, channel, payload: payload.toString() });
  }
  return frames;
}

/** A server on which a peer without SASL has sent these frames after its header and open, and what it answered. */
export class Server extends Side {
  constructor(options: Partial<EngineOptions> = {}, credit?: number) {
    super({ containerId: "server", server: { mechanisms: ["PLAIN"], saslOptional: true }, padded: false, ...options });
    this.handle = welcome(this, credit);
    this.feed(octetsOf([HEADER.amqp, OPEN]));
    this.take();
  }

  /** Takes frames and returns the answer. */
  answer(...frames: FrameInput[]): ReturnType<typeof framesOf> {
    this.feed(octetsOf(frames));
    return framesOf(this.take());
  }

  /** As {@link Side.handle}, besides the usual. */
  also(handle: (event: Event) => void): void {
    const before = this.handle;
    this.handle = (event) => {
      before(event);
      handle(event);
    };
  }
}
