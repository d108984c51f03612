// What breaks a rule ends the smallest thing that it concerns, with the condition that the specification names for it.

import { encodeFrame, type PerformativeInput } from "@amqp/codec10";
import { describe, expect, test } from "vitest";
import { Side } from "./pair.ts";
import { ATTACH_RECEIVER, ATTACH_SENDER, BEGIN, type FrameInput, HEADER, OPEN, Server } from "./wire.ts";

const transfer = (fields: object = {}): PerformativeInput => ({
  type: "transfer",
  handle: 0,
  deliveryId: 0,
  deliveryTag: Buffer.from("t"),
  ...fields,
});
const flow = (fields: object = {}): PerformativeInput => ({
  type: "flow",
  incomingWindow: 100,
  nextIncomingId: 0,
  nextOutgoingId: 0,
  outgoingWindow: 100,
  ...fields,
});
const disposition = (fields: object): PerformativeInput => ({ type: "disposition", role: true, first: 0, ...fields });

interface Case {
  readonly does: string;
  readonly frames: readonly FrameInput[];
  readonly ends: "detach" | "end" | "close";
  readonly condition: string;
  readonly before?: readonly FrameInput[];
}

const ATTACHED = [BEGIN, ATTACH_SENDER, ATTACH_RECEIVER];

const cases: readonly Case[] = [
  // links
  ...Object.entries({
    messageFormat: 1,
    deliveryTag: Buffer.from("u"),
    state: { type: "transactional-state", txnId: Buffer.from("x") },
  }).map(
    ([field, value]): Case => ({
      does: `changes ${field} in mid-delivery`,
      frames: [transfer({ more: true }), transfer({ [field]: value })],
      ends: "detach",
      condition: "amqp:invalid-field",
    }),
  ),
  {
    does: "asks for rcv-settle-mode second on a link whose mode is first",
    frames: [transfer({ rcvSettleMode: 1 })],
    ends: "detach",
    condition: "amqp:invalid-field",
  },
  {
    does: "sends a transfer without delivery-id",
    frames: [transfer({ deliveryId: undefined })],
    ends: "detach",
    condition: "amqp:invalid-field",
  },
  {
    does: "sends a transfer without delivery-tag",
    frames: [transfer({ deliveryTag: undefined })],
    ends: "detach",
    condition: "amqp:invalid-field",
  },
  {
    does: "sends a delivery-tag of 33 octets",
    frames: [transfer({ deliveryTag: Buffer.alloc(37) })],
    ends: "detach",
    condition: "amqp:invalid-field",
  },
  {
    does: "sends more messages than it has credit for",
    frames: [0, 1, 2].map((deliveryId) => transfer({ deliveryId })),
    ends: "detach",
    condition: "amqp:link:transfer-limit-exceeded",
  },
  {
    does: "sends a message that is too large in one frame",
    frames: [[transfer(), "x".repeat(1001)]],
    ends: "detach",
    condition: "amqp:link:message-size-exceeded",
  },
  {
    does: "sends a message that is too large in several frames",
    frames: [0, 1, 2].map(() => [transfer({ more: true }), "x".repeat(400)] as const),
    ends: "detach",
    condition: "amqp:link:message-size-exceeded",
  },
  {
    does: "begins a delivery before the end of another one",
    frames: [transfer({ more: true }), transfer({ deliveryId: 1 })],
    ends: "detach",
    condition: "amqp:not-allowed",
  },
  {
    does: "uses the delivery-id of an unsettled delivery again",
    frames: [transfer(), transfer()],
    ends: "detach",
    condition: "amqp:not-allowed",
  },
  {
    does: "sends a transfer on a link on which it receives",
    frames: [transfer({ handle: 1 })],
    ends: "detach",
    condition: "amqp:not-allowed",
  },
  // sessions
  {
    does: "sends a transfer on a handle without a link",
    frames: [transfer({ handle: 7 })],
    ends: "end",
    condition: "amqp:session:unattached-handle",
  },
  {
    does: "sends a flow for a handle without a link",
    frames: [flow({ handle: 7 })],
    ends: "end",
    condition: "amqp:session:unattached-handle",
  },
  {
    does: "detaches a handle without a link",
    frames: [{ type: "detach", handle: 7 }],
    ends: "end",
    condition: "amqp:session:unattached-handle",
  },
  {
    does: "attaches a handle that is attached",
    frames: [{ ...ATTACH_SENDER, name: "other" } as PerformativeInput],
    ends: "end",
    condition: "amqp:session:handle-in-use",
  },
  {
    does: "sends a disposition that ends before it begins",
    frames: [disposition({ last: 2 ** 32 - 1, settled: true })],
    ends: "end",
    condition: "amqp:invalid-field",
  },
  {
    does: "sends a performative that is none",
    frames: [Buffer.from("0000000c0200000000539945", "hex")],
    ends: "end",
    condition: "amqp:decode-error",
  },
  {
    does: "leaves out a mandatory field",
    frames: [Buffer.from("0000000c0200000000531245", "hex")],
    ends: "end",
    condition: "amqp:invalid-field",
  },
  // connections
  {
    does: "sends a frame on a channel without a session",
    before: [],
    frames: [flow()],
    ends: "close",
    condition: "amqp:illegal-state",
  },
  { does: "opens twice", frames: [OPEN], ends: "close", condition: "amqp:illegal-state" },
  { does: "begins twice on one channel", frames: [BEGIN], ends: "close", condition: "amqp:illegal-state" },
  {
    does: "answers a begin that nobody sent",
    before: [],
    frames: [{ ...BEGIN, remoteChannel: 3 } as PerformativeInput],
    ends: "close",
    condition: "amqp:illegal-state",
  },
  {
    does: "begins on a channel above channel-max",
    frames: [encodeFrame(4, BEGIN)],
    ends: "close",
    condition: "amqp:connection:framing-error",
  },
  {
    does: "attaches a handle above handle-max",
    frames: [{ ...ATTACH_SENDER, name: "other", handle: 8 } as PerformativeInput],
    ends: "close",
    condition: "amqp:connection:framing-error",
  },
  {
    does: "sends a SASL frame after the login",
    frames: [{ type: "sasl-init", mechanism: "PLAIN" }],
    ends: "close",
    condition: "amqp:illegal-state",
  },
  {
    does: "sends a frame that is larger than max-frame-size",
    frames: [Buffer.from("0000100102000000", "hex")],
    ends: "close",
    condition: "amqp:connection:framing-error",
  },
  {
    does: "sends a frame that is smaller than its header",
    frames: [Buffer.from("0000000702000000", "hex")],
    ends: "close",
    condition: "amqp:connection:framing-error",
  },
  {
    does: "sends a frame of an unknown type",
    frames: [Buffer.from("0000000802090000", "hex")],
    ends: "close",
    condition: "amqp:connection:framing-error",
  },
  {
    does: "sends a malformed frame on a channel without a session",
    frames: [Buffer.from("0000000c0200000300539945", "hex")],
    ends: "close",
    condition: "amqp:decode-error",
  },
];

