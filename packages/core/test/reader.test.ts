// The parts of the reader that have no I/O.

import { fake, real } from "@amqp/harness/fake.ts";
import { randomOf } from "@amqp/harness/random.ts";
import type { Binding, Queue, Topology } from "@amqp/topology";
import { expect, it } from "vitest";
import { NO_CHECKPOINT, type Range } from "../src/ports/records/checkpoint.ts";
import { Feed } from "../src/reader/feed.ts";
import { RecentMessages, toPulled } from "../src/reader/recent.ts";
import { Sequences } from "../src/reader/sequences.ts";
import { Standby } from "../src/reader/standby.ts";

it.for([1, 2, 3, 4, 5])("runs of sequences behave as a plain list, with seed %i", (seed) => {
  const random = randomOf(seed, "sequences");
  const runs = new Sequences();
  let [list, last] = [[] as number[], 0];
  for (let step = 0; step < 500; step++) {
    if (random.chance(0.7)) {
      last += random.pick([1, 1, 1, 2, 9]);
      runs.push(last);
      list.push(last);
    } else if (random.chance(0.6) && list.shift() !== undefined) runs.shift();
    else {
      const ranges: Range[] = [];
      for (let above = random.integer(0, last); ranges.length < 3; above += random.integer(6, 12))
        ranges.push([above, above + random.integer(0, 6)]);
      runs.remove(ranges);
      list = list.filter((each) => !ranges.some(([above, until]) => each > above && each <= until));
    }
    const at = random.integer(0, last);
    expect([runs.length, runs.head(1_000).join(), runs.next(at), runs.countUpTo(at)]).toEqual([
      list.length,
      list.join(),
      list.find((each) => each > at),
      list.filter((each) => each <= at).length,
    ]);
  }
});

const messageAt = (sequence: number, bytes: number) =>
  toPulled({
    sequence,
    time: 0,
    subject: "s",
    properties: new Uint8Array(2),
    format: "amqp-0-9-1",
    routed: undefined,
    body: Buffer.alloc(bytes, "x"),
  });

it("a large body is kept until the last queue has taken it", () => {
  const recent = new RecentMessages(0);
  recent.add(messageAt(1, 100_000));
  for (const _ of "ab") recent.expect(1);
  for (const _ of "ab") {
    const { body } = recent.take(1) ?? expect.unreachable();
    expect(body.length).toBe(100_000);
  }
  recent.expect(1);
  expect(recent.take(1)).toBeUndefined();
});

it.for([
  [1, 20_000],
  [1024 * 1024, 50],
] as const)("recent messages of %i bytes are bounded, and complete above their start", ([bytes, count]) => {
  const recent = new RecentMessages(0);
  for (let number = 1; number <= count; number++) recent.add(messageAt(number * 2, bytes));
  const { above } = recent;
  expect(above).toBeGreaterThan(0);
  expect(recent.since(above)).toHaveLength(count - above / 2);
  expect([0, 1, 2].map((offset) => recent.peek(above + offset)?.sequence)).toEqual([undefined, undefined, above + 2]);
  recent.dropUpTo(count * 2);
});

it.for<[change: string, listed: number[]]>([
  ["nothing", [4]],
  ["the queue's record", []],
  ["its bindings", []],
])("after a change of %s, a standby hands over the unsettled messages %j", ([change, listed]) => {
  let queue = real({ name: "q", from: 0, reader: "key", epoch: "key" } as Queue);
  let bindings: Binding[] = [];
  const topology: Topology = fake({
    queues: () => [queue],
    queue: () => queue,
    bindingsOf: () => bindings,
    filters: () => ["s"],
    holds: () => true,
  });
  const standby = new Standby(topology, new Set(), 1, 4);
  // The message 3 is offered out of turn at first, and 5 lies beyond the end.
  for (const [sequence, above] of [
    [3, 2],
    [2, 1],
    [3, 2],
    [4, 3],
    [5, 4],
  ] as const)
    standby.offer(messageAt(sequence, 1), above);
  if (change === "the queue's record") queue = real({ ...queue });
  if (change === "its bindings") bindings = [];
  const checkpoint = () => ({ ...NO_CHECKPOINT, settled: [[2, 3] as const] });
  const feed = new Feed(fake({ name: "q", topology, checkpoint, grew: () => undefined }), 2);
  standby.handOver(feed);
  expect([feed.sequences.head(9), feed.position]).toEqual([listed, listed.at(-1) ?? 2]);
});
