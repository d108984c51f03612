// Which consumer gets which message, and what a queue makes of the reports of gateways and of earlier owners.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Progress } from "../../src/queue/state/progress.ts";
import { ReadyList } from "../../src/queue/state/ready-list.ts";
import { DEAD_LETTER, settlement, specOf, TestQueue } from "./queue.ts";

const MIB = 2 ** 20;
const report = (sequence: number, failures = 0) => ({ level: "level-0", sequence, failures, consumer: 0 });

describe("turns", () => {
  it.for([
    ["equal consumers alternate", [9, 0], [9, 0], "1:1 2:2 1:3 2:4"],
    ["a consumer without credit is passed over", [1, 0], [9, 0], "1:1 2:2 2:3 2:4"],
    ["no consumer gets more than its credit", [1, 0], [2, 0], "1:1 2:2 2:3"],
    ["a higher priority is served until its credit ends", [9, 0], [3, 1], "2:1 2:2 2:3 1:4"],
    ["a negative priority comes last", [9, -1], [1, 0], "2:1 1:2 1:3 1:4"],
  ] as const)("%s", ([, first, second, expected]) => {
    const queue = new TestQueue();
    for (const [index, [credit, priority]] of [first, second].entries()) queue.consume(index + 1, credit, { priority });
    expect(queue.publish(4).delivered.join(" ")).toBe(expected);
  });

  it("keeps the order of turns when consumers come and go", () => {
    const queue = new TestQueue().consume(1, 9).consume(2, 9).consume(3, 9).publish(2);
    expect(queue.cancel(1).consume(4, 9).publish(4).delivered.join(" ")).toBe("1:1 2:2 3:3 2:4 4:5 3:6");
  });

  it("waits for a higher priority whose gateway is congested", () => {
    const queue = new TestQueue().consume(1, 9);
    queue.consume(2, 9, { priority: 1 }, queue.remote).remote.congestionChanged({ isCongested: true });
    expect(queue.publish(1).delivered).toEqual([]);
    queue.remote.congestionChanged({ isCongested: false });
    expect(queue.pass(0).delivered).toEqual(["2:1"]);
  });

  it("delivers higher priorities first, and waits for one that may have more messages", () => {
    const queue = new TestQueue().publish([{}, { priority: 1 }, { priority: 5 }, { priority: 1 }]);
    queue.level(1).announced(1, { isWatching: true });
    expect(queue.consume(1, 9).delivered.join(" ")).toBe("1:3 1:2 1:4");
    expect(queue.state.awaited).toBe(queue.level(1));
    queue.level(1).announced(0, { isWatching: true });
    expect([queue.pass(0).delivered.at(-1), queue.state.awaited]).toEqual(["1:1", undefined]);
  });

  it("holds later messages back behind one whose binding is not known yet", () => {
    const queue = new TestQueue()
      .publish([{ isUndecided: true }, {}])
      .consume(1, 9)
      .get();
    expect(queue.delivered).toEqual([]);
    queue.state.decided(queue.entry(1), { isInside: false });
    expect(queue.pass(0)).toMatchObject({ delivered: ["1:2"], settled: ["ack 1"] });
  });

  it("leaves the messages that gets have reserved", () => {
    const queue = new TestQueue().publish(3);
    queue.level().reserve(1);
    expect(queue.consume(1, 9).ready).toEqual([3]);
  });
});

describe("a single active consumer", () => {
  it("passes the role on in the order of subscribing, whatever the priorities", () => {
    const queue = new TestQueue({}, { isSingleActive: true }).consume(1, 1).consume(3, 9, { priority: 5 });
    queue.consume(2, 9).publish(2);
    expect(queue.delivered).toEqual(["1:1"]);
    expect(queue.cancel(1)).toMatchObject({
      delivered: ["1:1", "2:2"],
      activations: ["1 on", "3 off", "2 off", "2 on"],
    });
  });

  it("of a quorum queue yields to a higher priority once it has settled its messages", () => {
    const queue = new TestQueue({}, { isSingleActive: true, isRanked: true }).consume(2, 9).consume(1, 9).publish(1);
    expect(queue.consume(3, 9, { priority: 1 }).publish(1).delivered).toEqual(["2:1"]);
    expect(queue.ack(1)).toMatchObject({ delivered: ["2:1", "3:2"], activations: ["2 on", "1 off", "2 off", "3 on"] });
  });

  it("is told nothing when a waiting consumer leaves", () => {
    const queue = new TestQueue({}, { isSingleActive: true }).consume(1, 9).consume(2, 9);
    expect(queue.cancel(2).activations).toEqual(["1 on", "2 off"]);
  });

  it("keeps its role under a new owner", () => {
    const queue = new TestQueue({}, { isSingleActive: true });
    queue.join({ consumers: [specOf(1), specOf(2, { wasActive: true })] });
    for (const id of [1, 2]) queue.credit(id, 9, {}, queue.remote);
    expect(queue.publish(2)).toMatchObject({ delivered: ["2:1", "2:2"], activations: ["2 on", "1 off"] });
  });

  it("is also how an exclusive consumer waits for its predecessor", () => {
    const queue = new TestQueue().consume(1, 9, { isExclusive: true }).consume(2, 9).consume(3, 9).publish(2);
    expect(queue.cancel(1).publish(2).delivered.join(" ")).toBe("1:1 1:2 2:3 3:4");
  });
});

