/** What is delivered at once and without waiting (a drained link of AMQP 1.0), and how deliveries are counted. */
import { describe, expect, it } from "vitest";
import { acknowledged, Client, numberOf, numbers } from "./client.ts";
import { until } from "./site.ts";
import { setStage } from "./stage.ts";

const stage = setStage("fetch");

describe("fetching", () => {
  it("delivers the ready messages in order, and reports the end", async () => {
    await stage.publish(7);
    const client = new Client(0);
    const subscription = stage.cursor.subscribe(client, acknowledged(client));
    expect(await subscription.fetch(5)).toBe(5);
    expect(await subscription.fetch(5)).toBe(2);
    expect(await subscription.fetch(5)).toBe(0);
    expect(client.numbers).toEqual(numbers(7));
  });

  it("finds a message that arrives for a withdrawn credit", async () => {
    const client = new Client(5);
    const [credit] = client.credits;
    const subscription = stage.cursor.subscribe(client, acknowledged(client));
    await stage.cursor.pulling();
    const published = stage.publish(3);
    credit?.grant(-(credit.left ?? 0));
    await published;
    const already = client.got.length;
    expect(await subscription.fetch(5)).toBe(3 - already);
    expect(client.numbers).toEqual(numbers(3));
    expect(client.got.map(({ deliveryCount }) => deliveryCount)).toEqual([0, 0, 0]);
  });

  it("removes messages without acknowledgements, and keeps requeued ones", async () => {
    await stage.publish(4);
    const client = new Client(0);
    // As a link that has ended, or has no credit any more.
    client.onDeliver = (delivery) => numberOf(delivery) > 1 && delivery.settle("release");
    const subscription = stage.cursor.subscribe(client, { ...acknowledged(client), acknowledge: false });
    expect(await subscription.fetch(4)).toBe(4);
    expect([await stage.take(), await stage.take()].map(numberOf)).toEqual([2, 3]);
    expect(await stage.cursor.get()).toBeUndefined();
  });

  it("leaves the queue to be read on credit afterwards", async () => {
    const client = new Client(0);
    const subscription = stage.cursor.subscribe(client, acknowledged(client));
    expect(await subscription.fetch(10)).toBe(0);
    client.credits[0]?.grant(10);
    await stage.publish(10);
    await until(() => client.got.length === 10);
    expect(client.numbers).toEqual(numbers(10));
  });
});

describe("the count of deliveries", () => {
  it("rises with a requeue, but not with a release", async () => {
    await stage.publish(1);
    const seen: [count: number, redelivered: boolean][] = [];
    for (const how of ["requeue", "release", "release", "requeue", "complete"] as const) {
      const delivery = await stage.take();
      seen.push([delivery.deliveryCount, delivery.redelivered]);
      delivery.settle(how);
    }
    expect(seen).toEqual([
      [0, false],
      [1, true],
      [1, true],
      [1, true],
      [2, true],
    ]);
    await stage.expectEmpty();
  });
});
