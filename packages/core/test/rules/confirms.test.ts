// A write is confirmed only when all of it is stored, and synced to disk where that is required.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { natsNow } from "@amqp/jetstream/util";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { withSyncedWrites } from "../../src/nats/persistence.ts";
import { DeadLetterPublisher } from "../../src/queue/owner/dead-letter-publisher.ts";
import { Delays } from "../../src/routing/delays.ts";
import { RoutedCopies } from "../../src/routing/routed-copies.ts";
import { CommittedReads, commit } from "../../src/storage/transaction.ts";
import { retryLater } from "../../src/streams/retry.ts";

describe("a publish with two copies", () => {
  it.for([
    [["stored", "stored"], "stored", [0, 1]],
    [["unknown", "stored"], "unknown", [1]],
    [["full", "stored"], "full", [1]],
    [["stored", "refused"], "refused", [0]],
    [["denied", "full"], "denied", []],
  ] as const)("whose answers are %j is %s", ([[first, second], outcome, storedCopies]) => {
    const [published, stored] = [vi.fn(), vi.fn()];
    const sink = new RoutedCopies().track({ published }, 7, 2, stored);
    sink.published(0, first, "first");
    expect(published).not.toHaveBeenCalled();
    sink.published(1, second, "second");
    expect(published.mock.calls).toEqual([[7, outcome, outcome === "denied" ? "first" : undefined]]);
    expect(stored.mock.calls.flat()).toEqual(storedCopies);
  });
});

it("a flush also waits for the copies before an earlier flush", async () => {
  const copies = new RoutedCopies();
  const flushed = vi.fn();
  const [older, newer] = [1, 2].map((tag) => {
    const sink = copies.track({ published: vi.fn() }, tag, 1);
    void copies.flushed().then(flushed);
    return sink;
  });
  void copies.flushed().then(flushed);
  newer?.published(0, "stored");
  await nextTurn();
  expect(flushed).not.toHaveBeenCalled();
  older?.published(0, "stored");
  await nextTurn();
  expect(flushed).toHaveBeenCalledTimes(3);
});

describe("a transaction with two settlements", () => {
  it.for([
    ["both are completed", {}, "complete", "stored", "stored", [1, 2], [1, 2]],
    ["one is requeued", {}, "requeue", "stored", "stored", [1], [1, 2]],
    ["one stays in a stream queue", { isRetained: true }, "complete", "stored", "stored", [1], [1, 2]],
    ["one has returned to its queue", { isPending: false }, "complete", "stored", "lost", [], []],
    ["another transaction has completed one", {}, "complete", "late", "lost", [1, 2], [2]],
  ] as const)("when %s", async ([, ofSecond, outcome, answer, expected, recorded, settled]) => {
    const [publishAll, settle] = [vi.fn().mockResolvedValue(answer), vi.fn()];
    const jetstream = { publishAll, subjectsOn: async () => ["amqp.$txn.q.2"] };
    const parts = { jetstream, topology: { root: "amqp", queue: vi.fn() }, holdsLease: () => true };
    const delivery = (sequence: number) => ({
      queue: "q",
      sequence,
      isPending: true,
      settle: () => settle(sequence),
      isRetained: undefined,
      redelivered: false,
    });
    const settlements = [
      { delivery: delivery(1), outcome: "complete", properties: undefined },
      { delivery: { ...delivery(2), ...ofSecond }, outcome, properties: undefined },
    ] as const;
    expect(await commit(fake(parts), [], fake(settlements))).toBe(expected);
    expect(publishAll.mock.calls.flat(2)).toMatchObject(
      recorded.map((sequence) => ({ subject: `amqp.$txn.q.${sequence}`, first: true })),
    );
    expect(settle.mock.calls.flat()).toEqual(settled);
  });
});

