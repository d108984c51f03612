import { expect, it } from "vitest";
import { UsualDuration } from "../src/usual-duration.ts";

it.for([
  ["plausible rounds count in full", [10, 100], [10, 100]],
  ["a single slow round counts as a plausible one", [9_000, 10, 9_000], [100, 10, 100]],
  ["the second slow round in a row counts in full", [9_000, 8_000], [100, 8_000]],
] as const)("%s", ([, roundsMs, countedMs]) => {
  const duration = new UsualDuration(100);
  expect(roundsMs.map((roundMs) => duration.after(roundMs))).toEqual(countedMs);
});
