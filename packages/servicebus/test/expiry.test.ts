// When the sweeps for expired messages run, by a set clock.

import { fake } from "@amqp/harness/fake.ts";
import { natsNow } from "@amqp/jetstream/util";
import { Lifetime } from "@amqp/util";
import { expect, it, onTestFinished, vi } from "vitest";
import { Lines } from "../../core/test/nats/harness.ts";
import type { Entities } from "../src/entities/entities.ts";
import { Expiry } from "../src/expiry.ts";
import type { Listed, ListedRange } from "../src/nats/listing.ts";
import type { Store } from "../src/nats/store.ts";

it.for([
  { subject: "sb.queue.m.active", removalMs: 0 },
  { subject: "sb.topic$one.m.session._YQ", removalMs: 0 },
  { subject: "sb.queue.m.active", removalMs: 900 },
])("a message on $subject expires within 5 s if a removal takes $removalMs ms", async ({ subject, removalMs }) => {
  vi.useFakeTimers();
  const lifetime = new Lifetime();
  onTestFinished(() => {
    lifetime.end();
    vi.useRealTimers();
  });
  const stored = new Map<number, Listed>();
  let lastSequence = 0;
  const store = {
    root: "sb",
    clock: { now: natsNow },
    catchUp: () => undefined,
    state: async () => ({ lastSequence }),
    async *list(_: string, { above, upTo }: ListedRange) {
      yield [...stored.values()].filter(({ sequence }) => sequence > above && sequence <= upTo);
    },
    restarts: 0,
  };
  const node = {
    queue: {
      timeToLiveAt: () => 0,
      mayBeHeld: async () => new Set<number>(),
      async expire(sequence: number): Promise<undefined> {
        stored.delete(sequence);
        await lifetime.sleep(removalMs);
      },
    },
    sessions: undefined,
  };
  new Expiry(
    fake<Store>(store),
    fake<Entities>({ findByToken: () => node, expiryVersion: 0 }),
    new Lines(),
    lifetime,
  ).start();
  while (lastSequence < 150) {
    stored.set(++lastSequence, { subject, sequence: lastSequence, time: natsNow(), bytes: 1, timeToLive: undefined });
    await vi.advanceTimersByTimeAsync(200);
    for (const { time } of stored.values()) expect(natsNow() - time).toBeLessThan(5_000);
  }
});
