// The parts of the reader that have no I/O.

import { randomOf } from "@amqp/harness/random.ts";
import { expect, it } from "vitest";
import type { Range } from "../src/ports/records/checkpoint.ts";
import { RecentMessages, toPulled } from "../src/reader/recent.ts";
import { Sequences } from "../src/reader/sequences.ts";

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
