/** The ready count of a queue on a real NATS server: exact, and of what lies in an interval alone. */
import { describe, expect, it } from "vitest";
import type { Delivery } from "../../src/ports/message.ts";
import { Client, numberOf, requeue } from "./client.ts";
import { until } from "./site.ts";
import { setStage } from "./stage.ts";

const stage = setStage("ready");

describe("ready", () => {
  it("is exact after every step", async () => {
    expect(await stage.cursor.ready()).toBe(0);
    await stage.publish(20);
    await until(async () => (await stage.cursor.ready()) === 20);
    const held = [await stage.take(), await stage.take(), await stage.take()];
    expect(await stage.cursor.ready()).toBe(17);
    held[0]?.settle("complete");
    held[1]?.settle("requeue");
    expect(await stage.cursor.ready()).toBe(18);
    expect(numberOf(await stage.take())).toBe(1);
    held[2]?.settle("discard");
    expect(await stage.cursor.ready()).toBe(17);
    const client = new Client(5);
    const subscription = stage.subscribe(client);
    await until(() => client.got.length === 5);
    expect(await stage.cursor.ready()).toBe(12);
    subscription.cancel();
    expect(await stage.cursor.ready()).toBe(12);
    requeue(client.got);
    expect(await stage.cursor.ready()).toBe(17);
  });

  it("is exact through random steps", async () => {
    const held: Delivery[] = [];
    let ready = 0;
    let seed = 42;
    const random = (below: number): number => {
      seed = (seed * 1_103_515_245 + 12_345) % 2_147_483_648;
      return Math.floor((seed / 2_147_483_648) * below);
    };
    for (let step = 0; step < 200; step++) {
      const what = random(4);
      if (what === 0) {
        const more = random(5);
        if (more > 0) await stage.publish(more);
        ready += more;
      } else if (what === 1) {
        const delivery = await stage.cursor.get();
        expect(delivery !== undefined).toBe(ready > 0);
        if (delivery !== undefined) {
          held.push(delivery);
          ready--;
        }
      } else if (held.length > 0) {
        const [delivery] = held.splice(random(held.length), 1);
        const back = what === 2;
        delivery?.settle(back ? "requeue" : "complete");
        if (back) ready++;
      }
      // The cursor may hear of what was just stored a moment later; never of less than nothing.
      if (what === 0) await until(async () => (await stage.cursor.ready()) === ready);
      expect(await stage.cursor.ready()).toBe(ready);
    }
  });

  it("is exact while two gateways take messages and bindings change", async () => {
    const { site, name, cursor } = stage;
    const other = site.cursor(name);
    let ready = 0;
    let isBound = false;
    let seed = 7;
    const random = (below: number): number => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed % below;
    };
    for (let step = 0; step < 200; step++) {
      const action = random(16);
      const count = 1 + random(8);
      if (action === 0) {
        await (isBound ? site.unbind(name, "d", name) : site.bind(name, "d", name));
        isBound = !isBound;
        for (const each of [cursor, other]) each.queues.bindingChanged(name);
      } else if (action < 6) {
        await site.publish(action < 3 ? stage.subject : `amqp.d.${name}`, count);
        if (action < 3 || isBound) ready += count;
      } else if (ready > 0) {
        (await (action < 8 ? other : cursor).get())?.settle("complete");
        await other.queue.confirmed();
        ready--;
      }
      if (random(3) > 0) expect(await cursor.ready(), `step ${step}`).toBe(ready);
    }
    await other.close();
  });

  it("omits messages outside every interval: before a binding, after its end, and between two", async () => {
    const key = `${stage.name}-key`;
    await stage.publish(2);
    await stage.site.widen(stage.name, "d", key);
    await stage.site.publish(`amqp.d.${key}`, 10);
    expect(await stage.cursor.ready()).toBe(2);
    await stage.site.openInterval(stage.name, "d", key, await stage.site.js.lastSequence());
    expect(await stage.cursor.ready()).toBe(2);
    await stage.site.publish(`amqp.d.${key}`, 5);
    expect(await stage.cursor.ready()).toBe(7);
    await stage.site.unbind(stage.name, "d", key);
    await stage.site.publish(`amqp.d.${key}`, 20);
    await stage.publish(1);
    expect(await stage.cursor.ready()).toBe(8);
    await stage.site.bind(stage.name, "d", key);
    await stage.site.publish(`amqp.d.${key}`, 3);
    expect(await stage.cursor.ready()).toBe(11);
    let got = 0;
    for (let left = 11; left > 0; left--) {
      (await stage.take()).settle("complete");
      got++;
      expect(await stage.cursor.ready()).toBe(left - 1);
    }
    expect(await stage.cursor.get()).toBeUndefined();
    expect(got).toBe(11);
    await stage.expectEmpty();
  });

  it("is never less than nothing, whichever server counts, and how far that one lags", async () => {
    const key = `${stage.name}-key`;
    await stage.site.bind(stage.name, "d", key);
    await stage.site.publish(`amqp.d.${key}`, 5);
    await stage.site.unbind(stage.name, "d", key);
    let asked = 0;
    const own = stage.site.cursorOn(
      stage.name,
      new Proxy(stage.site.js, {
        get: (target, property) => {
          // The first that is asked of a stretch has heard of one message, the second of all, and of more than there
          // is.
          if (property === "count") return async () => (asked++ % 2 === 0 ? 1 : 40);
          const value: unknown = Reflect.get(target, property, target);
          return typeof value === "function" ? value.bind(target) : value;
        },
      }),
    );
    for (let looks = 0; looks < 4; looks++) expect(await own.ready()).toBeGreaterThanOrEqual(0);
    await own.close();
  });

  it("is exact also where a pending interval begins far from the log's end", async () => {
    const key = `${stage.name}-key`;
    await stage.site.widen(stage.name, "d", key);
    await stage.site.publish(`amqp.d.${key}`, 1);
    await stage.site.openInterval(stage.name, "d", key, await stage.site.js.lastSequence());
    await stage.site.declare(`${stage.name}-far`);
    for (let round = 0; round < 13; round++) await stage.site.publish(`amqp._.${stage.name}-far`, 4_000);
    await stage.site.publish(`amqp.d.${key}`, 1);
    expect(await stage.cursor.ready()).toBe(1);
  });
});
