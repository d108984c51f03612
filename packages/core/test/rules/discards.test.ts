// The bounds of the list of discards, which all virtual hosts of a process share.
import { expect, it, onTestFinished, vi } from "vitest";
import { Discards } from "../../src/monitoring/discards.ts";

it("counts a flood exactly, decodes only a sample, and keeps a rare discard of another virtual host", () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  let decoded = 0;
  const topology = { root: "amqp", queue: () => undefined, exchange: () => undefined };
  const codec = {
    messageIdOf: (_: unknown, _format: unknown, id = "messageId") =>
      id === "messageId" ? `${decoded++}`.padEnd(1_000) : undefined,
  };
  const [flooded, quiet] = [new Discards(topology, codec), new Discards(topology, codec)];
  const discard = { kind: "entity", name: "a", reason: "expired", message: { properties: new Uint8Array(2) } } as const;
  vi.advanceTimersByTime(10_000);
  for (let count = 0; count < 99; count++) quiet.record({ ...discard, name: "b", message: {} });
  flooded.record({ ...discard, message: { routingKey: "rare" } });
  for (let second = 0; second < 40; second++) {
    for (let count = 0; count < 1_000; count++) flooded.record(discard);
    if (second < 2) quiet.record(discard);
    vi.advanceTimersByTime(1_000);
  }
  expect(flooded.counts("entity")).toMatchObject([{ count: 40_001, messageId: expect.stringMatching(/^.{255}$/) }]);
  expect(decoded).toBeLessThan(2_000 + 40 * 500);
  expect(flooded.latest({}).length).toBeLessThan(10_000);
  expect(quiet.latest({ place: discard })).toHaveLength(2);
  expect(quiet.latest({ place: { kind: "entity", name: "b" } })).toHaveLength(99);
  expect(flooded.latest({ routingKey: "rare" })).toHaveLength(1);
  // Refills the process's budget for later test files.
  vi.advanceTimersByTime(10_000);
  flooded.record(discard);
});