describe("selectors and groups", () => {
  it("passes messages that no selector takes, and keeps them in order", () => {
    const queue = new TestQueue().consume(1, 9, { selector: "a" });
    expect(queue.publish([{}, { subject: "a" }, {}, { subject: "a" }]).delivered).toEqual(["1:2", "1:4"]);
    expect(queue.consume(2, 9).delivered.slice(2)).toEqual(["2:1", "2:3"]);
  });

  it.for([
    [999, 1, true],
    [1_000, 1, false],
    [15, MIB, true],
    [16, MIB, false],
  ] as const)("looks past %i messages of %i bytes: %s", ([count, bytes, isFound]) => {
    const fill = () => new TestQueue().arrive([...Array(count).fill({ bytes }), { subject: "a" }]);
    expect(fill().consume(1, 1, { selector: "a" }).delivered).toHaveLength(Number(isFound));
    const queue = fill().consume(1, 0, { selector: "a" });
    const taken = queue.state.take(queue.level(), queue.local, queue.local.consumers.get(1), {
      count: 1,
      request: 1,
      now: queue.now,
    });
    expect(taken).toEqual({ taken: Number(isFound), blocker: undefined, isSpent: !isFound });
  });

  it("keeps a group with its consumer until that has left and its messages are settled", () => {
    const queue = new TestQueue().consume(1, 9, { keepsGroups: true }).consume(2, 9, { keepsGroups: true });
    queue.publish([{ group: "g" }, { group: "g" }, { group: "h" }]).ack(1);
    expect(
      queue
        .cancel(1)
        .publish([{ group: "g" }, {}])
        .delivered.join(" "),
    ).toBe("1:1 1:2 2:3 2:5");
    expect(queue.ack(2).delivered.at(-1)).toBe("2:4");
  });

  it("forgets the oldest of more than 10,000 groups, unless it has an unsettled message", () => {
    const queue = new TestQueue().consume(1, 20_000, { keepsGroups: true });
    queue.publish([{ group: "held" }, { group: "settled" }]).ack(2);
    queue.publish(Array.from({ length: 10_000 }, (_, n) => ({ group: `${n}` })));
    queue.consume(2, 9, { keepsGroups: true, priority: 1 }).publish([{ group: "held" }, { group: "settled" }]);
    expect(queue.delivered.slice(-2)).toEqual(["1:10003", "2:10004"]);
  });

  it("binds no group to a consumer that does not keep groups", () => {
    const queue = new TestQueue().consume(1, 9).consume(2, 9, { keepsGroups: true });
    expect(queue.publish(Array(3).fill({ group: "g" })).delivered.join(" ")).toBe("1:1 2:2 2:3");
  });
});

