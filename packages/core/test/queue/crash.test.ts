/** A queue whose NATS server or whose process dies: what is held stays held, what is nobody's comes back at once. */
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import type { JetStream, Pull, PullSink } from "../../src/ports/jetstream.ts";
import { acknowledged, Client, numberOf, numbers, requeue } from "./client.ts";
import { until } from "./site.ts";
import { setStage } from "./stage.ts";

const stage = setStage("crash");

/**
 * NATS writes down the first of what it gives out at once, and what follows only a moment later: so it forgets that.
 */
async function oneByOne(client: Client, count: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    await stage.publish(1, { first: n });
    while (client.got.length <= n) await new Promise((resolve) => setImmediate(resolve));
  }
}

/** A JetStream whose count of unacknowledged messages is off by so many. */
function miscounting(error: number): JetStream {
  const { js } = stage.site;
  const consumerState = async (queue: string) => {
    const state = await js.consumerState(queue);
    return state && { ...state, ackPending: state.ackPending + error };
  };
  return new Proxy(js, {
    get: (target, name) => {
      const member: unknown = name === "consumerState" ? consumerState : Reflect.get(target, name, target);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}

describe("a takeover", () => {
  it("ends although a damaged consumer counts a message that it cannot deliver", async () => {
    await stage.publish(3);
    await stage.take();
    stage.site.abandon(stage.cursor);
    const next = stage.site.cursorOn(stage.name, miscounting(1));
    const got = [await next.get(), await next.get(), await next.get()];
    expect(got.map((delivery) => delivery && numberOf(delivery))).toEqual(numbers(3));
    await expect(next.queues.held(stage.name)).rejects.toThrow("not known");
    await next.close();
  });

  it("clears unacknowledged messages that the stream no longer has from a sparse queue", async () => {
    const { site, subject } = stage;
    const others = (count: number): Promise<void> => site.publish("amqp._.others", count);
    // A purge leaves them in a consumer with several filters whose ack floor is above the stream's first message.
    await site.bind(stage.name, "x", "unused");
    await others(1);
    await stage.publish(1);
    (await stage.take()).settle("complete");
    await stage.publish(2);
    const below = (await site.js.lastSequence()) + 1;
    for (let first = 0; first < 24; first += 8) {
      await others(1_000);
      await stage.publish(8, { first });
    }
    for (let taken = 0; taken < 26; taken++) await stage.take();
    await site.js.purge(subject, below, () => undefined);
    site.abandon(stage.cursor);
    const next = site.cursor(stage.name);
    for (const number of numbers(24)) {
      const delivery = await next.get();
      expect(delivery && numberOf(delivery)).toBe(number);
      delivery?.settle("complete");
    }
    await stage.expectEmpty();
    await next.close();
  });

  it("keeps a reported message that a late acknowledgement hides from JetStream's count", async () => {
    await stage.publish(2);
    await stage.take();
    const next = stage.site.cursorOn(stage.name, miscounting(-1));
    const held = await next.get();
    stage.site.abandon(stage.cursor);
    expect((await next.queues.held(stage.name))?.sequences).toHaveLength(2);
    held?.settle("requeue");
    const got = [await next.get(), await next.get()];
    expect(got.map((delivery) => delivery && numberOf(delivery))).toEqual(numbers(2));
    await next.close();
  });
});

describe("a process that died", () => {
  it("leaves nothing behind that the next owner does not deliver, in order and flagged", async () => {
    const dead = new Client(100);
    stage.subscribe(dead);
    await stage.publish(200);
    await until(() => dead.got.length === 100);
    for (const delivery of dead.got.slice(0, 10)) delivery.settle("complete");
    for (const delivery of dead.got.slice(50, 60)) delivery.settle("complete");
    await stage.cursor.ready();
    stage.site.abandon(stage.cursor);
    const next = stage.site.cursor(stage.name);
    const held = await next.get();
    expect(held && Number(Buffer.from(held.body).toString())).toBe(10);
    const client = new Client(500);
    next.subscribe(client, acknowledged(client));
    await until(() => client.got.length === 179);
    expect(client.numbers).toEqual([...numbers(39, 11), ...numbers(140, 60)]);
    expect(client.got.slice(0, 79).every(({ redelivered }) => redelivered)).toBe(true);
    client.ackAll();
    held?.settle("complete");
    await stage.expectEmpty();
    await next.close();
  });

  it("flags the messages that its client received before the server lost their counts", async () => {
    const [before, after] = [new Client(3), new Client(10)];
    stage.subscribe(before);
    await oneByOne(before, 3);
    await stage.site.crash();
    await stage.publish(2, { first: 3 });
    expect(await stage.cursor.ready()).toBe(2);
    stage.site.abandon(stage.cursor);
    const next = stage.site.cursor(stage.name);
    next.subscribe(after, acknowledged(after));
    await until(() => after.got.length === 5);
    expect(after.got.filter(({ redelivered }) => redelivered).map(numberOf)).toEqual(numbers(3));
    after.ackAll();
    await next.close();
  });

  it.for([true, false])(
    "spares messages that other gateways hold or acknowledge meanwhile: %s",
    async (acknowledges) => {
      await stage.publish(8);
      const [lost, other] = [new Client(3), new Client(3)];
      const gone = stage.site.cursor(stage.name);
      gone.subscribe(lost, acknowledged(lost));
      await until(() => lost.got.length === 3);
      const subscription = stage.subscribe(other);
      await until(() => other.got.length === 3);
      subscription.cancel();
      stage.site.abandon(gone);
      if (acknowledges) other.ackAll();
      const next = stage.site.cursor(stage.name);
      expect(await next.ready()).toBe(5);
      expect(await next.purge()).toBe(5);
      other.ackAll();
      await stage.expectEmpty();
      await next.close();
    },
  );
});

describe("a NATS server that loses pull requests", () => {
  /** The real NATS server, whose next pull is cut off with whatever is under way, as at a change of leader. */
  function cutting(js: JetStream): JetStream {
    let cut = false;
    return new Proxy(js, {
      get: (target, property) => {
        const value: unknown = Reflect.get(target, property, target);
        if (property !== "openPull" || cut) return typeof value === "function" ? value.bind(target) : value;
        return (queue: string, sink: PullSink): Pull => {
          cut = true;
          let asked = 0;
          const line = target.openPull(queue, { message: () => {}, ended: () => {} });
          return {
            request: (count, wait) => {
              asked += count;
              line.request(count, wait);
              setTimeout(() => sink.ended(asked, "lost"), 50);
            },
            drain: () => line.drain(),
          };
        };
      },
    });
  }

  it("redelivers the messages in transit, in order", async () => {
    await stage.publish(100);
    const own = stage.site.cursorOn(stage.name, cutting(stage.site.js));
    const client = new Client(60);
    own.subscribe(client, acknowledged(client));
    await until(() => client.got.length === 60);
    expect(client.numbers).toEqual(numbers(60));
    await own.close();
  });

  it("gets and purges the messages in transit", async () => {
    await stage.publish(10);
    const reader = stage.site.cursorOn(stage.name, cutting(stage.site.js));
    const got = await reader.get();
    expect(got && Number(Buffer.from(got.body).toString())).toBe(0);
    got?.settle("complete");
    await reader.close();
    const purger = stage.site.cursorOn(stage.name, cutting(stage.site.js));
    expect(await purger.purge()).toBe(9);
    await stage.expectEmpty();
    await purger.close();
  });
});

describe("a NATS server that died", () => {
  it("gets no pull before its losses are known, and a surviving pull delivers to no client", async () => {
    const client = new Client(10);
    stage.subscribe(client);
    await stage.cursor.pulling();
    const isConnected = vi.spyOn(stage.site.js, "isConnected", "get").mockReturnValue(false);
    stage.cursor.queues.connectionChanged();
    await stage.publish(3);
    await sleep(100);
    isConnected.mockRestore();
    expect(client.got).toEqual([]);
    stage.cursor.queues.connectionChanged(true);
    await until(() => client.got.length === 3);
    expect(client.numbers).toEqual(numbers(3));
    client.ackAll();
    await stage.expectEmpty();
  });

  it("is healed: held messages stay with their clients, put back ones come at once, none is lost or had twice", async () => {
    const client = new Client(30);
    stage.subscribe(client);
    await stage.publish(100);
    await until(() => client.got.length === 30);
    // Long enough ago that NATS has written it down.
    await sleep(300);
    const [held] = client.got;
    await stage.site.crash();
    // The same delivery settles still, and everything goes on.
    client.ackAll();
    await until(() => client.got.length === 60);
    expect(client.numbers).toEqual(numbers(60));
    expect(held?.redelivered).toBe(false);
    while (client.got.length < 100) {
      client.ackAll();
      await sleep(5);
    }
    client.ackAll();
    expect(client.numbers).toEqual(numbers(100));
    await stage.expectEmpty();
  });

  it("redelivers messages that were requeued just before its crash, flagged and without the ack wait", async () => {
    await stage.publish(50);
    const client = new Client(50);
    const subscription = stage.subscribe(client);
    await until(() => client.got.length === 50);
    subscription.cancel();
    requeue(client.got.slice(20));
    await stage.site.js.settled(stage.name);
    await stage.site.crash();
    const next = new Client(100);
    stage.subscribe(next);
    await until(() => next.got.length === 30);
    expect(next.numbers.sort((a, b) => a - b)).toEqual(numbers(30, 20));
    expect(next.got.every(({ redelivered }) => redelivered)).toBe(true);
    client.ackAll();
    next.ackAll();
    await stage.expectEmpty();
  });

  it("receives the settlements from its absence when it returns", async () => {
    await stage.publish(10);
    const client = new Client(10);
    stage.subscribe(client);
    await until(() => client.got.length === 10);
    await sleep(300);
    const crashed = stage.site.crash(300);
    await sleep(150);
    for (const delivery of client.got.slice(0, 8)) delivery.settle("complete");
    requeue(client.got.slice(8));
    client.credits[0]?.grant(10);
    await crashed;
    await until(() => client.got.length === 12);
    await sleep(100);
    expect(client.numbers).toEqual([...numbers(10), 8, 9]);
    expect(client.got.slice(10).every(({ redelivered }) => redelivered)).toBe(true);
    client.ackAll();
    await stage.expectEmpty();
  });

  it("flags messages whose last acknowledgements it lost, and delivers no copy of an unacknowledged one", async () => {
    await stage.publish(1_000);
    const client = new Client(1_000);
    client.onDeliver = (delivery) => {
      // Every second one is acknowledged at once, the others stay held.
      if (delivery.sequence % 2 === 0) client.ack(delivery);
    };
    stage.subscribe(client);
    await until(() => client.got.length === 1_000);
    const held = new Set([...client.unsettled].map(({ sequence }) => sequence));
    await stage.site.crash();
    await sleep(1_000);
    const again = client.got.slice(1_000);
    expect(again.every(({ redelivered }) => redelivered)).toBe(true);
    expect(again.filter(({ sequence }) => held.has(sequence))).toEqual([]);
    client.ackAll();
    await until(async () => (await stage.site.js.consumerState(stage.name))?.ackPending === 0);
  });
});
