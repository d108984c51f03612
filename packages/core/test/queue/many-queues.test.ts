// What a gateway does each second for thousands of queues.

import { fake } from "@amqp/harness/fake.ts";
import type { Queue } from "@amqp/topology";
import { expect, it, onTestFinished, vi } from "vitest";
import { Credit } from "../../src/ports/credit.ts";
import type { SubscribeOptions, Subscriber } from "../../src/ports/virtual-host.ts";
import { LocalQueue } from "../../src/queue/client/local-queue.ts";
import { LocalSubscription } from "../../src/queue/client/subscription.ts";
import { SYSTEM_CLOCK } from "../../src/queue/clock.ts";
import { LocalQueues } from "../../src/queue/local-queues.ts";
import type { ConsumerSpec } from "../../src/queue/protocol.ts";
import type { QueueContext } from "../../src/queue/queue-context.ts";

it.for([1, 512, 1_300])("each of %i queues has one tick a second, and at most 512 share a turn", (count) => {
  const timers: { delayMs: number; task(): void }[] = [];
  const after = (delayMs: number, task: () => void) => {
    timers.push({ delayMs, task });
    return vi.fn();
  };
  const tick = vi.spyOn(LocalQueue.prototype, "tick").mockReturnValue();
  onTestFinished(() => tick.mockRestore());
  const queues = new LocalQueues(fake<QueueContext>({ clock: { after } }));
  const all = Array.from({ length: count }, (_, id) =>
    queues.of(fake<Queue>({ name: `q${id}`, id, exclusive: null, type: "classic" as const })),
  );
  for (let second = 0; second < 2; second++) {
    tick.mockClear();
    expect(timers).toMatchObject([{ delayMs: 1_000 }]);
    do {
      const before = tick.mock.calls.length;
      timers.shift()?.task();
      expect(tick.mock.calls.length - before).toBeLessThanOrEqual(512);
    } while (timers[0]?.delayMs === 0);
    expect(tick.mock.contexts.map((each) => all.indexOf(each as LocalQueue))).toEqual([...all.keys()]);
  }
});

it("a stop also ends the queues that a count begins to use while the deliveries are returned", async () => {
  const queue = (id: number) => fake<Queue>({ name: `q${id}`, id, exclusive: null, type: "classic" as const });
  const context = { clock: { after: () => vi.fn() }, jetstream: { isConnected: false, forgetQueue: vi.fn() } };
  const queues = new LocalQueues(fake<QueueContext>({ ...context, peers: {}, log: {} }));
  vi.spyOn(LocalQueue.prototype, "close").mockResolvedValue();
  const deleted = vi.spyOn(LocalQueue.prototype, "deleted").mockReturnValue();
  onTestFinished(() => void vi.restoreAllMocks());
  queues.of(queue(1));
  const closing = queues.close();
  const late = queues.of(queue(2));
  await closing;
  expect(deleted.mock.contexts.includes(late)).toBe(true);
});

it.for([
  ["other subscriptions use a part of the window", ({ window }) => window.grant(-10), false],
  ["the window is paused", ({ window }) => window.pause(), true],
  ["the client withdraws its credit", ({ prefetch }) => prefetch.grant(-1_000), true],
  ["the client lowers its credit below the window", ({ prefetch }) => prefetch.grant(-995), true],
] as [string, (credits: { window: Credit; prefetch: Credit }) => void, boolean][])(
  "a tick reports a subscription's credit only if that matters: %s",
  ([, change, isReported]) => {
    const [window, prefetch] = [new Credit(20, true), new Credit(1_000)];
    const options = fake<SubscribeOptions>({ credits: [window, prefetch] });
    const subscription = new LocalSubscription(
      fake<ConsumerSpec>({ id: 1, since: 0 }),
      SYSTEM_CLOCK,
      fake<Subscriber>({}),
      options,
      vi.fn(),
    );
    expect(subscription.report(true, 0)).toMatchObject({ capacity: 20, isPaced: true });
    change({ window, prefetch });
    expect(subscription.isOutdated(true)).toBe(isReported);
  },
);
