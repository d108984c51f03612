// Messages that are read ahead stay ready for clients: in order, counted, and not flagged.
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Delivery } from "../../src/ports/message.ts";
import { acknowledged, Client, numberOf, numbers } from "./client.ts";
import { until } from "./site.ts";
import { setStage } from "./stage.ts";

const BACKLOG = 1_000;
const stage = setStage("ahead");

async function deliveredByJetStream() {
  await stage.site.js.settled(stage.name);
  return (await stage.site.js.consumerState(stage.name))?.deliveredSequence ?? 0;
}

/** Makes every client look fast, whatever the machine's load. Returns the function that ends this. */
function stopClock() {
  stage.site.stoppedAt = Date.now();
  const restore = () => {
    stage.site.stoppedAt = undefined;
  };
  onTestFinished(restore);
  return restore;
}

/** Gets and acknowledges until messages are read ahead. Resolves to the number of the next one. */
async function startReadAhead() {
  await stage.publish(BACKLOG);
  const restoreClock = stopClock();
  const next = 40;
  for (const number of numbers(next)) {
    const delivery = await stage.take();
    expect(numberOf(delivery)).toBe(number);
    delivery.settle("complete");
  }
  expect(await deliveredByJetStream()).toBeGreaterThan(next);
  restoreClock();
  return next;
}

async function work(count: number, prefetch = 1) {
  const client = new Client(prefetch);
  client.onDeliver = (delivery) => setImmediate(() => client.ack(delivery));
  stage.subscribe(client);
  await until(() => client.got.length >= count && client.unsettled.size === 0);
  return client.got;
}

function expectFirstDeliveries(got: readonly Delivery[], first: number) {
  expect(got.map(numberOf)).toEqual(numbers(BACKLOG - first, first));
  expect(got.filter(({ redelivered, deliveryCount }) => redelivered || deliveryCount > 0).map(numberOf)).toEqual([]);
}

describe("while messages are read ahead", () => {
  it("a worker gets them with few pulls, within its prefetch", async () => {
    let pulls = 0;
    const observer = await stage.site.connect();
    observer.subscribe(`$JS.API.CONSUMER.MSG.NEXT.AMQP.${stage.name}`, { callback: () => void pulls++ });
    await observer.flush();
    await stage.publish(BACKLOG);
    stopClock();
    const client = new Client(1);
    client.onDeliver = (delivery) => setImmediate(() => client.ack(delivery));
    stage.subscribe(client);
    await until(() => client.got.length === BACKLOG && client.unsettled.size === 0);
    await observer.drain();
    expectFirstDeliveries(client.got, 0);
    expect(client.most).toBe(1);
    expect(pulls).toBeLessThan(BACKLOG / 5);
    await stage.expectEmpty();
  });

  it.for([1, 100])("a consumer with prefetch %i continues where gets stopped", async (prefetch) => {
    const next = await startReadAhead();
    expectFirstDeliveries(await work(BACKLOG - next, prefetch), next);
    await stage.expectEmpty();
  });

  it("they are counted and browsed as ready", async () => {
    const next = await startReadAhead();
    expect(await stage.cursor.ready()).toBe(BACKLOG - next);
    const browser = stage.cursor.queue.browse();
    expectFirstDeliveries((await browser.read(BACKLOG)) ?? [], next);
    browser.close();
  });

  it("a purge removes and counts them", async () => {
    const next = await startReadAhead();
    expect(await stage.cursor.purge()).toBe(BACKLOG - next);
    await stage.publish(1, { first: BACKLOG });
    expect(await work(1)).toMatchObject([{ body: Buffer.from(`${BACKLOG}`), redelivered: false }]);
    await stage.expectEmpty();
  });

  it("a requeued message comes next, and only it is flagged", async () => {
    const next = await startReadAhead();
    (await stage.take()).settle("requeue");
    const [again, ...others] = await work(BACKLOG - next);
    expect(again).toMatchObject({ body: Buffer.from(`${next}`), redelivered: true, deliveryCount: 1 });
    expectFirstDeliveries(others, next + 1);
  });

  it("nothing overtakes them after a trim", async () => {
    const next = await startReadAhead();
    const ackFloor = (await stage.site.js.consumerState(stage.name))?.ackFloor ?? 0;
    const other = await stage.site.connect();
    const purged = await other.request("$JS.API.STREAM.PURGE.AMQP", JSON.stringify({ seq: ackFloor + 1 }));
    expect(purged.json()).toMatchObject({ success: true });
    await other.close();
    expectFirstDeliveries(await work(BACKLOG - next), next);
    await stage.expectEmpty();
  });

  it.for([false, true])("none is delivered without the lease (others recovered the queue: %s)", async (swept) => {
    const next = await startReadAhead();
    stage.site.lease = false;
    stage.cursor.queues.leaseLost();
    const client = new Client(1);
    const subscription = stage.subscribe(client);
    await deliveredByJetStream();
    expect(client.got).toEqual([]);
    subscription.cancel();
    stage.site.lease = true;
    stage.cursor.queues.leaseRegained(swept);
    expectFirstDeliveries(await work(BACKLOG - next), next);
  });

  it("the next owner delivers them unflagged after a graceful stop", async () => {
    const next = await startReadAhead();
    await stage.cursor.close();
    const successor = stage.site.cursor(stage.name);
    const client = new Client(BACKLOG);
    successor.subscribe(client, acknowledged(client));
    await until(() => client.got.length === BACKLOG - next);
    expectFirstDeliveries(client.got, next);
    await successor.close();
  });

  it("a crash of NATS loses none of them", async () => {
    const next = await startReadAhead();
    await stage.site.crash();
    // Acknowledged ones can come again, and count here.
    const got = await work(BACKLOG - next);
    await stage.expectEmpty();
    expect(got.map(numberOf).filter((number) => number >= next)).toEqual(numbers(BACKLOG - next, next));
  });
});

