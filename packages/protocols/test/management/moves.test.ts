// An operator's move completes an original only with its copy, takes no other message, and puts back what it cannot
// move.

import type { CommitOutcome, Delivery, PublishOutcome, VirtualHost } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { AmqpQueueExplorer } from "../../src/management/explorer.ts";
import type { MessageSelection } from "../../src/message/explorer.ts";
import { newClient } from "../client.ts";

const ALL = [1, 2, 3];
const USUAL = {
  selection: {} as MessageSelection,
  options: {},
  /** The consumers of the target, which has a length limit. */
  consumers: 0,
  host: {},
  /** The messages that the report lists with a cause. */
  skipped: 0,
  /** The messages that are ready after the count. */
  ready: ALL,
  /** The answers to the first commits and publishes. The later ones are stored. */
  answers: [] as CommitOutcome[],
};
const HOST = {
  maxMessageSize: 1e6,
  encodedSize: Number,
  sync: vi.fn(),
  describeQueue: () => ({}),
  route: () => ({ kind: "route" as const, isReply: undefined, subject: "" }),
  routable: () => true,
};
const routableTimes = (times: number) => () => times-- > 0;
const looping = { looping: true, sequences: new Set(ALL) };

// The queue has three messages of one byte.
it.for<[string, number[], Partial<typeof USUAL>, string?]>([
  ["everything", ALL, {}],
  ["a count", [1, 2], { selection: { count: 2 } }],
  ["one message", [2], { selection: { sequences: new Set([2]) } }],
  ["a queue that has changed", [3], { ready: [3, 4, 5] }],
  ["a cancelled request", [], { options: { signal: AbortSignal.abort() } }],
  ["unroutable messages", [], { host: { routable: () => false }, skipped: 3 }],
  ["a target that is unbound after the count", [], { host: { routable: routableTimes(ALL.length) }, skipped: 3 }],
  ["a stream queue", [], { host: { isStreamQueue: () => true } }, "stream queue"],
  [
    "a user without rights",
    [],
    { host: { rights: { check: () => ({ kind: "refusal", text: "no write", code: 0 }) } } },
    "no write",
  ],
  ["too large a batch", ALL, { answers: ["too-many"] }],
  ["a message with too many copies", ALL, { answers: ["too-many", "too-many"] }],
  ["too many copies that are refused", [], { answers: ["too-many", "too-many", "full"] }, "is full"],
  ["a target that fills up", [1], { answers: ["rejected", "stored", "rejected", "rejected"] }, "is full"],
  ["an unanswered commit", [], { answers: ["unknown"] }, "did not answer"],
  ["separate copies", [1, 3], { answers: ["not-atomic", "stored", "unknown"] }, "did not answer"],
  ["a target whose consumer makes room", ALL, { consumers: 1, answers: ["rejected", "rejected", "rejected"] }],
  ["looping messages", [1, 2], { selection: { ...looping, count: 2 } }],
  ["a refused looping message", [1], { selection: looping, answers: ["stored", "full"] }, "is full"],
  ["looping messages without room", [], { selection: looping, answers: ["rejected"] }, "is full"],
])("a move of %s moves %j", async ([, moved, change, failure]) => {
  const { selection, options, consumers, host, skipped, ...scene } = { ...USUAL, ...change };
  const [ready, answers] = [[...scene.ready], [...scene.answers]];
  const settled = { complete: [] as number[], putBack: [] as number[] };
  const taken: number[] = [];
  const delivery = (sequence: number) => ({
    sequence,
    queue: "from",
    exchange: "",
    routingKey: "from",
    properties: new Uint8Array(2),
    body: new Uint8Array(1),
    settle: (how: string) => settled[how as keyof typeof settled].push(sequence),
    time: 0,
    redelivered: false,
    format: "amqp-0-9-1" as const,
    isDeadLetter: undefined,
    hiddenKeys: undefined,
  });

  let copies = 0;
  const store = (count: number) => {
    const answer = answers.shift() ?? "stored";
    if (answer === "stored") copies += count;
    return answer;
  };
  const all = () => ALL.map(delivery);
  const virtualHost = {
    isStreamQueue: () => false,
    rights: undefined,
    profile: undefined,
    ...HOST,
    queuesReached: () => ["to"],
    overflowingAfterDelay: () => undefined,
    checkQueue: async () => ({ messages: 3 }),
    inspector: { queue: async () => ({ policy: { maxLength: 3 }, consumers }) },
    browse: async () => ({
      read: async () => all(),
      async *looping() {
        yield* all();
      },
      [Symbol.dispose]: vi.fn(),
      async take(_: string, sequences: readonly number[]) {
        const found = sequences.filter((sequence) => ready.includes(sequence));
        taken.push(...found);
        return found.map(delivery);
      },
      putBack: async (held: readonly Delivery[]) => void settled.putBack.push(...held.map(({ sequence }) => sequence)),
      async removeLooping(each: Delivery) {
        each.settle("complete");
        return true;
      },
    }),
    publishToAll: (...[, , , sink, tag]: Parameters<VirtualHost["publishToAll"]>) =>
      sink.published(tag, store(1) as PublishOutcome),
    async commit(...[messages, settlements]: Parameters<VirtualHost["commit"]>) {
      const answer = store(messages.length);
      if (answer === "stored") for (const each of settlements) each.delivery.settle(each.outcome);
      return answer;
    },
    ...host,
  };
  const moving = new AmqpQueueExplorer(fake(virtualHost), newClient(), "from").move(
    selection,
    { kind: "queue", name: "to" },
    options,
  );
  if (failure === undefined)
    expect(await moving).toMatchObject({ moved: moved.length, skipped: skipped > 0 ? [{ count: skipped }] : [] });
  else await expect(moving).rejects.toThrow(failure);
  expect(settled).toEqual({ complete: moved, putBack: taken.filter((sequence) => !moved.includes(sequence)) });
  if (failure === undefined && selection.looping !== true && skipped === 0) expect(taken).toEqual(moved);
  expect(copies).toBe(moved.length);
});
