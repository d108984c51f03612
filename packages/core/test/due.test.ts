// A delayed message leaves its stream only when it is routed, or when its target is gone.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { encodeDelayed } from "../src/routing/delayed.ts";
import { DueMessages } from "../src/streams/due.ts";
import { Tail } from "../src/streams/tail.ts";

it.for([
  ["it is stored", "stored", {}, 1, true],
  ["NATS is silent", "unknown", {}, 1, false],
  ["NATS refuses it", "refused", {}, 1, false],
  ["the storage is full", "full", {}, 1, false],
  ["its queue is full", "rejected", {}, 1, false],
  ["one queue is full, and a copy waits for it", "rejected", { reached: ["other"], copy: "stored" }, 1, true],
  ["one queue is full, and the copy is not stored", "rejected", { reached: ["other"] }, 1, false],
  ["another queue has taken its queue's name", "stored", { queueId: 2 }, 0, true],
] as const)("a due message when %s", async ([, answer, change, publishes, isRemoved]) => {
  const { reached, copy, queueId } = { reached: [], copy: "unknown" as const, queueId: 1, ...change };
  const address = { dueAt: 0, exchange: "", keys: ["q"], origin: "amqp._.q", retry: { queueId } };
  const body = Buffer.concat(encodeDelayed({ address, content: { properties: Buffer.of(), body: [] } }));
  const take = vi.spyOn(Tail.prototype, "take").mockReturnValueOnce(fake({ sequence: 7, time: 1, body }));
  onTestFinished(() => take.mockRestore());
  const removed = Promise.withResolvers();
  const silence = () => new Promise<never>(vi.fn());
  const stream = {
    provision: vi.fn(),
    follow: () => vi.fn(),
    state: silence,
    openCursor: silence,
    watchSchedules: () => ({ close: vi.fn() }),
    remove: async (sequences: readonly number[]) => removed.resolve(sequences),
  };
  const publishToAll = vi.fn().mockImplementation((_, { sink, accepted }) => {
    accepted(reached, []);
    sink.published(0, answer);
  });
  const due = new DueMessages(
    fake({
      jetstream: { sideStreams: { ofDelays: () => stream }, isFull: false },
      topology: { queue: () => ({ id: 1 }), root: "amqp" },
      routing: { publishToAll, toRoute: () => ({}), takes: () => true, delay: async () => copy },
      election: { mayWrite: true, requireLease: vi.fn(), leaseCheck: vi.fn() },
      log: { debug: vi.fn() },
      codec: {},
      discards: { record: vi.fn() },
    }),
  );
  await due.open();
  const sequences = await removed.promise.finally(() => due.close());
  expect(sequences).toEqual(isRemoved ? [7] : []);
  expect(publishToAll).toHaveBeenCalledTimes(publishes);
});
