// Operations beside work that goes on, and dead letters that wait for their share of the window.
import { deepStrictEqual, ok } from "node:assert";
import type { QueuePolicy } from "@amqp/topology";
import { Client, type Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import { sleep, until } from "../time.ts";

const BACKLOG = 300;
const PREFETCH = 10;
/** The deliveries during a fixed number of round trips. */
const MAX_DELIVERED = 10 * PREFETCH;
const TO_DEAD = { deadLetter: { exchange: "", key: "dead" } };

/** Ends a queue with a dead-letter exchange beside a worker that takes each message as it arrives. */
async function endBesideWorker(end: (client: Client) => Promise<unknown>) {
  const { site, client, connect } = await prepare({ type: "quorum", policy: TO_DEAD });
  await Promise.all(Array.from({ length: BACKLOG }, () => client.publish("", "work")));
  for (const { link } of site.gateways) link.distanceMs = 5;
  const worker = connect();
  let delivered = 0;
  await worker.consume("work", PREFETCH, (message) => {
    delivered++;
    worker.settle(message, "ack");
  });
  ok(await until(() => delivered > 0, 5_000));
  const before = delivered;
  await end(connect());
  ok(delivered - before <= MAX_DELIVERED, `the worker got ${delivered - before} of ${BACKLOG} messages meanwhile`);
}

/** Rejects a backlog, whose owner stores two dead letters in each round trip. */
async function rejectSlowly(policy: QueuePolicy) {
  const stage = await prepare({ type: "quorum", policy });
  const { site, client } = stage;
  await client.declare("dead");
  await Promise.all(Array.from({ length: BACKLOG }, () => client.publish("", "work")));
  const taken: Received[] = [];
  await client.consume("work", BACKLOG, (message) => taken.push(message));
  ok(await until(() => taken.length === BACKLOG, 5_000));
  for (const { link } of site.gateways) Object.assign(link, { windowMessages: 4, distanceMs: 25 });
  for (const message of taken) client.settle(message, "discard");
  await sleep(500);
  return stage;
}

export const PROGRESS_RULES: Record<string, () => Promise<void>> = {
  "purge-chases: a purge does not deliver the backlog first": () => endBesideWorker((client) => client.purge("work")),

  "a deletion does not deliver the backlog first": () => endBesideWorker((client) => client.delete("work")),

  "handover-repeats: an orderly stop stores each waiting dead letter once": async () => {
    const { site, connect } = await rejectSlowly(TO_DEAD);
    for (const gateway of site.gateways.toReversed()) await gateway.stop();
    await site.start();
    await connect().count("work");
    await sleep(30_000);
    deepStrictEqual(await connect().count("dead"), BACKLOG);
  },

  "target-unchecked: at-least-once keeps the dead letters whose target goes while they wait": async () => {
    const { site, leader, client } = await rejectSlowly({
      ...TO_DEAD,
      overflow: "reject-publish",
      keepsDeadLetters: true,
    });
    const stored = new Set<string>();
    const operator = new Client(site, leader);
    const collect = (): Promise<unknown> => operator.consume("dead", BACKLOG, ({ seen }) => stored.add(seen.id));
    await collect();
    await operator.delete("dead");
    await sleep(15_000);
    await client.declare("dead");
    await collect();
    // Only the dead letters on their way to NATS ended with the first target.
    ok(await until(() => stored.size > BACKLOG - PREFETCH, 30_000), `${stored.size} of ${BACKLOG} have arrived`);
  },

  "a deletion waits for no dead letters that wait for their share of the window": async () => {
    const { client, connect } = await rejectSlowly(TO_DEAD);
    await client.delete("unread");
    const stored = await connect().count("dead");
    ok(stored < BACKLOG / 2, `${stored} of ${BACKLOG} dead letters were stored first`);
  },
};
