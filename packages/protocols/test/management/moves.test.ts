// An operator's move completes an original only with its copy, and returns every other message.

import type { CommitOutcome, Delivery, PublishOutcome, VirtualHost } from "@amqp/core/ports";
import { fake, real } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { AmqpQueueExplorer } from "../../src/management/explorer.ts";
import type { MessageSelection } from "../../src/message/explorer.ts";
import { newClient } from "../client.ts";

const ALL = [1, 2, 3];
const USUAL = {
  selection: {} as MessageSelection,
  options: {},
  policy: {},
  host: {},
  /** The messages that are ready after the count. */
  ready: ALL,
  /** The answers to the first commits and publishes. The later ones are stored. */
  answers: [] as CommitOutcome[],
};
const HOST = {
  maxMessageSize: 1e6,
  encodedSize: Number,
  sync: vi.fn(),
  requeue: vi.fn(),
  describeQueue: () => ({}),
  route: () => ({ kind: "route" as const, isReply: undefined, subject: "" }),
  routable: () => true,
};
const looping = { looping: true, sequences: new Set(ALL) };

// Both queues have three messages of one byte.
it.for<[string, number[], Partial<typeof USUAL>, string?]>([
  ["everything", ALL, {}],
  ["a count", [1, 2], { selection: { count: 2 } }],
  ["one message", [2], { selection: { sequences: new Set([2]) } }],
  ["a queue that has changed", [3], { ready: [3, 4, 5] }],
  ["a cancelled request", [], { options: { signal: AbortSignal.abort() } }],
  ["unroutable messages", [], { host: { routable: () => false } }],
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
  ["exactly the target's room", ALL, { policy: { maxLength: 6, maxBytes: 6 } }],
  ["a message too many", [], { policy: { maxLength: 5 } }, "would drop"],
  ["a byte too many", [], { policy: { maxBytes: 5 } }, "would drop"],
  ["an overflow into a queue", ALL, { policy: { maxLength: 5, deadLetter: { exchange: "", key: "dead" } } }],
  [
    "an overflow into no queue",
    [],
    { policy: { maxLength: 5, deadLetter: { exchange: "", key: "gone" } } },
    "would drop",
  ],
  ["looping messages", [1, 2], { selection: { ...looping, count: 2 } }],
  ["a refused looping message", [1], { selection: looping, answers: ["stored", "full"] }, "is full"],
  ["looping messages without room", [], { selection: looping, policy: { maxLength: 3 } }, "would drop"],
])("a move of %s moves %j", async ([, moved, change, failure]) => {
  const { selection, options, policy, host, ...scene } = { ...USUAL, ...change };
  const [ready, answers] = [[...scene.ready], [...scene.answers]];
  const settled = { complete: [] as number[], release: [] as number[] };
  const delivery = (sequence: number) => ({
    sequence,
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
    dropContent: undefined,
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
    checkQueue: async () => ({ messages: 3 }),
    inspector: {
      queue: async () => ({ policy: real(policy), ready: 3 }),
      queuesFor: async (_: string, key: string) => (key === "dead" ? [key] : []),
    },
    browse: async () => ({
      read: async () => all(),
      async *looping() {
        yield* all();
      },
      close: vi.fn(),
      async removeLooping(each: Delivery) {
        each.settle("complete");
        return true;
      },
    }),
    get: async () => ({ delivery: ready.splice(0, 1).map(delivery)[0] }),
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
  if (failure === undefined) expect(await moving).toMatchObject({ moved: moved.length });
  else await expect(moving).rejects.toThrow(failure);
  const release = scene.ready.filter((sequence) => !ready.includes(sequence) && !moved.includes(sequence));
  expect(settled).toEqual({ complete: moved, release });
  expect(copies).toBe(moved.length);
});

// A delivery limit lets a move hold 10,000 messages.
it.for<[string, string[], object, string?]>([
  ["moves in place", ["copy", "removal"], {}],
  ["stays if its copy is refused", ["copy"], { answer: "full" }, "is full"],
  ["stays if it cannot be removed", [], { isRemovable: false }, "can be held"],
  ["does not move with another", [], { sequences: [10_002, 10_003] }, "can be held"],
  ["needs room in its own queue", [], { maxLength: 10_003 }, "would drop"],
  ["may be in both queues after a failure", ["copy"], { fails: true }, "may still be"],
])("a distant message %s", async ([, expected, change, failure]) => {
  const scene = {
    answer: "stored" as const,
    isRemovable: true,
    sequences: [10_002],
    deliveryLimit: 1,
    fails: false,
    maxLength: undefined,
    maxBytes: undefined,
    overflow: undefined,
    deadLetter: undefined,
    ...change,
  };
  const bytes = new Uint8Array(2);
  const steps: string[] = [];
  let sequence = 0;
  const browser = {
    close: vi.fn(),
    read: async (length: number) =>
      Array.from({ length }, () => ({
        sequence: ++sequence,
        exchange: "",
        routingKey: "q",
        properties: bytes,
        body: bytes,
        time: 0,
        redelivered: false,
        format: "amqp-0-9-1" as const,
        isDeadLetter: undefined,
        hiddenKeys: undefined,
      })),
    async remove(delivery: { sequence: number }, copy: () => Promise<void>) {
      expect(delivery.sequence).toBe(10_002);
      if (!scene.isRemovable) return false;
      await copy();
      if (scene.fails) throw new Error("away");
      steps.push("removal");
      return true;
    },
  };
  const virtualHost = {
    isStreamQueue: () => false,
    rights: undefined,
    profile: undefined,
    ...HOST,
    queuesReached: () => ["q"],
    checkQueue: async () => ({ messages: 10_003 }),
    inspector: { queue: async () => ({ policy: scene, ready: 10_003 }) },
    browse: async () => browser,
    async commit(copies: readonly object[], settlements: readonly object[]) {
      steps.push(...copies.map(() => "copy"), ...settlements.map(() => "settlement"));
      return scene.answer;
    },
  };
  const moving = new AmqpQueueExplorer(fake(virtualHost), newClient(), "q").move(
    { sequences: new Set(scene.sequences) },
    { kind: "queue", name: "q" },
  );
  if (failure === undefined) expect(await moving).toMatchObject({ moved: 1 });
  else await expect(moving).rejects.toThrow(failure);
  expect(steps).toEqual(expected);
});
