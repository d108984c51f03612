import { fake } from "@amqp/harness/fake.ts";
import { nextTurn } from "@amqp/util";
import { expect, it, vi } from "vitest";
import { Conditions } from "../../src/queue/clock.ts";
import { Reads } from "../../src/queue/owner/reads.ts";
import { TestQueue } from "./queue.ts";

/** Starts a get. Returns a function that tells it of a change. */
async function startGet(queue: TestQueue) {
  const { state } = queue;
  const clock = { now: () => queue.now, after: () => vi.fn() };
  const conditions = new Conditions(fake(clock));
  const storages = () => [{ level: queue.level() }];
  const reads = new Reads(
    fake({
      state,
      clock,
      conditions,
      storages,
      jetstream: { outageTimeoutMs: 30_000 },
      serving: vi.fn(),
      changed: vi.fn(),
      hasEnded: () => false,
    }),
  );
  void reads.take({ gateway: queue.local, consumer: undefined, request: 1, isWanted: () => true }, 1, fake({}));
  await nextTurn();
  return () => {
    conditions.changed();
    return nextTurn();
  };
}

it("keeps a watched head's body for a get that waits behind a consumer which then leaves", async () => {
  const queue = new TestQueue({ ttl: 60_000 }).consume(1, 1).arrive([{ bytes: 2_000, isUndecided: true }]);
  const { state } = queue;
  const changed = await startGet(queue);
  queue.cancel(1).pass(2_000);
  state.dropIdleBodies(queue.now);
  state.decided(queue.entry(1), { isInside: true });
  await changed();
  expect(queue.delivered).toEqual(["0:1"]);
  expect(state.hasTakers).toBe(false);
});

it("gives a get the message that was requeued ahead of the one that it waits for", async () => {
  const queue = new TestQueue().consume(1, 1).publish(2);
  queue.state.unsettled.dropBody(queue.entry(2));
  const changed = await startGet(queue);
  queue.settle(1, "requeue");
  await changed();
  expect(queue.delivered).toEqual(["1:1", "0:1"]);
});
