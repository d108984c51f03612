import { fake } from "@amqp/harness/fake.ts";
import { backgroundFailures } from "@amqp/jetstream/util";
import { Lifetime } from "@amqp/util";
import { afterEach, expect, it, vi } from "vitest";
import type { Shared } from "../src/links/connection.ts";
import { followExchanges, startMaintenance } from "../src/maintenance.ts";

afterEach(() => {
  vi.useRealTimers();
});

it("logs and counts persistent failures, also those of one queue among healthy ones", async () => {
  vi.useFakeTimers();
  const fail = (): Promise<void> => Promise.reject(new Error("denied"));
  const log = { debug: vi.fn(), warn: vi.fn() };
  const healthy = { name: "healthy", recover: vi.fn(() => Promise.resolve()) };
  const entities = { queues: [{ name: "broken", recover: fail }, healthy] };
  const store = {
    journal: { recover: fail },
    admission: { measureAhead: vi.fn() },
    streamBytes: 0,
  };
  const shared = fake<Shared>({
    entities,
    store,
    exchanges: { followChanges: fail },
    idle: { sweep: fail },
    log,
  });
  const lifetime = new Lifetime();
  startMaintenance(shared, lifetime);
  followExchanges(shared, lifetime);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(log.warn.mock.calls.map(([{ task }]) => task)).toEqual(["servicebus-journal"]);
  await vi.advanceTimersByTimeAsync(90_000);
  expect(healthy.recover).toHaveBeenCalledTimes(4);
  expect(log.warn).toHaveBeenCalledWith(
    expect.objectContaining({ entity: "broken" }),
    "the check for skipped messages failed: denied",
  );
  expect(backgroundFailures()).toMatchObject({
    "servicebus-recovery": 3,
    "servicebus-exchange-bind": 3,
    "servicebus-auto-delete": 1,
  });
  lifetime.end();
  // The count of timers would include those of earlier files in this process.
  const calls = (): number[] => [log.debug, log.warn, healthy.recover].map(({ mock }) => mock.calls.length);
  const before = calls();
  await vi.advanceTimersByTimeAsync(120_000);
  expect(calls()).toEqual(before);
});