describe("gateways", () => {
  function withRemoteConsumer(): TestQueue {
    const queue = new TestQueue(DEAD_LETTER);
    return queue.consume(1, 3, {}, queue.remote).publish(3);
  }

  it("takes back what a cancelled consumer had not received, as unseen", () => {
    const queue = withRemoteConsumer();
    expect(queue.cancel(1, queue.remote, 1).ready).toEqual([2, 3]);
    expect(queue.entry(2)).toMatchObject({ isSeen: false, failures: 0 });
  });

  it("sends again what a gateway could not take", () => {
    const queue = withRemoteConsumer();
    expect(queue.credit(1, 0, { received: 1 }, queue.remote).ready).toEqual([]);
    expect(queue.credit(1, 1, { received: 1, generation: 1 }, queue.remote)).toMatchObject({
      delivered: ["1:1", "1:2", "1:3", "1:2"],
      ready: [3],
    });
  });

  it("counts the deliveries of a dead gateway as failed, and ends its consumers", () => {
    const queue = withRemoteConsumer().publish(1).get();
    Array.from(queue.state.sessions.evict(queue.remote));
    expect([queue.ready, queue.state.consumers.size, queue.remote.held]).toEqual([[1, 2, 3], 0, 0]);
    expect(queue.entry(1)).toMatchObject({ isSeen: true, failures: 1 });
  });

  it("replaces what it knew of a gateway by its report", () => {
    const queue = withRemoteConsumer();
    queue.publish(2).get(2, queue.remote);
    const settled = [settlement(3, "discard")];
    queue.join({ held: [report(1, 2)], acknowledged: [2], settled, highest: [["level-0", 4]] });
    expect(queue).toMatchObject({ ready: [4, 5], settled: ["ack 2"], dead: ["rejected 3"] });
    expect([1, 4, 5].map((sequence) => queue.entry(sequence))).toMatchObject([
      { holder: queue.remote, failures: 2 },
      { isSeen: true },
      { isSeen: false },
    ]);
    expect(queue.state.consumers.size).toBe(0);
  });

  it("ignores the report of a message that was settled or went to another gateway", () => {
    const queue = new TestQueue().publish(2).get(2).ack(1);
    queue.join({ held: [report(1), report(2)], acknowledged: [2], settled: [settlement(2, "discard")] });
    expect([queue.settled, queue.remote.held, queue.entry(2).holder]).toEqual([["ack 1"], 0, queue.local]);
  });
});

