import { setImmediate as turn } from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import type { StreamState, WholeMessage } from "../../src/ports/jetstream.ts";
import { RenewalPace } from "../../src/queue/renewal-pace.ts";

const WILDCARD = ["amqp._.work", "amqp.x.order.*.paid"];
const KIB = 1024;

function startStream({ subjects = 50_000, messageBytes = KIB } = {}) {
  let [now, lastSequence] = [0, 0];
  const streamState = vi.fn(async () =>
    fake<StreamState>({ lastSequence, subjects, messages: 9, bytes: 9 * messageBytes }),
  );
  const messageAbove = async () => fake<WholeMessage>({ subject: `amqp.x.order.${lastSequence}.created` });
  const pace = new RenewalPace({ streamState, messageAbove }, { elapsed: () => now });
  /** So many messages pass in each second. Resolves to the answer for these filters afterwards. */
  const pass = async (seconds: number, messages: number, filters = WILDCARD) => {
    for (let second = 0; second < seconds; second++) {
      now += 1_000;
      lastSequence += messages;
      pace.arrived(lastSequence);
      pace.maxWaitMs(() => filters);
      await turn();
    }
    return pace.maxWaitMs(() => filters);
  };
  return { pass, streamState };
}

it.for([
  { messages: 6_144, expected: 1_000 },
  { messages: 12_288, expected: 500 },
  { messages: 6_144, messageBytes: 4 * KIB, expected: 250 },
  { messages: 6_144, messageBytes: 64 * KIB, expected: undefined },
  { messages: 6_144, subjects: 9_999, expected: undefined },
  { messages: 6_144, filters: ["amqp._.work", "amqp.x.order.7.paid"], expected: undefined },
  { messages: 6_144, filters: ["amqp._.work", "amqp.x.invoice.>"], expected: undefined },
])("renews within a block only where that saves a search: %j", async ({ messages, filters, expected, ...stream }) => {
  expect(await startStream(stream).pass(3, messages, filters)).toBe(expected);
});

it("keeps its pace through a stall, and ends when the stream is quiet", async () => {
  const { pass, streamState } = startStream();
  await pass(3, 12_288);
  expect(await pass(1, 2_000)).toBeCloseTo(625);
  streamState.mockClear();
  expect(await pass(4, 0)).toBeCloseTo(625);
  expect(await pass(60, 20)).toBeUndefined();
  expect(streamState).not.toHaveBeenCalled();
});

it("leaves the usual expiry while the stream cannot be read", async () => {
  const { pass, streamState } = startStream();
  await pass(3, 6_144);
  streamState.mockRejectedValueOnce(new Error("no leader"));
  expect(await pass(1, 6_144)).toBeUndefined();
  expect(await pass(1, 6_144)).toBe(1_000);
  expect(streamState).toHaveBeenCalledTimes(5);
});
