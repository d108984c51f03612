// The rules by which messages leave a queue: length limits, expiry, outcomes, the delivery limit and purges.
import { describe, expect, it } from "vitest";
import { delayOf } from "../../src/queue/client/delayed-retries.ts";
import { DEAD_LETTER, settlement, TestQueue } from "./queue.ts";

const sized = (...sizes: number[]) => sizes.map((bytes) => ({ bytes }));

describe("length limits", () => {
  it.for([
    [{}, [1, 2, 3, 4]],
    [{ maxLength: 4 }, [1, 2, 3, 4]],
    [{ maxLength: 3 }, [2, 3, 4]],
    [{ maxLength: 1 }, [4]],
    [{ maxLength: 0 }, []],
    [{ maxBytes: 10 }, [1, 2, 3, 4]],
    [{ maxBytes: 9 }, [2, 3, 4]],
    [{ maxBytes: 8 }, [3, 4]],
    [{ maxBytes: 7 }, [3, 4]],
    [{ maxBytes: 3 }, []],
    [{ maxLength: 3, maxBytes: 7 }, [3, 4]],
    [{ maxLength: 1, maxBytes: 7 }, [4]],
    [{ maxLength: 2, overflow: "drop-head" }, [3, 4]],
    [{ maxLength: 2, overflow: "reject-publish" }, [1, 2, 3, 4]],
    [{ maxLength: 2, overflow: "reject-publish-dlx" }, [1, 2, 3, 4]],
  ] as const)("%j keeps %j of four messages with 1 to 4 bytes", ([policy, kept]) => {
    const dropped = [1, 2, 3, 4].slice(0, 4 - kept.length);
    expect(new TestQueue(policy).publish(sized(1, 2, 3, 4))).toMatchObject({
      ready: kept,
      settled: dropped.map((sequence) => `ack ${sequence}`),
      dead: [],
    });
    expect(new TestQueue({ ...policy, ...DEAD_LETTER }).publish(sized(1, 2, 3, 4))).toMatchObject({
      ready: kept,
      settled: [],
      dead: dropped.map((sequence) => `maxlen ${sequence}`),
    });
  });

  it("counts no unacknowledged message, and drops a requeued one first", () => {
    const queue = new TestQueue({ maxLength: 2, maxBytes: 2 }).consume(1, 1).publish(3);
    expect(queue).toMatchObject({ delivered: ["1:1"], ready: [2, 3] });
    expect(queue.settle(1, "requeue")).toMatchObject({ ready: [2, 3], settled: ["nak 1", "ack 1"] });
  });

  it("drops nothing while a consumer has credit that its gateway cannot use yet", () => {
    const queue = new TestQueue({ maxLength: 1 }).consume(1, 0).credit(1, 0, { isPaced: true }).publish(3);
    expect(queue).toMatchObject({ delivered: [], ready: [1, 2, 3] });
    expect(queue.credit(1, 0).ready).toEqual([3]);
  });

  it("drops what no selector takes, although consumers have credit", () => {
    expect(new TestQueue({ maxLength: 1 }).consume(1, 9, { selector: "other" }).publish(3).ready).toEqual([3]);
  });

  it("covers all priorities together, and drops the highest first", () => {
    const queue = new TestQueue({ maxLength: 2 }).publish([{}, { priority: 5 }, {}, { priority: 9 }]);
    expect(queue).toMatchObject({ ready: [1, 3], settled: ["ack 4", "ack 2"] });
  });

  it.for([
    [true, [2]],
    [false, [1]],
  ] as const)("waits until it is known whether a binding holds a message (%s)", ([isInside, ready]) => {
    const queue = new TestQueue({ maxLength: 1 }).publish([{}, { isUndecided: true }]);
    expect(queue.ready).toEqual([1, 2]);
    queue.state.decided(queue.entry(2), { isInside });
    expect(queue.pass(0).ready).toEqual(ready);
  });

  it("counts messages that have not arrived, and drops those above the limit when they do", () => {
    const queue = new TestQueue({ maxLength: 2, ...DEAD_LETTER }).publish(1);
    for (const sequence of [2, 3, 4, 5]) queue.state.foundInBacklog(queue.level(), sequence, 10);
    expect(queue.state.size).toEqual({ messages: 5, bytes: 41 });
    expect(queue.pass(0).state.size).toEqual({ messages: 2, bytes: 20 });
    expect(queue.publish(3)).toMatchObject({ dead: ["maxlen 1", "maxlen 2", "maxlen 3"], ready: [4] });
    expect(queue.state.size).toEqual({ messages: 2, bytes: 11 });
  });

  it("dead-letters a dropped message that had not arrived, although the queue has room again", () => {
    const queue = new TestQueue({ maxLength: 1, ...DEAD_LETTER });
    for (const sequence of [1, 2]) queue.state.foundInBacklog(queue.level(), sequence, 1);
    queue.pass(0).state.policyChanged(DEAD_LETTER);
    expect(queue.publish(2)).toMatchObject({ dead: ["maxlen 1"], ready: [2] });
  });

  it("stops dropping when the bytes fit", () => {
    const queue = new TestQueue({ maxBytes: 25 });
    for (const sequence of [1, 2, 3, 4]) queue.state.foundInBacklog(queue.level(), sequence, 10);
    expect(queue.pass(0).state.size).toEqual({ messages: 2, bytes: 20 });
  });

  it.for([
    [{}, false],
    [{ maxLength: 1_000 }, false],
    [{ maxLength: 1_001 }, true],
    [{ maxBytes: 2 ** 20 }, false],
    [{ maxBytes: 2 ** 20 + 1 }, true],
    [{ maxLength: 10, maxBytes: 2 ** 30 }, false],
    [{ maxLength: 1_001, overflow: "reject-publish" }, false],
  ] as const)("%j leaves messages outside of memory: %s", ([policy, expected]) => {
    expect(new TestQueue(policy).state.needsBacklog).toBe(expected);
  });

  it("keeps at most 10,000 messages in memory for a small limit of bytes", () => {
    const queue = new TestQueue({ maxBytes: 2 ** 20 }).publish(9_999);
    expect([queue.state.needsBacklog, queue.publish(1).state.needsBacklog]).toEqual([false, true]);
  });
});