it("messages from before a binding are neither counted nor delivered", async () => {
  const early = `amqp.ahead.${stage.name}`;
  await stage.site.widen(stage.name, "ahead", stage.name);
  for (let first = 0; first < 300; first += 3) {
    await stage.publish(3, { first });
    await stage.site.publish(early, 1, { first: -1 });
  }
  await stage.site.bind(stage.name, "ahead", stage.name);
  for (let next = 0; next < 300; next++) {
    const delivery = await stage.take();
    expect(numberOf(delivery)).toBe(next);
    delivery.settle("complete");
    if (next % 10 === 9) expect(await stage.cursor.ready()).toBe(299 - next);
  }
});

it("gets, requeues, counts and recoveries in any order behave as one queue", async () => {
  const step = fc.oneof(fc.integer({ min: 1, max: 90 }), fc.constantFrom("requeue", "count", "recover", "together"));
  await stage.publish(6_000);
  let next = 0;
  let seen = -1;
  const expectNext = (delivery: Delivery) => {
    expect([numberOf(delivery), delivery.redelivered]).toEqual([next, next <= seen]);
    seen = next++;
    return delivery;
  };
  const take = async () => expectNext(await stage.take());
  /** Concurrent gets are on different channels, which have no order among them. */
  const takeTogether = async () => {
    const got = await Promise.all([stage.take(), stage.take(), stage.take()]);
    for (const delivery of got.sort((a, b) => numberOf(a) - numberOf(b))) expectNext(delivery).settle("complete");
  };
  for (const each of await fc.sample(step, { seed: 35, numRuns: 60 })) {
    if (each === "count") expect(await stage.cursor.ready()).toBe(6_000 - next);
    else if (each === "recover") stage.cursor.queues.consumerChanged(stage.name);
    else if (each === "together") await takeTogether();
    else if (each === "requeue") {
      (await take()).settle("requeue");
      next--;
    } else for (let left = each; left > 0; left--) (await take()).settle("complete");
  }
});
