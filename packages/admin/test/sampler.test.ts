// The pace of the charts' samples.

import { pino } from "pino";
import { expect, it, onTestFinished, vi } from "vitest";
import { Sampler } from "../src/http/management/reports/sampler.ts";

it("keeps its pace after one slow round, and slows down after two", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  let [now, rounds] = [0, 0];
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now);
  const inspectors = (): [] => {
    now += 2_000;
    rounds++;
    return [];
  };
  const sampler = new Sampler({ inspectors, isAway: false }, "none", pino({ level: "error" }));
  onTestFinished(() => {
    sampler.close();
    clock.mockRestore();
    vi.useRealTimers();
  });
  await vi.advanceTimersByTimeAsync(6_000);
  expect(rounds).toBe(2);
  await vi.advanceTimersByTimeAsync(190_000);
  expect(rounds).toBe(2);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(rounds).toBe(3);
});
