/** The verbs of a queue on a real NATS server: get and purge. */
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import type { JetStream } from "../../src/ports/jetstream.ts";
import type { UnackedDelivery } from "../../src/queue/client/unacked.ts";
import { acknowledged, Client, numberOf, numbers } from "./client.ts";
import { until } from "./site.ts";
import { setStage } from "./stage.ts";

const stage = setStage("verbs");

describe("get", () => {
  it("takes the ready messages in order, and then nothing", async () => {
    await stage.publish(3);
    const got = [await stage.take(), await stage.take(), await stage.take()];
    expect(got.map(numberOf)).toEqual(numbers(3));
    expect(await stage.cursor.get()).toBeUndefined();
    expect(stage.cursor.unackedCount).toBe(3);
    for (const delivery of got) delivery.settle("complete");
    await stage.expectEmpty();
  });

  it("finds a message that was just requeued, 300 times of 300", async () => {
    await stage.publish(1);
    let delivery = await stage.take();
    expect(delivery.redelivered).toBe(false);
    for (let round = 0; round < 300; round++) {
      delivery.settle("requeue");
      delivery = await stage.take();
      expect(delivery.redelivered).toBe(true);
    }
  });

  it("finds a message that was requeued before a trim, ahead of later ones", async () => {
    for (let round = 0; round < 20; round++) {
      await stage.site.publish(`amqp.d.${stage.name}-unwanted`, 1);
      const first = await stage.site.js.lastSequence();
      await stage.publish(2);
      (await stage.take()).settle("requeue");
      await stage.site.js.settled(stage.name);
      const trimmed = stage.site.js.trim(first, () => undefined);
      if (round % 2 === 0) await trimmed;
      const got = [await stage.take(), await stage.take()];
      expect(got.map(numberOf)).toEqual([0, 1]);
      expect(got.map(({ redelivered }) => redelivered)).toEqual([true, false]);
      for (const delivery of got) delivery.settle("complete");
      await trimmed;
    }
    await stage.expectEmpty();
  });

  it("gives each message to one of the callers that come together, and the others nothing", async () => {
    await stage.publish(5);
    const got = await Promise.all(Array.from({ length: 8 }, () => stage.cursor.get()));
    expect(got.map((delivery) => delivery && numberOf(delivery)).sort()).toEqual([
      ...numbers(5),
      ...Array.from({ length: 3 }, () => undefined),
    ]);
    for (const delivery of got) delivery?.settle("complete");
    await stage.expectEmpty();
  });

  it("skips expired messages, and those that no binding holds", async () => {
    await stage.site.widen(stage.name, "d", `${stage.name}-key`);
    await stage.site.publish(`amqp.d.${stage.name}-key`, 5);
    await stage.publish(5, { first: 5, lifetime: 0 });
    await stage.publish(1, { first: 10 });
    expect(numberOf(await stage.take())).toBe(10);
    expect(await stage.cursor.get()).toBeUndefined();
  });

  it("finds the queue empty while a consumer waits for messages", async () => {
    const client = new Client(10);
    stage.subscribe(client);
    await stage.cursor.pulling();
    stage.cursor.stopTimers();
    // A get that waited for the consumer's pull to expire would cause a new pull each time.
    const rounds = 50;
    const nats = await stage.site.connect();
    const pulls = nats.subscribe(`$JS.API.CONSUMER.MSG.NEXT.AMQP.${stage.name}`, { callback: () => undefined });
    await nats.flush();
    for (let round = 0; round < rounds; round++) expect(await stage.cursor.get()).toBeUndefined();
    await nats.drain();
    expect(pulls.getReceived()).toBeLessThan(rounds / 2);
    await stage.publish(1);
    await until(() => client.got.length === 1);
  });

  it("finds a message that was just stored, 500 times of 500", async () => {
    for (let round = 0; round < 500; round++) {
      await stage.publish(1, { first: round });
      expect(await stage.cursor.ready()).toBe(1);
      const delivery = await stage.take();
      expect(numberOf(delivery)).toBe(round);
      delivery.settle("complete");
    }
  });

  it("is done at once without acknowledgement", async () => {
    await stage.publish(1);
    const delivery = (await stage.cursor.get()) as UnackedDelivery;
    stage.cursor.queue.deliveries.acknowledgeWritten(delivery);
    delivery.settle("requeue");
    expect(await stage.cursor.ready()).toBe(0);
    expect(stage.cursor.unackedCount).toBe(0);
    await stage.expectEmpty();
  });
});

