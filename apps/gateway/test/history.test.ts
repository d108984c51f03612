import fc from "fast-check";
import { expect, it } from "vitest";
import { QueueHistory, type Reading } from "../src/http/management/reports/history.ts";

function reading(at: number, ready: number, removed: number): Reading {
  return {
    name: "q",
    ready,
    unacked: 0,
    counters: { at, delivered: removed, acknowledged: removed, redelivered: 0, removed },
  };
}

it("takes the publish rate from the growth of a queue and what has left it", () => {
  const history = new QueueHistory();
  history.record(reading(0, 100, 7));
  expect(history.stats("q")).toBeUndefined();
  history.record(reading(5_000, 90, 67));
  expect(history.stats("q")).toMatchObject({ publish_details: { rate: 10 }, deliver_get_details: { rate: 12 } });
  history.recordAll([]);
  expect(history.samples("q")).toEqual([]);
});

it("keeps two samples of an idle stretch, and none older than ten minutes", () => {
  const history = new QueueHistory();
  for (let at = 0; at <= 3_600_000; at += 5_000) history.record(reading(at, 1, 0));
  expect(history.samples("q").map(({ time }) => time)).toEqual([3_000_000, 3_600_000]);
});

it("has no negative rate and no falling total, whatever the counters do", () => {
  const steps = fc.array(fc.tuple(fc.nat(60_000), fc.nat(1_000), fc.nat(1_000)));
  const property = fc.property(steps, (readings) => {
    const history = new QueueHistory();
    let [at, total] = [0, 0];
    for (const [pause, ready, removed] of readings) {
      at += pause;
      history.record(reading(at, ready, removed));
      const published = Number(history.stats("q")?.publish ?? 0);
      expect(published).toBeGreaterThanOrEqual(total);
      total = published;
    }
    for (const { rates = {} } of history.samples("q")) expect(Math.min(0, ...Object.values<number>(rates))).toBe(0);
  });
  fc.assert(property, { seed: 1 });
});