describe("takeovers", () => {
  const recovered = { delivered: 9, pending: 0, undeliverable: 0, committed: undefined };
  function unsynced(policy = {}): TestQueue {
    const queue = new TestQueue({ ...DEAD_LETTER, ...policy });
    queue.state.takeoverNeeded(queue.level());
    queue.level().inherited(0, { knowsCounts: false });
    return queue;
  }

  it("applies reports to the messages that arrive after them", () => {
    const settled = [settlement(3, "requeue", 1), settlement(4, "discard")];
    const queue = unsynced().join({ held: [report(1)], acknowledged: [2], settled });
    expect(queue.dead).toEqual([]);
    expect(queue.arrive(5)).toMatchObject({ ready: [3, 5], settled: ["ack 2"], dead: ["rejected 4"] });
    expect([queue.entry(3).failures, queue.state.size]).toEqual([2, { messages: 2, bytes: 2 }]);
  });

  it("restores the group and the changed properties of a held message from its report", () => {
    const held = [{ ...report(1), consumer: 1, group: "g", properties: "AQ==" }];
    const queue = unsynced().join({ consumers: [specOf(1, { keepsGroups: true })], held });
    queue.arrive([{ group: "g" }, { group: "g" }, {}]);
    expect(queue.consume(2, 9, { keepsGroups: true }).delivered).toEqual(["2:3"]);
    expect([...(queue.entry(1).properties ?? [])]).toEqual([1]);
  });

  it.for([
    [1_000, [1]],
    [999, []],
  ] as const)("takes the changed properties of a mark with the time %i: %j", ([time, properties]) => {
    const queue = unsynced();
    queue.state.began([[1, time, 0, "AQ=="]], { bytes: 0 });
    queue.level().flagUpTo(1);
    expect([...(queue.arrive(1).entry(1).properties ?? [])]).toEqual(properties);
  });

  it("flags what a gateway reports as delivered", () => {
    const queue = unsynced()
      .join({ highest: [["level-0", 1]] })
      .arrive(2);
    expect([1, 2].map((sequence) => queue.entry(sequence).isSeen)).toEqual([true, false]);
  });

  it("flags a delivered message that could not be read when it arrives again", () => {
    const queue = new TestQueue().publish(1).get().settle(1, "requeue");
    queue.state.unreadable(queue.entry(1));
    expect([queue.ready, queue.level().isSynced]).toEqual([[], false]);
    expect(queue.arrive([{ sequence: 1 }]).entry(1).isSeen).toBe(true);
  });

  it("does not take back a reported message below the position", () => {
    const queue = new TestQueue();
    queue.state.takeoverCompleted(queue.level(), recovered);
    expect([...queue.join({ held: [report(9), report(10)] }).state.unsettled.entries.keys()]).toEqual([10]);
  });

  it("forgets reported messages that JetStream no longer has, and removes committed ones", () => {
    const queue = unsynced()
      .join({ held: [report(3), report(7)] })
      .arrive(3);
    queue.state.takeoverCompleted(queue.level(), { ...recovered, committed: new Set([1, 3]) });
    expect([...queue.state.unsettled.entries.keys()].sort()).toEqual([2, 3]);
    expect(queue.level().takeDeferred()).toMatchObject([{ entry: { sequence: 1 }, how: "ack" }]);
    expect([queue.settled, queue.level().position, queue.remote.held]).toEqual([[], 9, 1]);
  });

  it.for([
    ["flags nothing above what clients may have seen", {}, 0, [], { isSeen: false, failures: 0 }],
    ["takes JetStream's count for a flagged message", {}, 1, [], { isSeen: true, failures: 2 }],
    ["starts from zero under a delivery limit", { deliveryLimit: 5 }, 1, [], { isSeen: true, failures: 0 }],
    ["prefers the previous owner's count", {}, 1, [[1, 1_000, 7]], { isSeen: true, failures: 7 }],
    ["ignores the count of an older message", {}, 1, [[1, 999, 7]], { isSeen: true, failures: 2 }],
  ] as const)("%s", ([, policy, seenUpTo, marks, entry]) => {
    const queue = unsynced(policy);
    queue.state.began(marks, { bytes: 0 });
    queue.level().flagUpTo(seenUpTo);
    expect(queue.arrive([{ attempts: 3 }]).entry(1)).toMatchObject(entry);
  });

  it.for(["requeue", "release", "discard"] as const)(
    "ignores a reported %s that a checkpoint has settled",
    (outcome) => {
      const queue = new TestQueue(DEAD_LETTER);
      const progress = new Progress({ epoch: "epoch" }, true);
      progress.learn({ settled: [[0, 1]] });
      const level = queue.level(1, progress);
      queue.state.takeoverNeeded(level);
      queue.join({ settled: [{ ...settlement(1, outcome), level: level.name }] });
      expect(queue.state.unsettled.entries.size).toBe(1);
      queue.arrive([{ priority: 1 }]);
      expect([queue.state.unsettled.entries.size, queue.dead]).toEqual([0, []]);
    },
  );

  it("discards the settled messages that the rebuilt consumer replays", () => {
    const first = new TestQueue();
    const progress = new Progress({ epoch: "epoch" }, true);
    first.level(1, progress);
    first
      .publish(Array(3).fill({ priority: 1 }))
      .consume(1, 2)
      .ack(2)
      .state.ended();
    expect(progress.checkpoint).toMatchObject({ settled: [[1, 2]], seenUpTo: 2 });
    const next = new TestQueue();
    next.level(1, progress);
    expect(next.publish(Array(4).fill({ priority: 1 }))).toMatchObject({ ready: [1, 3, 4], settled: ["ack 2"] });
  });

  it("checkpoints all settlements beside a message that JetStream does not deliver", () => {
    const queue = new TestQueue();
    const progress = new Progress({ epoch: "epoch" }, true);
    const level = queue.level(1, progress);
    queue.state.takeoverNeeded(level);
    queue.arrive([2, 3].map((sequence) => ({ priority: 1, sequence })));
    queue.state.takeoverCompleted(level, { delivered: 4, pending: 0, undeliverable: 2, committed: undefined });
    queue.publish([6, 8, 10].map((sequence) => ({ priority: 1, sequence }))).consume(1, 9);
    queue.ack(2).ack(6).state.checkpoint(level);
    queue.ack(10).state.checkpoint(level);
    expect(JSON.stringify(progress.checkpoint.settled)).toBe("[[1,2],[4,7],[8,10]]");
  });

  it("keeps only the sequences of messages above 32 MiB, and reads them again when they are due", () => {
    const queue = new TestQueue().publish(Array(3).fill({ bytes: 15 * MIB }));
    const { message } = queue.entry(1);
    expect(queue.consume(1, 9).delivered).toEqual(["1:1", "1:2"]);
    expect(queue.state.unloaded(queue.level(), 9)).toEqual([queue.entry(3)]);
    queue.state.loaded(queue.entry(3), message ?? expect.unreachable());
    expect(queue.pass(0).delivered).toHaveLength(3);
  });

  it("counts a message in the budget of all queues while it is ready or another gateway holds it", () => {
    const [queue, cache] = [new TestQueue(), { bytes: 0 }];
    queue.state.began([], cache);
    const mebibytes = (_: unknown) => Math.round(cache.bytes / MIB);
    expect([
      mebibytes(queue.publish(Array(3).fill({ bytes: MIB }))),
      mebibytes(queue.consume(1, 1)),
      mebibytes(queue.settle(1, "requeue")),
      mebibytes(queue.consume(2, 1, {}, queue.remote)),
      mebibytes(queue.ack(1, queue.remote)),
      mebibytes(queue.state.ended()),
    ]).toEqual([3, 2, 3, 3, 2, 0]);
  });

  it("keeps only 1 MiB of a queue once all queues have 256 MiB", () => {
    const queue = new TestQueue();
    queue.state.began([], { bytes: 256 * MIB });
    queue.publish(Array(3).fill({ bytes: 400_000 }));
    expect([queue.state.unloaded(queue.level(), 9), queue.state.unsettled.hasEvicted]).toEqual([
      [queue.entry(3)],
      true,
    ]);
  });
});

