// The bytes of a queue's newest messages, from a bounded summary of all that were routed to it.
import { expect, it } from "vitest";
import { SizeRuns } from "../../src/monitoring/size-runs.ts";

const scattered = (index: number): number => (Math.imul(index, 2_654_435_761) >>> 8) % 2_000;

it.each<[string, (index: number) => number]>([
  ["one size", () => 100],
  ["scattered sizes", scattered],
  ["large messages before small ones", (index) => (index < 5_000 ? 200_000 : scattered(index))],
  ["small messages before large ones", (index) => (index > 19_900 ? 200_000 : scattered(index))],
  ["one huge message among small ones", (index) => (index === 10_000 ? 100_000_000 : scattered(index))],
  ["growing sizes", (index) => index],
])("is exact for a whole queue, and within a fifth for a partly consumed one: %s", (_, sizeAt) => {
  const [runs, sizes] = [new SizeRuns(), Array.from({ length: 20_000 }, (_, index) => sizeAt(index))];
  for (const [index, bytes] of sizes.entries()) runs.add({ sequence: index + 1, subject: "s", bytes });
  const ratio = (count: number): number =>
    Number(runs.newest(count)?.bytes) / sizes.slice(-count).reduce((sum, each) => sum + each);
  expect(ratio(20_000)).toBe(1);
  for (const count of [1, 50, 1_000, 9_999, 10_000, 15_000]) expect(Math.abs(ratio(count) - 1)).toBeLessThan(0.2);
});

it("counts a message once for two bindings, and takes unscanned messages for the average", () => {
  const runs = new SizeRuns();
  expect(runs.newest(1)).toBeUndefined();
  for (const [sequence, bytes] of [
    [1, 10],
    [2, 90],
    [2, 90],
  ] as const)
    runs.add({ sequence, subject: "s", bytes });
  expect([runs.newest(2)?.bytes, runs.newest(10)?.bytes]).toEqual([100, 500]);
  expect([runs.newest(3)?.isGuess, runs.newest(10)?.isGuess]).toEqual([false, true]);
});
