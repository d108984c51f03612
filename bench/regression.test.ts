import { expect, it } from "vitest";
import { findRegressions } from "./regression.ts";

it.for([
  ["a rate within the noise", [95, 100, 115], 1, false, []],
  ["a higher rate", [200, 100, 100], 1, false, []],
  ["a lower rate", [50, 100, 100], 1, false, ["100 % more time (noise: 0 %)"]],
  ["a longer wait", [21, 10, 11], 1, true, ["100 % more time (noise: 10 %)"]],
  ["a shorter wait", [5, 10, 11], 1, true, []],
  ["more CPU time at the same rate", [100, 100, 100], 1.5, false, ["50 % more CPU time (noise: 0 %)"]],
] as const)("judges %s", ([, [own, baseline, control], cpuSeconds, isWait, expected]) => {
  const comparison = {
    own: { value: own, cpuSeconds },
    baseline: { value: baseline, cpuSeconds: 1 },
    control: { value: control, cpuSeconds: 1 },
    isWait,
  };
  expect(findRegressions(comparison)).toEqual(expected);
});