describe("beside a consumer that has credit for a whole backlog", () => {
  const BACKLOG = 40_000;

  async function consume(): Promise<void> {
    await stage.publish(BACKLOG);
    const client = new Client(BACKLOG);
    await new Promise((resolve) => {
      client.onDeliver = resolve;
      stage.subscribe(client);
    });
  }

  it("a get takes one of its messages", async () => {
    await consume();
    expect(numberOf(await stage.take())).toBeLessThan(BACKLOG);
  });

  it("a count that looks for an expired head does not wait for its end", async () => {
    const record = stage.cursor.queue.record;
    stage.cursor.queues.queueChanged(
      stage.name,
      (await stage.site.topology.updateQueue(record, { policy: { ttl: 3_600_000 } })) as typeof record,
    );
    await consume();
    expect((await stage.cursor.queue.count()).messages).toBeGreaterThan(0);
  });
});

describe("purge", () => {
  it("removes ready and requeued messages, and spares unacknowledged ones", async () => {
    await stage.publish(3_000);
    const held = [await stage.take(), await stage.take(), await stage.take(), await stage.take()];
    held[0]?.settle("requeue");
    held[2]?.settle("requeue");
    expect(await stage.cursor.purge()).toBe(2_998);
    expect(stage.cursor.unackedCount).toBe(2);
    expect(await stage.cursor.ready()).toBe(0);
    held[1]?.settle("requeue");
    expect(numberOf(await stage.take())).toBe(1);
    expect(await stage.cursor.purge()).toBe(0);
  });

  it("removes expired and unbound messages without counting them", async () => {
    await stage.site.widen(stage.name, "d", `${stage.name}-key`);
    await stage.site.publish(`amqp.d.${stage.name}-key`, 5);
    await stage.publish(4, { lifetime: 1 });
    await stage.publish(3);
    await sleep(5);
    expect(await stage.cursor.purge()).toBe(3);
    await stage.expectEmpty();
  });

  it("continues to serve consumers, which keep their unacknowledged messages", async () => {
    const client = new Client(10);
    stage.subscribe(client);
    await stage.publish(500);
    await until(() => client.got.length === 10);
    expect(await stage.cursor.purge()).toBe(490);
    await stage.publish(20, { first: 500 });
    client.ackAll();
    await until(() => client.got.length === 20);
    client.ackAll();
    await until(() => client.got.length === 30);
    expect(client.numbers).toEqual([...numbers(10), ...numbers(20, 500)]);
    client.ackAll();
    await stage.expectEmpty();
  });

  it("keeps later messages, in order and unflagged", async () => {
    await stage.publish(2_000);
    const purged = stage.cursor.purge();
    await stage.publish(1_000, { first: 2_000 });
    const gone = await purged;
    const client = new Client(5_000);
    stage.subscribe(client);
    await until(() => client.got.length === 3_000 - gone);
    expect(gone).toBeGreaterThanOrEqual(2_000);
    expect(client.numbers).toEqual(numbers(3_000 - gone, gone));
    expect(client.got.filter(({ redelivered }) => redelivered)).toEqual([]);
  });
});

describe("a queue that ends", () => {
  /** The real NATS server; `known` are the queues that were pulled from and not forgotten since. */
  function remembering(known: Set<string>): JetStream {
    return new Proxy<JetStream>(stage.site.js, {
      get: (target, property) => {
        const value: unknown = Reflect.get(target, property, target);
        if (typeof value !== "function") return value;
        return (...parameters: unknown[]) => {
          if (property === "openPull") known.add(parameters[0] as string);
          if (property === "forgetQueue") known.delete(parameters[0] as string);
          return value.apply(target, parameters);
        };
      },
    });
  }

  it.each(["deleted", "close"] as const)(
    "leaves nothing behind in NATS of a gateway that only read it: %s",
    async (end) => {
      const known = new Set<string>();
      const own = stage.site.cursorOn(stage.name, remembering(known));
      await stage.publish(3);
      const client = new Client(1);
      own.subscribe(client, acknowledged(client));
      await until(() => client.got.length === 1);
      await own.get();
      expect([...known]).toEqual([stage.name]);
      if (end === "deleted") own.queues.queueChanged(stage.name, undefined);
      else await own.close();
      expect([...known]).toEqual([]);
      await own.close();
    },
  );
});

describe("the messages that a get and a purge wait for", () => {
  it("are those pending for the queue's consumer, and none older than their binding", async () => {
    const { site, name } = stage;
    const subject = `amqp.${name}-exchange.k`;
    await site.publish(subject, 1);
    await site.bind(name, `${name}-exchange`, "k");
    expect(await stage.cursor.get()).toBeUndefined();
    await site.publish(subject, 1, { first: 1 });
    expect(numberOf(await stage.take())).toBe(1);
  });
});
