import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type Checkpoint, isSettled, merged, NO_CHECKPOINT, settledUpTo } from "../../src/ports/records/checkpoint.ts";
import { CheckpointPace } from "../../src/queue/checkpoint-pace.ts";
import { SYSTEM_CLOCK } from "../../src/queue/clock.ts";
import { Progress } from "../../src/queue/state/progress.ts";
import { decodeCheckpoint, encodeCheckpoint, isCheckpointSubject } from "../../src/storage/checkpoints.ts";

/** The fate of each sequence of a stream, from 1 on. */
const streams = fc.array(fc.constantFrom("settled", "unsettled", "failed", "foreign"), { maxLength: 200, size: "max" });
type Stream = readonly string[];

function checkpointOf(stream: Stream, progress = new Progress({ epoch: "key" }, true)): Checkpoint {
  const own = stream.flatMap((fate, index) => (fate === "foreign" ? [] : [{ fate, sequence: index + 1 }]));
  const unsettled = own
    .map(({ fate, sequence }, at) => ({
      sequence,
      follows: own[at - 1]?.sequence,
      failures: +(fate === "failed"),
      fate,
    }))
    .filter(({ fate }) => fate !== "settled");
  progress.reach([0, stream.length], unsettled.toReversed(), stream.length);
  return progress.checkpoint;
}

/** Of the queue's own messages, those that the checkpoint calls settled. */
const settledIn = (stream: Stream, checkpoint: Checkpoint) =>
  stream.flatMap((fate, index) => (fate !== "foreign" && isSettled(checkpoint, index + 1) ? index + 1 : []));
const withFate = (stream: Stream, wanted: string) =>
  stream.flatMap((fate, index) => (fate === wanted ? index + 1 : []));
const stored = (body: Uint8Array, more = {}) => ({ body, sequence: 1_000, time: 5_000, ...more });
const check = <T>(property: fc.Property<T>) => fc.assert(property, { seed: 76, numRuns: 300 });

describe("a checkpoint", () => {
  it("names exactly the settled messages and the failures, also after it was stored", () =>
    check(
      fc.property(streams, (stream) => {
        const checkpoint = checkpointOf(stream);
        expect(settledIn(stream, checkpoint)).toEqual(withFate(stream, "settled"));
        expect([...checkpoint.failures.keys()]).toEqual(withFate(stream, "failed"));
        expect(decodeCheckpoint(stored(encodeCheckpoint(checkpoint, "key", 5_000, 1e6)), "key")).toEqual(checkpoint);
      }),
    ));

  it("needs no range for other queues' messages between unsettled ones", () => {
    const stream = ["settled", ...Array(1_000).fill(["unsettled", "foreign"]).flat(), "settled"];
    expect(checkpointOf(stream).settled).toHaveLength(2);
  });

  it("leaves out its highest ranges if it is too large", () =>
    check(
      fc.property(streams, fc.integer({ min: 100, max: 400 }), (stream, maxBytes) => {
        const whole = checkpointOf(stream);
        const body = encodeCheckpoint(whole, "key", 5_000, maxBytes);
        const { settled, seenUpTo } = decodeCheckpoint(stored(body), "key");
        expect(body.length).toBeLessThanOrEqual(maxBytes);
        expect({ settled, seenUpTo }).toEqual({
          settled: whole.settled.slice(0, settled.length),
          seenUpTo: stream.length,
        });
      }),
    ));

  it("merges with another one to the union of both", () =>
    check(
      fc.property(streams, streams, (one, other) => {
        const [first, second] = [checkpointOf(one), checkpointOf(other)];
        const both = merged(first, second);
        for (let sequence = 1; sequence <= 201; sequence++)
          expect(isSettled(both, sequence)).toBe(isSettled(first, sequence) || isSettled(second, sequence));
        expect(settledUpTo(both)).toBeGreaterThanOrEqual(Math.max(settledUpTo(first), settledUpTo(second)));
      }),
    ));

  it("keeps its ranges and failures above a rebuilt consumer that has not caught up", () =>
    check(
      fc.property(streams, fc.nat(200), (stream, position) => {
        const progress = new Progress({ epoch: "key" }, true);
        checkpointOf(stream, progress);
        const later = checkpointOf(stream.slice(0, position), progress);
        expect(settledIn(stream, later)).toEqual(withFate(stream, "settled"));
        expect([...later.failures.keys()].sort((a, b) => a - b)).toEqual(withFate(stream, "failed"));
      }),
    ));

  const body = encodeCheckpoint(checkpointOf(["settled", "settled", "unsettled"]), "key", 5_000, 1e6);
  it.for([
    ["of another epoch or queue", stored(body), "other key"],
    ["that was changed", stored(Buffer.from(`${body}`.replace("[0,2]", "[0,3]"))), "key"],
    ["that is empty", stored(new Uint8Array(0)), "key"],
    ["that lies before its messages, after the stream lost its tail", stored(body, { sequence: 2 }), "key"],
  ] as const)("%s settles nothing, and flags all before it", ([, message, epoch]) => {
    expect(decodeCheckpoint(message, epoch)).toEqual({ ...NO_CHECKPOINT, seenUpTo: message.sequence });
  });

  it("that was stored late flags all before it", () => {
    expect(decodeCheckpoint(stored(body, { time: 9_000 }), "key")).toMatchObject({
      settled: [[0, 2]],
      seenUpTo: 1_000,
    });
  });
});

it.for([
  ["amqp.$pos.q", true],
  ["amqp.@shop.$pos.q", true],
  ["amqp-v.shop.$pos.q", true],
  ["amqp.orders.$pos.q", false],
  ["amqp.@shop.orders.$pos.q", false],
  ["amqp._.$pos.q", false],
] as const)("%s is the subject of a checkpoint: %s", ([subject, expected]) => {
  expect(isCheckpointSubject(subject)).toBe(expected);
});

it.for([
  [10, 100],
  [1_000, 700],
])("each of %i busy queues writes a checkpoint every %i ms", ([count = 0, mostMs]) => {
  const rounds: (() => void)[] = [];
  let now = 0;
  const after = (delayMs: number, task: () => void) => {
    rounds.push(() => {
      now += delayMs;
      task();
    });
    return () => undefined;
  };
  const pace = new CheckpointPace({ ...SYSTEM_CLOCK, after });
  const gaps: number[] = [];
  const written: (() => number)[] = [];
  for (let queue = 0; queue < count; queue++) {
    let last = 0;
    const write = () => {
      gaps.push(now - last);
      last = now;
      written.push(write);
      return 1;
    };
    pace.add(write);
  }
  while (now < 5_000) {
    rounds.shift()?.();
    for (const write of written.splice(0)) pace.add(write);
  }
  expect(Math.max(...gaps)).toBe(mostMs);
});
