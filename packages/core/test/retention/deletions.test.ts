// Single messages are deleted only on proof that nobody needs them.

import { fake } from "@amqp/harness/fake.ts";
import { Lifetime } from "@amqp/util";
import { expect, it, vi } from "vitest";
import type { ConsumerState, Held, TrimmedStream } from "../../src/ports/jetstream.ts";
import { SettledMessages } from "../../src/retention/settled.ts";
import { removeSuperseded } from "../../src/retention/superseded.ts";
import type { RetentionView } from "../../src/retention/view.ts";

const QUEUE = { queue: "q", queueId: 1, filters: ["amqp.x"], ackFloor: 0, ackPending: 1, settledAbove: 5_000 };
const OTHER = { ...QUEUE, queue: "other", ackFloor: 3, ackPending: 0 };

/** The stream has the messages 2 to 6 on one subject. The view was taken before the last one was stored. */
function stage(subject: string, consumers: readonly object[], held?: Held, late: readonly number[] = []) {
  const removed: number[] = [];
  const state = { lastSequence: 5, messages: 4, bytes: 4, maxBytes: 4 };
  const messages = [2, 3, 4, 5, 6].map((sequence) => ({ subject, sequence }));
  const stream = {
    list: async (_: unknown, above: number) => messages.filter(({ sequence }) => sequence > above),
    held: async () => held,
    streamState: async () => state,
  };
  const view = {
    stream: state,
    consumers,
    wantedBy: ({ filters, ackFloor }: ConsumerState) =>
      filters.map((filter) => ({ filter, above: ackFloor, until: undefined })),
    checkpointSubject: (queue: string) => `amqp.$pos.${queue}`,
    supersedes: async (_: unknown, sequence: number) => !late.includes(sequence),
    remove: async (sequences: readonly number[]) => removed.push(...sequences),
  };
  return { stream: fake<TrimmedStream>(stream), view: fake<RetentionView>(view), removed };
}

it.each([
  ["the held and the undelivered ones", [QUEUE], { upTo: 4, sequences: [2] }, [3, 4]],
  ["those that are newer than the view", [QUEUE], { upTo: 6, sequences: [2] }, [3, 4, 5]],
  ["those that another queue needs", [QUEUE, OTHER], { upTo: 5, sequences: [2] }, [3]],
  ["all if the owner does not answer", [QUEUE], undefined, []],
  ["all if a held one is missing", [QUEUE], { upTo: 5, sequences: [1] }, []],
  ["all of a NATS application's consumer", [{ ...QUEUE, queueId: 0 }], { upTo: 5, sequences: [2] }, []],
])("the removal of settled messages spares %s", async (_, consumers, held, expected) => {
  const { stream, view, removed } = stage("amqp.x", consumers, held);
  const settled = new SettledMessages(fake({ log: { debug: vi.fn() }, lifetime: new Lifetime() }), stream);
  settled.run(view);
  await settled.idle();
  expect(removed).toEqual(expected);
});

it.each([
  ["the last one in the view", [QUEUE], [], [2, 3, 4]],
  ["the one that a late checkpoint hides", [QUEUE], [5], [2, 3]],
  ["those that a NATS application has not read", [QUEUE, { ...OTHER, filters: ["amqp.>"] }], [], [2, 3]],
  ["none of a deleted queue", [], [], [2, 3, 4, 5]],
])("the removal of checkpoints spares %s", async (_, consumers, late, expected) => {
  const { stream, view, removed } = stage("amqp.$pos.q", consumers, undefined, late);
  await removeSuperseded(stream, view, ["amqp.$pos.*"]);
  expect(removed).toEqual(expected);
});