describe("pulls", () => {
  it.for([
    ["nothing for an idle queue", {}, 0, 0, 0],
    ["the consumers' credit", {}, 10, 0, 10],
    ["at most 2,000", {}, 5_000, 0, 2_000],
    ["the rest once half of a request has arrived", {}, 10, 5, 5],
    ["nothing before that", {}, 10, 6, 0],
    ["the head of a queue with a time to live", { ttl: 1 }, 0, 0, 1],
    ["the head of a queue with dead letters", DEAD_LETTER, 0, 0, 1],
    ["all of a queue with a small limit", { maxLength: 5 }, 0, 0, 500],
    ["the head of a queue with a large limit", { maxLength: 5_000 }, 0, 0, 1],
    ["nothing for a limit that rejects", { maxLength: 5, overflow: "reject-publish" }, 0, 0, 0],
  ] as const)("requests %s", ([, policy, credit, outstanding, expected]) => {
    expect(new TestQueue(policy).consume(1, credit).pulls(outstanding)).toBe(expected);
  });

  it("requests what gets and purges need", () => {
    const queue = new TestQueue().publish(1);
    queue.level().ask(3);
    expect(queue.pulls()).toBe(2);
    queue.level().ask(-3);
    queue.state.purge(9, queue.now);
    expect(queue.pulls()).toBeGreaterThanOrEqual(500);
    queue.state.skipped(queue.level(), 9);
    expect(queue.pulls()).toBe(0);
  });

  it("gives the credit to higher priorities first, and watches the others", () => {
    const queue = new TestQueue();
    queue.level(2);
    queue.level(1).announced(6, { isWatching: true });
    queue.consume(1, 10);
    expect([2, 1, 0].map((priority) => queue.pulls(0, priority))).toEqual([2, 10, 4]);
  });
});

it("keeps ready messages sorted, whatever is added and removed", async () => {
  const steps = fc.array(fc.tuple(fc.nat(600), fc.integer({ min: 1, max: 400 }), fc.boolean()), { maxLength: 30 });
  const property = fc.property(steps, (runs) => {
    const list = new ReadyList<{ sequence: number; bodyBytes: number }>();
    const model = new Set<number>();
    for (const [first, count, isAdded] of runs) {
      for (let sequence = first * 3; sequence < (first + count) * 3; sequence++) {
        if (isAdded && !model.has(sequence)) list.add({ sequence, bodyBytes: 2 });
        if (isAdded) model.add(sequence);
        else if (model.delete(sequence)) list.remove({ sequence, bodyBytes: 2 });
      }
      expect(list.at(0)?.sequence ?? Number.POSITIVE_INFINITY).toBe(Math.min(...model));
    }
    const listed = Array.from({ length: list.length }, (_, index) => list.at(index)?.sequence);
    expect([listed.join(), list.bytes]).toEqual([[...model].sort((a, b) => a - b).join(), 2 * model.size]);
  });
  await fc.assert(property, { numRuns: 30 });
});

it("reads the head between early arrivals without sorting the list", () => {
  const count = 2_000;
  const list = new ReadyList<{ sequence: number; bodyBytes: number }>();
  let reads = 0;
  // In a takeover, the reported requeues are listed before the earlier messages arrive.
  for (let index = 0; index < count; index++) {
    list.at(0);
    list.add({
      bodyBytes: 0,
      get sequence() {
        reads++;
        return (index + count / 2) % count;
      },
    });
  }
  expect([list.at(0)?.sequence, list.at(count - 1)?.sequence]).toEqual([0, count - 1]);
  expect(reads).toBeLessThan(2 * count * Math.log2(count));
});
