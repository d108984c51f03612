import { type Delivery, refuse } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { AckProof } from "../../../src/amqp091/channel/ack-proof.ts";

const COUNTS = { name: "work", messages: 1, consumers: 0 };
const LATER = Number.POSITIVE_INFINITY;
const refusal = (text: string) => ({ name: "forced", text: expect.stringContaining(text) });

it.for([
  ["answers after a stored acknowledgement", [{}], {}, COUNTS],
  ["refuses after an unstored acknowledgement", [{}], { hasUnstoredAcks: true }, refusal("no room")],
  ["refuses after a lost acknowledgement", [{}], { acksLostAt: LATER }, refusal("former owner")],
  ["answers if the loss preceded the channel's acknowledgements", [{}], { acksLostAt: 0 }, COUNTS],
  ["answers a channel that has acknowledged nothing", [], { hasUnstoredAcks: true, acksLostAt: LATER }, COUNTS],
  ["refuses after the acknowledgement of a void delivery", [{ lapse: "void" }, {}], {}, refuse("stood-still")],
] as const)("a passive declare %s", ([, deliveries, state, expected]) => {
  const proof = new AckProof();
  for (const delivery of deliveries) proof.settled(fake<Delivery>({ queue: "work", lapse: undefined, ...delivery }));
  expect(proof.check({ ...COUNTS, ...state })).toMatchObject(expected);
});
