import { expect, it } from "vitest";
import { type Receiver, Stalls } from "../../src/util/stalls.ts";

type Changeable = { -readonly [Key in keyof Receiver]: Receiver[Key] };

const stuck = (queue: string): Changeable => ({
  labels: { queue },
  hasCredit: true,
  progress: 0,
  findReady: async () => 7,
});

/** The seconds at which the receiver is reported. `change` is applied at 20 s. */
async function reported(change: Partial<Receiver>, later: Partial<Receiver> = {}): Promise<number[]> {
  const [stalls, receiver] = [new Stalls(), stuck("q")];
  const times: number[] = [];
  for (let seconds = 0; seconds <= 60; seconds += 5) {
    Object.assign(receiver, seconds === 20 ? change : seconds === 25 ? later : {});
    if ((await stalls.find([receiver], seconds * 1_000)).length > 0) times.push(seconds);
  }
  return times;
}

it.each([
  ["nothing", {}, {}, 35],
  ["a queue that cannot be read", { findReady: () => Promise.reject(new Error("no leader")) }, {}, 35],
  ["a delivery", { progress: 1 }, {}, 55],
  ["a delivery elsewhere", { findReady: async () => 8 }, {}, 50],
  ["a moment without credit", { hasCredit: false }, { hasCredit: true }, 60],
  ["an empty queue", { findReady: async () => undefined }, {}, undefined],
])("reports 30 s without progress, after %s", async (_, change, later, first) => {
  expect((await reported(change, later))[0]).toBe(first);
});

it("finds one stalled queue among many idle ones, with a bounded number of checks", async () => {
  let checks = 0;
  const idle = Array.from({ length: 950 }, (_, n) => ({ ...stuck(`${n}`), findReady: async () => void checks++ }));
  const [stalls, receivers] = [new Stalls(), [...idle, stuck("last")]];
  let found: unknown;
  for (let round = 0; round < 20; round++) found = await stalls.find(receivers, round * 5_000);
  expect(found).toEqual([{ queue: "last" }]);
  expect(checks).toBeLessThanOrEqual(20 * 100);
});

it("bounds its checks when all queues stall", async () => {
  let checks = 0;
  const findReady = async () => Math.sign(++checks);
  const [stalls, receivers] = [new Stalls(), Array.from({ length: 950 }, (_, n) => ({ ...stuck(`${n}`), findReady }))];
  let found: unknown;
  for (let round = 0; round < 30; round++) found = await stalls.find(receivers, round * 5_000);
  expect(found).toHaveLength(950);
  expect(checks).toBeLessThanOrEqual(30 * 200);
});
