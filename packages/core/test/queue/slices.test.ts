import { expect, it, onTestFinished, vi } from "vitest";
import type { Delivery } from "../../src/ports/message.ts";
import { UnsettledMap } from "../../src/queue/state/unsettled-map.ts";
import { Client, numberOf, numbers, requeue } from "./client.ts";
import { until } from "./site.ts";
import { setStage } from "./stage.ts";

const stage = setStage("slices");
const COUNT = 12_000;

/** Counts the calls of a transition in each turn of the event loop. */
function countByTurn(transition: "restore" | "forget"): readonly number[] {
  const counts: number[] = [];
  const original = UnsettledMap.prototype[transition];
  let calls = 0;
  const spy = vi.spyOn(UnsettledMap.prototype, transition).mockImplementation(function (this: UnsettledMap, entry) {
    if (calls++ === 0)
      setImmediate(() => {
        counts.push(calls);
        calls = 0;
      });
    original.call(this, entry);
  });
  onTestFinished(() => spy.mockRestore());
  return counts;
}

it("spreads a large requeue and the purge of its messages over several turns of the event loop", async () => {
  const client = new Client(COUNT);
  stage.subscribe(client);
  await stage.publish(COUNT);
  await until(() => client.got.length === COUNT);
  const turns = [countByTurn("restore"), countByTurn("forget")];
  for (const delivery of client.got) delivery.settle("requeue");
  expect(await stage.cursor.purge()).toBe(COUNT);
  for (const counts of turns) {
    await until(() => counts.reduce((sum, each) => sum + each, 0) === COUNT);
    expect(Math.max(...counts)).toBeLessThan(10_000);
  }
});

/** Returns a function that counts the NAKs since the requeue. */
async function requeueAll() {
  const client = new Client(COUNT);
  const subscription = stage.subscribe(client);
  await stage.publish(COUNT);
  await until(() => client.got.length === COUNT);
  subscription.cancel();
  const settle = vi.spyOn(stage.site.js, "settle");
  onTestFinished(() => settle.mockRestore());
  requeue(client.got);
  return () => settle.mock.calls.filter(([, how]) => how === "nak").length;
}

it("purges requeued messages without listing them all for redelivery in NATS, which takes quadratic time", async () => {
  const naks = await requeueAll();
  expect(await stage.cursor.purge()).toBe(COUNT);
  expect(naks()).toBeLessThan(COUNT / 2);
  expect(await stage.site.js.consumerState(stage.name)).toMatchObject({ ackPending: 0 });
});

it("sends the delayed NAKs as messages leave, and keeps the order", async () => {
  const naks = await requeueAll();
  const received: Delivery[] = [];
  while (received.length < COUNT) {
    const client = new Client(1_000);
    const subscription = stage.subscribe(client);
    await until(() => client.got.length === 1_000);
    subscription.cancel();
    for (const delivery of client.got) delivery.settle("complete");
    received.push(...client.got);
  }
  expect(received.map(numberOf)).toEqual(numbers(COUNT));
  expect(received.every(({ redelivered }) => redelivered)).toBe(true);
  expect(naks()).toBe(COUNT);
});
