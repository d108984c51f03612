// The rate at which kept messages are retried, by a set clock.

import { Lifetime } from "@amqp/util";
import { expect, it, onTestFinished, vi } from "vitest";
import { KeptMessages } from "../../src/queue/kept-messages.ts";

function start(readRoom = async () => false, recall = vi.fn()): KeptMessages {
  vi.useFakeTimers();
  const lifetime = new Lifetime();
  onTestFinished(() => {
    lifetime.end();
    vi.useRealTimers();
  });
  return new KeptMessages({ lifetime: () => lifetime, readRoom, recall });
}

it("at most ten messages return in a second, and expired ones delay no other", () => {
  const kept = start();
  const expired = Array.from({ length: 1_000 }, (_, sequence) => kept.nextDelayMs("expired", sequence));
  const refused = Array.from({ length: 1_000 }, (_, sequence) => kept.nextDelayMs("refused", sequence));
  const perSecond = Map.groupBy([...expired, ...refused], (delayMs) => Math.floor(delayMs / 1_000));
  expect(Math.max(...[...perSecond.values()].map(({ length }) => length))).toBe(10);
  expect(Math.min(...perSecond.keys())).toBe(10);
  expect(refused[0]).toBeLessThanOrEqual(11_000);
});

it("slow retries leave most of the time to deliveries", () => {
  const kept = start();
  const dueAt = Array.from({ length: 100 }, () => {
    const since = performance.now();
    vi.advanceTimersByTime(200);
    kept.recordAttempt(since);
    return performance.now() + kept.nextDelayMs("refused", 1);
  });
  expect(Math.max(...dueAt) - Math.min(...dueAt)).toBeGreaterThan(3 * 100 * 200);
});

it("the sessions of a queue share its rate and take turns, until they end", async () => {
  const kept = start();
  const readers = [{ requeue: vi.fn() }, { requeue: vi.fn() }, { requeue: vi.fn() }] as const;
  for (const reader of readers)
    for (let sequence = 1; sequence <= 100; sequence++) kept.keepInSession(reader, sequence, "refused");
  kept.forget(readers[2]);
  await vi.advanceTimersByTimeAsync(14_900);
  expect(readers.map(({ requeue }) => requeue.mock.calls.length)).toEqual([20, 20, 0]);
});

it.for([
  { readings: [false, false, true], recalled: 100 },
  { readings: [true], recalled: 0 },
])("readings of room $readings recall $recalled refused messages", async ({ readings, recalled }) => {
  const [recall, reader] = [vi.fn(), { requeue: vi.fn() }];
  const kept = start(async () => readings.shift() ?? true, recall);
  for (let sequence = 1; sequence <= 100; sequence++) {
    kept.nextDelayMs("refused", sequence);
    kept.nextDelayMs("expired", 100 + sequence);
    kept.keepInSession(reader, sequence, "refused");
  }
  await vi.advanceTimersByTimeAsync(9_000);
  expect(recall.mock.calls.flat(2)).toHaveLength(recalled);
  expect(reader.requeue).toHaveBeenCalledTimes(recalled);
});