it("a failed search for commit records does not prove that there are none", async () => {
  const subjectsOn = vi.fn().mockRejectedValueOnce(new Error("away")).mockResolvedValue(["amqp.$txn.q.2"]);
  expect(await new CommittedReads(fake({ subjectsOn })).read("amqp", "q")).toEqual(new Set([2]));
});

it.for(["create", "update", "remove"] as const)("a failed sync fails the %s of a durable record", async (verb) => {
  const write = async () => 1;
  const plain = {
    create: write,
    update: write,
    remove: write,
    within: () => plain,
    expire: undefined,
    sweep: undefined,
  };
  const bucket = withSyncedWrites(fake(plain), () => Promise.reject(new Error("disk"))).within("tenant.");
  const record = (fields: object) => Buffer.from(JSON.stringify(fields));
  const change = (key: string) =>
    ({
      create: () => bucket.create(key, record({ durable: true })),
      update: () => bucket.update(key, record({ durable: true }), 1),
      remove: () => bucket.remove(key, 1),
    })[verb]();
  await bucket.create("q.transient", record({ durable: false }));
  await change("b.transient.x");
  for (const key of ["q.durable", "b.durable.x", "x.transient", "u.ada"])
    await expect(change(key)).rejects.toThrow("disk");
});

describe.for(["stored", "unknown", "full", "refused", "denied"] as const)(
  "after the answer %s, only a stored copy replaces",
  (answer) => {
    const topology = {
      root: "amqp",
      sync: vi.fn(),
      queue: () => ({ name: "q", level: undefined, policy: undefined, type: "classic" as const, id: 0 }),
    };
    const MESSAGE = { exchange: "", routingKey: "q", hiddenKeys: undefined, formerFailures: undefined };

    it("a dead letter's original", async () => {
      const publishToAll = vi.fn().mockImplementation((_, { sink }) => sink.published(0, answer));
      const codec = {
        toDeadLetter: () => ({
          deaths: [],
          copies: [],
          isShortened: undefined,
          properties: Buffer.of(0, 0),
          format: "amqp-0-9-1" as const,
          body: Buffer.of(),
        }),
      };
      const letters = new DeadLetterPublisher(
        fake(topology),
        fake({ toRoute: () => ({}), publishToAll, queuesFor: () => [] }),
        fake(codec),
        fake({}),
        fake({ record: vi.fn() }),
      );
      const isHeld = () => publishToAll.mock.calls.length === 0;
      const source = { isHeld, isHandedOver: () => false, refused() {} };
      expect(await letters.send("q", { exchange: "" }, fake(MESSAGE), "rejected", source)).toBe(answer === "stored");
      expect(publishToAll).toHaveBeenCalledOnce();
    });

    it("a delayed retry's original", async () => {
      vi.useFakeTimers({ toFake: ["performance"] });
      const dueAt = natsNow() + 1_000;
      onTestFinished(() => void vi.useRealTimers());
      const delay = async () => {
        vi.advanceTimersByTime(2_000);
        return answer;
      };
      const delivery = {
        properties: Buffer.of(0, 0),
        queue: "q",
        deliveryCount: 0,
        isRetained: undefined,
        isDeadLetter: undefined,
        body: Buffer.of(),
        format: "amqp-0-9-1" as const,
        ...MESSAGE,
        isPending: true,
        settle: vi.fn(),
      };
      await retryLater(fake(topology), fake({ delay }), fake(delivery), { outcome: "requeue", dueAt });
      expect(delivery.settle.mock.lastCall?.[0]).toBe(answer === "stored" ? "complete" : "requeue");
    });
  },
);

it("a delayed message is refused if its stream cannot be created", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const delays = new Delays(vi.fn(), () => Promise.reject(new Error("no room")), fake({ error: vi.fn() }));
  await delays.ready();
  const delayed = { address: { dueAt: 1 }, content: { properties: Buffer.of(), body: [], format: undefined } };
  expect(
    await new Promise((resolve) => delays.store(fake(delayed), { published: (_, outcome) => resolve(outcome) }, 1)),
  ).toBe("refused");
});
