import * as fc from "fast-check";
import { expect, it } from "vitest";
import { QueueHistory, type Reading } from "../src/http/management/reports/history.ts";
import { TotalsHistory } from "../src/http/management/reports/totals.ts";

function reading(at: number, ready: number, removed: number): Reading {
  return {
    name: "q",
    ready,
    unacked: 0,
    counters: { at, delivered: removed, acknowledged: removed, redelivered: 0, removed },
  };
}

it("takes the publish rate from the growth of a queue and what has left it", async () => {
  const history = new QueueHistory();
  history.record(reading(0, 100, 7));
  expect(history.stats("q")).toBeUndefined();
  history.record(reading(5_000, 90, 67));
  expect(history.stats("q")).toMatchObject({ publish_details: { rate: 10 }, deliver_get_details: { rate: 12 } });
  await history.recordAll([]);
  expect(history.samples("q")).toEqual([]);
});

it("knows since when a queue has been idle", () => {
  const history = new QueueHistory();
  history.record(reading(0, 1, 0));
  history.record(reading(5_000, 2, 0));
  expect(history.idleSince("q")).toBeUndefined();
  history.record(reading(10_000, 2, 0));
  expect(history.idleSince("q")).toBe("1970-01-01T00:00:05.000+00:00");
});

it("keeps two samples of an idle stretch, and none older than an hour", () => {
  const history = new QueueHistory();
  for (let at = 0; at <= 7_200_000; at += 5_000) history.record(reading(at, 1, 0));
  expect(history.samples("q").map(({ time }) => time)).toEqual([3_600_000, 7_200_000]);
});

it("has no negative rate and no falling total, whatever the counters do", async () => {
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
  await fc.assert(property, { seed: 1 });
});

const NOW = Date.UTC(2026, 0, 1);

it("keeps an hour of a busy queue in about 120 samples, whose rates still add up to a short burst", () => {
  const history = new QueueHistory();
  for (let step = 0; step <= 1_440; step++) history.record(reading(NOW + 5_000 * step, step, step > 800 ? 6_000 : 0));
  const samples = history.samples("q");
  expect([samples[0]?.time, samples.at(-2)?.time]).toEqual([NOW + 3_600_000, NOW + 7_195_000]);
  expect(samples.length).toBeLessThanOrEqual(122);
  const acks = samples.map(
    ({ time, rates }, index) => (Number(rates?.ack) * (time - (samples[index - 1]?.time ?? time))) / 1000,
  );
  expect(acks.reduce((sum, each) => sum + each)).toBeCloseTo(6_000, 0);
});

it("keeps a day of the totals, also when a virtual host is added or closed", () => {
  const totals = new TotalsHistory();
  for (let minute = 0; minute <= 1_500; minute++) {
    const vhosts = new Map([["/", { ready: minute, unacked: 0, publish: 1 }]]);
    if (minute >= 1_400 && minute < 1_500) vhosts.set("shop", { ready: 10_000, unacked: 0, publish: 2 });
    totals.record({ time: NOW + 60_000 * minute, vhosts, entities: {} });
  }
  const points = totals.of(["/", "shop"], false);
  expect(points[0]).toMatchObject({ time: NOW + 3_600_000, publish: 1 });
  expect(points.slice(-2)).toMatchObject([
    { ready: 11_499, publish: 3 },
    { ready: 11_500, publish: 1 },
  ]);
  expect(totals.of(["shop"], false)[0]).toMatchObject({ time: NOW + 60_000 * 1_400, ready: 10_000 });
});

it("goes on recording after the clock was set back", () => {
  const history = new QueueHistory();
  for (const at of [3_600_000, 5_000, 10_000]) history.record(reading(at, 1, 0));
  expect(history.samples("q").map(({ time }) => time)).toEqual([5_000, 10_000]);
});