describe("expiry", () => {
  it.for([
    [{ ttl: 100 }, undefined, 100],
    [{}, 100, 100],
    [{ ttl: 100 }, 50, 50],
    [{ ttl: 50 }, 100, 50],
  ] as const)("the queue's %j and the message's %s keep it for %i ms", ([policy, ttl, lifetime]) => {
    const queue = new TestQueue({ ...policy, ...DEAD_LETTER }).publish([ttl === undefined ? {} : { ttl }]);
    expect(queue.state.nextExpiry).toBe(queue.now + lifetime + 1);
    expect(queue.pass(lifetime).ready).toEqual([1]);
    expect(queue.pass(1)).toMatchObject({ ready: [], dead: ["expired 1"] });
  });

  it("keeps a message without a time to live", () => {
    const queue = new TestQueue().publish(1).pass(1e12);
    expect([queue.ready, queue.state.nextExpiry]).toEqual([[1], Number.POSITIVE_INFINITY]);
  });

  it("removes an expired message when it reaches the head", () => {
    const queue = new TestQueue().publish([{}, { ttl: 1 }, {}]).pass(2);
    expect(queue.ready).toEqual([1, 2, 3]);
    expect(queue.get(2)).toMatchObject({ delivered: ["0:1", "0:3"], settled: ["ack 2"] });
  });

  it("expires the head of each priority", () => {
    const queue = new TestQueue().publish([{ ttl: 5 }, { priority: 1, ttl: 9 }, { priority: 2 }]);
    expect(queue.state.nextExpiry).toBe(queue.now + 6);
    expect(queue.pass(6).ready).toEqual([3, 2]);
    expect(queue.publish(1).state.nextExpiry).toBe(queue.now + 4);
  });

  it("does not expire a delivered message, and does not restart its time at a requeue", () => {
    const queue = new TestQueue({ ttl: 10, ...DEAD_LETTER }).publish(1).get().pass(11);
    expect(queue.dead).toEqual([]);
    expect(queue.settle(1, "requeue").dead).toEqual(["expired 1"]);
  });

  it("gives a message with a time to live of 0 only to a consumer that was waiting", () => {
    const queue = () => new TestQueue({ ttl: 0 });
    expect(queue().consume(1, 1).arrive(1).pass(50).delivered).toEqual(["1:1"]);
    expect(queue().consume(1, 0).publish(1)).toMatchObject({ delivered: [], ready: [] });
    const late = queue().arrive(1);
    late.now++;
    expect(late.consume(1, 1)).toMatchObject({ delivered: [], ready: [] });
    expect(queue().consume(1, 1).publish(2)).toMatchObject({ delivered: ["1:1"], ready: [] });
    expect(queue().consume(1, 5).publish(1).settle(1, "requeue")).toMatchObject({ delivered: ["1:1"], ready: [] });
  });

  it("measures the wait of a consumer from its first credit, not from a later one", () => {
    const queue = new TestQueue({ ttl: 0 }).consume(1, 1).arrive(1);
    queue.now++;
    expect(queue.credit(1, 2).delivered).toEqual(["1:1"]);
  });

  it("applies a changed time to live to later messages only", () => {
    const queue = new TestQueue().publish(1).pass(10);
    queue.state.policyChanged({ ttl: 5 }, [{ upTo: 1 }]);
    expect(queue.publish(1).pass(10).get(2)).toMatchObject({ delivered: ["0:1"], ready: [] });
  });

  it("names expiry as the reason for a message that is also over the limit", () => {
    const queue = new TestQueue({ maxLength: 1, ...DEAD_LETTER }).arrive([{}, { ttl: 1 }, {}]).pass(2);
    expect(queue.dead).toEqual(["maxlen 1", "expired 2"]);
  });
});

