// The bytes that a gateway reads and keeps, and those that NATS stores. A scenario's name begins with its fault in
// planted.ts.
import { deepStrictEqual, ok } from "node:assert";
import type { Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import { EXCHANGE, type Site, violate } from "../site.ts";
import { setLimit } from "../source.ts";
import { random, sleep } from "../time.ts";

const BALLAST = {
  subject: "amqp._.unread",
  properties: new Uint8Array(2),
  body: Buffer.alloc(1_000_000),
  format: "amqp-0-9-1",
  routed: undefined,
} as const;
const MAX_BALLAST_READS = 10;

/**
 * Stores 30 MB that no client takes, under the law that no cursor reads more than a third of it. Returns the total of
 * reads.
 */
export function storeBallast({ nats }: Site) {
  const reads = new Map<unknown, number>();
  nats.readByCursor = ({ subject }, cursor) => {
    if (subject !== BALLAST.subject) return;
    reads.set(cursor, (reads.get(cursor) ?? 0) + 1);
    if (reads.get(cursor) === MAX_BALLAST_READS + 1) violate("a cursor reads the bodies of another queue's backlog");
  };
  nats.store(Array(30).fill(BALLAST));
  return () => [...reads.values()].reduce((sum, each) => sum + each, 0);
}

const recordOf = ({ nats }: Site, prefix: string) =>
  JSON.parse(`${Buffer.from([...nats.entries].findLast(([key]) => key.startsWith(prefix))?.[1].value ?? [])}`);
const storedOn = ({ nats }: Site, subject: string) => nats.above([subject], 0).length;
const anyType = () => ({ type: random.pick(["classic", "quorum"] as const) });

export const COST_RULES: Readonly<Record<string, () => Promise<void>>> = {
  "bodies-listed: a queue behind another one's backlog reads none of its bodies": async () => {
    setLimit("storage/header-scan.ts MAX_SEARCHED_SUBJECTS", 0);
    const { site, client, handle, restartAll, remaining } = await prepare();
    await client.bind("work", "*.paid");
    const reads = storeBallast(site);
    await handle("--");
    await restartAll();
    deepStrictEqual([await remaining(), reads()], ["0 1", 0]);
  },

  "bodies-between: a backlog's cursor does not read another queue's large messages in between": async () => {
    setLimit("storage/header-scan.ts MAX_SEARCHED_SUBJECTS", 0);
    const { site, client, handle, remaining } = await prepare();
    await client.bind("work", "*.paid");
    await handle("-".repeat(300));
    storeBallast(site);
    await handle("--");
    await client.count("work");
    await sleep(10_000);
    deepStrictEqual((await remaining()).split(" ").length, 302);
  },

  "view-kept: a held message keeps only its own bytes": async () => {
    const { client, handle } = await prepare(anyType());
    await handle("h");
    await sleep(2_000);
    for (const { delivery } of client.held) deepStrictEqual(delivery.body.buffer.byteLength, delivery.body.length);
  },

  "expiring-unwatched: messages expire without a consumer, also after a restart, and an empty queue is left alone":
    async () => {
      const { site, client, restartAll } = await prepare(anyType());
      site.expiration = () => 20_000;
      for (const priority of [0, 9]) await client.publish("", "work", priority);
      await restartAll();
      await sleep(10_000);
      deepStrictEqual(storedOn(site, "amqp._.>"), 2);
      await sleep(25_000);
      deepStrictEqual(storedOn(site, "amqp._.>"), 0);
      await sleep(95_000);
      deepStrictEqual(
        [
          storedOn(site, "amqp._.>"),
          JSON.parse(`${Buffer.from(site.nats.entries.get("q.work")?.value ?? [])}`).hasExpiring,
        ],
        [0, undefined],
      );
    },

  "gap-joined: a rebound key keeps its backlog in a short record, and gets nothing from between its bindings":
    async () => {
      const { site, client, publish, remaining } = await prepare(anyType());
      for (let round = 0; round < 60; round++) {
        await client.bind("work", "key");
        await publish(client);
        await client.unbind("work", "key");
        await client.publish(EXCHANGE, round === 5 ? "key" : "other");
      }
      await sleep(1_000);
      ok(recordOf(site, "b.work.").intervals.length < 25, "the record has an interval for each round");
      deepStrictEqual(await remaining(), Array.from({ length: 60 }, (_, index) => index).join(" "));
    },

  "held-unbound: a rebound key keeps only the intervals of its unsettled messages": async () => {
    const { site, client, handle, remaining, restartAll } = await prepare(anyType());
    for (let round = 0; round < 60; round++) {
      await client.bind("work", "key");
      await handle(round % 30 === 0 ? "h" : "a");
      await client.unbind("work", "key");
      await client.publish(EXCHANGE, "key");
    }
    await sleep(1_000);
    ok(recordOf(site, "b.work.").intervals.length < 25, "the record has an interval for each round");
    await restartAll();
    deepStrictEqual(await remaining(), "0! 30!");
  },

  "confirmed-uncounted: a repeated declaration counts all that its gateway has confirmed": async () => {
    const { client, publish } = await prepare();
    for (let count = 1; count < 6; count++) {
      client.gateway.link.delivering.holdBack(50);
      await publish(client);
      deepStrictEqual((await client.declare("work")).messages, count);
    }
  },

  "failures-forgotten: a quorum queue on the reader keeps its delivery counts, and crashes add none": async () => {
    const { site, client, handle, connect } = await prepare({ type: "quorum" }, { checkpointsQuorumQueues: true });
    await handle("--");
    for (const _ of [1, 2]) client.settle((await client.get("work")) as Received, "requeue");
    await client.count("work");
    for (const _ of [1, 2, 3]) {
      for (const gateway of site.gateways) gateway.kill();
      await site.start();
      const next = connect();
      const got = [await next.get("work"), await next.get("work")];
      deepStrictEqual([got.map((each) => each?.delivery.deliveryCount), site.nats.consumers.size], [[2, 0], 0]);
      await sleep(1_000);
    }
  },
};