const limits = { frameSize: 4096, sessions: 4, links: 8, messageSize: 1000 };

describe("a peer that", () => {
  test.each(cases)("$does is told $condition by $ends", ({ frames, ends, condition, before = ATTACHED }) => {
    const server = new Server({ limits }, 2);
    expect(server.answer(...before).filter(({ type }) => type === "end" || type === "close")).toEqual([]);
    const answer = server.answer(...frames);
    const last = answer.at(-1);
    expect(last).toMatchObject({ type: ends, error: { condition } });
    expect(server.all(ends).at(-1)).toMatchObject({ by: "engine", error: { condition } });
    // What is larger lives on.
    expect(server.all("close").length).toBe(ends === "close" ? 1 : 0);
    expect(server.all("end").length).toBe(ends === "detach" ? 0 : before.length === 0 ? 0 : 1);
  });
});

test.each([
  ["an open on another channel than 0", [HEADER.amqp, encodeFrame(1, OPEN)]],
  ["an empty SASL frame", [HEADER.sasl, Buffer.from("0000000802010000", "hex")]],
])("%s is a framing error", (_, pieces) => {
  const server = new Side({ server: { mechanisms: ["PLAIN"], saslOptional: true } });
  server.feed(Buffer.concat(pieces));
  expect(server.last("close").error?.condition).toBe("amqp:connection:framing-error");
});