describe("outcomes", () => {
  it.for([
    ["requeue", { failures: 1, releases: 0, isSeen: true }, ["nak 1"]],
    ["release", { failures: 0, releases: 1, isSeen: true }, ["nak 1"]],
    ["unseen", { failures: 0, releases: 0, isSeen: false }, []],
  ] as const)("%s returns a message to its position with %j", ([outcome, entry, settled]) => {
    const queue = new TestQueue().publish(3).get(2).settle(1, outcome);
    expect(queue).toMatchObject({ ready: [1, 3], settled });
    expect(queue.entry(1)).toMatchObject({ ...entry, isReturned: true });
    const again = queue.get().settle(1, outcome).entry(1);
    expect(again).toMatchObject({ failures: 2 * entry.failures, releases: 2 * entry.releases });
  });

  it("keeps the properties that a consumer changed, up to 8 MiB for a queue", () => {
    const queue = new TestQueue().publish(4).get(4);
    const amend = (sequence: number, outcome: "release" | "discard") => {
      const properties = Buffer.alloc(4 * 2 ** 20).toString("base64");
      queue.state.sessions.settle(queue.local, { ...settlement(sequence, outcome), properties });
    };
    const amended = () => queue.ready.filter((sequence) => queue.entry(sequence).properties !== undefined);
    amend(1, "release");
    amend(2, "discard");
    amend(3, "release");
    expect(amended()).toEqual([1, 3]);
    amend(4, "release");
    expect(amended()).toEqual([3, 4]);
  });

  it("removes an acknowledged message, and ignores a later copy of it", () => {
    const queue = new TestQueue().publish(1).get().ack(1);
    expect(queue.publish([{ sequence: 1, attempts: 2 }])).toMatchObject({ ready: [], settled: ["ack 1", "ack 1"] });
  });

  it("accepts a settlement only from the gateway that holds the message", () => {
    const queue = new TestQueue().publish(2).get();
    queue.ack(1, queue.remote).settle(1, "discard", queue.remote).ack(2);
    expect(queue).toMatchObject({ ready: [2], settled: [] });
  });

  it("removes a rejected message only when its dead letter is stored", () => {
    expect(new TestQueue().publish(1).get().settle(1, "discard")).toMatchObject({ settled: ["term 1"], dead: [] });
    const queue = new TestQueue(DEAD_LETTER).publish(1).get().settle(1, "discard");
    expect(queue).toMatchObject({ ready: [], settled: [], dead: ["rejected 1"] });
    queue.state.deadLettered(queue.entry(1));
    expect([queue.settled, queue.state.unsettled.dying]).toEqual([["term 1"], 0]);
  });

  it.for([
    [0, "requeue", 1],
    [1, "requeue", 2],
    [3, "requeue", 4],
    [undefined, "requeue", 9],
    [0, "release", 9],
    [0, "unseen", 9],
  ] as const)("a delivery limit of %s with the outcome %s allows %i of 9 deliveries", ([limit, outcome, count]) => {
    const queue = new TestQueue({ ...DEAD_LETTER, ...(limit !== undefined && { deliveryLimit: limit }) }).publish(1);
    while (queue.ready.length > 0 && queue.delivered.length < 9) queue.get().settle(1, outcome);
    expect(queue.delivered).toHaveLength(count);
    expect(queue.dead).toEqual(count < 9 ? ["delivery_limit 1"] : []);
  });

  it("names the rejection as the reason, also on the last permitted delivery", () => {
    const queue = new TestQueue({ deliveryLimit: 0, ...DEAD_LETTER }).publish(1).get();
    expect(queue.settle(1, "discard").dead).toEqual(["rejected 1"]);
  });

  it("delivers and drops nothing while 1,000 dead letters wait to be stored", () => {
    const queue = new TestQueue({ maxLength: 0, ...DEAD_LETTER }).publish(1_002).consume(1, 1);
    expect(queue).toMatchObject({ delivered: [], ready: [1_001, 1_002], dead: { length: 1_000 } });
    expect(queue.pulls()).toBe(0);
    queue.state.deadLettered(queue.entry(1));
    expect(queue.pass(0).delivered).toEqual(["1:1001"]);
  });
});

