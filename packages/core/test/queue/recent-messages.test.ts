import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import type { PulledMessage } from "../../src/ports/jetstream.ts";
import { RecentMessages } from "../../src/reader/recent.ts";

it("a lane keeps a message while queues go on taking it, and drops it when none has for five ticks", () => {
  const recent = new RecentMessages(0);
  for (const sequence of [1, 2])
    recent.add(fake<PulledMessage>({ sequence, body: Buffer.alloc(1), properties: Buffer.alloc(0) }));
  const keptAfter = (ticks: number): number[] => {
    for (let tick = 0; tick < ticks; tick++) recent.tick(2);
    return recent.since(0).map(({ sequence }) => sequence);
  };
  for (let round = 0; round < 5; round++) {
    expect(recent.take(2)?.sequence).toBe(2);
    keptAfter(4);
  }
  expect([keptAfter(2), keptAfter(1)]).toEqual([[2], []]);
});
