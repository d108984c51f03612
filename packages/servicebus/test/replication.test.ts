import { fake } from "@amqp/harness/fake.ts";
import type { StreamRequests } from "@amqp/jetstream/internal";
import { expect, it, onTestFinished, vi } from "vitest";
import { Replication } from "../src/nats/replication.ts";

const CURRENT = { active: 1_000, current: true };

it.for([
  ["is current", true, [{}]],
  ["lags", false, [{ lag: 1 }]],
  ["is catching up", false, [{ current: false }]],
  ["has never answered", false, [{ active: 0 }]],
  ["was current, and lags behind later writes", true, [{}, { lag: 1 }]],
  ["was current, and is offline", false, [{}, { offline: true }]],
  ["was current, and is silent", false, [{}, { active: 3e9 }]],
] as const)("a follower that %s has the earlier writes: %s", async ([, expected, readings]) => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const info = vi.fn();
  const replication = new Replication(fake<StreamRequests>({ info }));
  const writtenAt = performance.now();
  for (const reading of readings) {
    vi.advanceTimersByTime(1_000);
    const replicas = [
      { name: "a", offline: undefined, lag: undefined, ...CURRENT },
      { name: "b", offline: undefined, lag: undefined, ...CURRENT, ...reading },
    ];
    info.mockResolvedValue({ cluster: { replicas } });
    await replication.hasReachedAll(writtenAt);
  }
  expect(await replication.hasReachedAll(writtenAt)).toBe(expected);
  expect(await replication.hasReachedAll(performance.now() + 1)).toBe(false);
});