describe("purges", () => {
  it("removes ready messages up to a sequence, also when they arrive later, without dead letters", () => {
    const queue = new TestQueue(DEAD_LETTER).publish([{}, {}, { priority: 1 }]).get();
    queue.state.purge(4, queue.now);
    expect(queue.publish(2)).toMatchObject({ ready: [5], dead: [], settled: ["ack 3", "ack 2", "ack 4"] });
    expect(queue.state.levels.map(({ purged }) => purged)).toEqual([1, 2]);
    expect(queue.settle(1, "requeue").ready).toEqual([1, 5]);
  });

  it("keeps later messages, and counts an expired one that waited behind the head", () => {
    const queue = new TestQueue().publish([{}, { ttl: 1 }, {}]).pass(2);
    for (const sequence of [4, 5]) queue.state.foundInBacklog(queue.level(), sequence, 1);
    queue.state.purge(2, queue.now);
    expect([queue.ready, queue.level().purged, queue.state.size.messages]).toEqual([[3], 2, 3]);
    queue.state.purge(4, queue.now);
    expect(queue.state.size.messages).toBe(1);
  });

  it("ends the dead letters of expired messages, and no others", () => {
    const queue = new TestQueue(DEAD_LETTER).publish([{}, { ttl: 1 }, { ttl: 1 }]).get();
    queue.settle(1, "discard").pass(2).state.purge(2, queue.now);
    expect(queue.settled).toEqual(["term 2"]);
  });

  it("does not wait for the binding of a purged message", () => {
    const queue = new TestQueue().publish([{ isUndecided: true }, { isUndecided: true }]);
    queue.state.purge(1, queue.now);
    expect(queue.ready).toEqual([1, 2]);
    queue.state.endPurge(queue.now);
    expect([queue.ready, queue.entry(2).isUndecided]).toEqual([[2], true]);
  });

  it("removes and counts the messages that arrive behind those that are requeued meanwhile", () => {
    const queue = new TestQueue().publish(2).get().get();
    queue.state.purge(4, queue.now);
    queue.settle(1, "requeue").settle(2, "requeue").publish(3);
    queue.state.endPurge(queue.now);
    expect([queue.ready, queue.level().purged]).toEqual([[1, 2, 5], 2]);
  });
});

it.for([
  [{ retryType: "all", retryMinMs: 10 }, [10, 10, 10], [10, 10, 10]],
  [{ retryType: "all", retryMinMs: 10, retryMaxMs: 25 }, [10, 20, 25], [10, 10, 20]],
  [{ retryType: "failed", retryMinMs: 10 }, [10, 10, 10], []],
  [{ retryType: "returned", retryMinMs: 10 }, [], [10, 10, 10]],
  [{ retryType: "disabled", retryMinMs: 10 }, [], []],
] as const)("%j delays failures by %j and other returns by %j", ([policy, ...expected]) => {
  const delays = (outcome: "requeue" | "release") =>
    [0, 1, 2].flatMap((count) => delayOf(policy, outcome, count) ?? []);
  expect([delays("requeue"), delays("release")]).toEqual(expected);
});

it.for([
  [5, 0, [1, 2, 3, 4, 5]],
  [5, 2, [1, 2, 3, 4, 5, 6, 7]],
  [5, 3, [6, 7, 8]],
  [5, 4, [7, 8, 9]],
  [0, 4, [2, 3, 4]],
] as const)("under a limit of 3, %i possible repeats and %i newer messages leave %j", ([repeats, newer, left]) => {
  for (const limit of [{ maxLength: 3 }, { maxBytes: 3 }]) {
    const queue = new TestQueue(limit);
    queue.level().suspect(repeats);
    expect(queue.publish(repeats + newer).ready).toEqual(left);
  }
});
