// Operations beside work that goes on, and dead letters that wait for their share of the window.
import { deepStrictEqual, ok } from "node:assert";
import type { QueuePolicy } from "@amqp/topology";
import { toWord } from "@amqp/translator";
import { Client, type Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import { EXCHANGE } from "../site.ts";
import { random, sleep, until } from "../time.ts";

const BACKLOG = 300;
const PREFETCH = 10;
const BODY_BYTES = 200;
/** The deliveries during a fixed number of round trips. */
const MAX_DELIVERED = 10 * PREFETCH;
const TO_DEAD = { deadLetter: { exchange: "", key: "dead" } };

/** Ends a queue with a dead-letter exchange beside a worker that takes each message as it arrives. */
async function endBesideWorker(end: (client: Client) => Promise<unknown>) {
  const { site, client, connect } = await prepare({ type: "quorum", policy: TO_DEAD });
  await Promise.all(Array.from({ length: BACKLOG }, () => client.publish("", "work")));
  // The model delays single messages by up to 45 ms, which must not amount to many round trips.
  for (const { link } of site.gateways) link.distanceMs = 25;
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
  await client.bind("dead", "dead");
  await Promise.all(Array.from({ length: BACKLOG }, () => client.publish("", "work")));
  const taken: Received[] = [];
  await client.consume("work", BACKLOG, (message) => taken.push(message));
  ok(await until(() => taken.length === BACKLOG, 5_000));
  for (const { link } of site.gateways) Object.assign(link, { windowMessages: 4, distanceMs: 25 });
  for (const message of taken) client.settle(message, "discard");
  await sleep(500);
  return stage;
}

/**
 * The delay queue `wait` passes its messages to the full queue `work`, whose worker makes room between any two counts.
 */
async function scheduleForFullQueue(policy: QueuePolicy) {
  const { site, client, connect } = await prepare({ policy: { maxLength: 100, overflow: "reject-publish" } });
  await client.declare("wait", {
    type: "quorum",
    policy: { ...policy, ttl: 1_000, deadLetter: { exchange: toWord("exchange", EXCHANGE), key: "job" } },
  });
  await client.bind("work", "job");
  // A window of four stores dead letters no faster than the worker takes them, so `work` would never fill.
  for (const { link } of site.gateways)
    Object.assign(link, { windowMessages: random.pick([20, 4_000]), distanceMs: 15 });
  const worker = connect();
  let jobs = 0;
  await worker.consume("work", 3, (message) => {
    jobs++;
    void sleep(40).then(() => worker.settle(message, "ack"));
  });
  return {
    client,
    schedule: (count: number) => Promise.all(Array.from({ length: count }, () => client.publish("", "wait"))),
    async expectFewJobsDuring(most: number, operation: () => Promise<unknown>) {
      const before = jobs;
      await operation();
      ok(jobs - before <= most, `the worker got ${jobs - before} jobs meanwhile`);
    },
  };
}

async function publishBesideFullTarget(policy: QueuePolicy) {
  const { schedule, expectFewJobsDuring } = await scheduleForFullQueue(policy);
  for (let burst = 0; burst < 70; burst++) await expectFewJobsDuring(50, () => schedule(50));
}

export const PROGRESS_RULES: Record<string, () => Promise<void>> = {
  "pace-impatient: a publisher does not outrun a queue that stores 40 dead letters a second": async () => {
    const { site, client } = await prepare({ policy: { ...TO_DEAD, maxLength: 10 } });
    await client.declare("dead");
    let stored = 0;
    site.nats.loses = (subject) => {
      if (subject.endsWith(".dead") && !subject.includes("$pos")) stored++;
      return false;
    };
    for (const { link } of site.gateways) Object.assign(link, { windowMessages: 4, distanceMs: 25 });
    // The publisher may be two rounds of 1,000 ahead.
    for (let sent = 100; sent <= 2_500; sent += 100) {
      await Promise.all(Array.from({ length: 100 }, () => client.publish("", "work")));
      ok(sent - stored <= 2_100, `${stored} dead letters are stored after ${sent} publishes`);
    }
  },

  "a length limit holds while at-least-once keeps expired messages for a full target": async () => {
    const overflow = "reject-publish";
    const limit = random.pick([{ maxLength: 100 }, { maxBytes: 100 * BODY_BYTES }]);
    const { site, client } = await prepare({
      type: "quorum",
      policy: { ...TO_DEAD, ...limit, overflow, ttl: 100, keepsDeadLetters: true },
    });
    await client.declare("dead", { policy: { maxLength: 100, overflow } });
    site.bodyBytes = () => BODY_BYTES;
    let accepted = 0;
    for (let burst = 0; burst < 30; burst++) {
      const publishes = await Promise.all(Array.from({ length: 50 }, () => client.publish("", "work")));
      accepted += publishes.filter(({ outcome }) => outcome === "acked").length;
      await sleep(200);
    }
    // Both queues are full, and 1,000 further dead letters wait.
    deepStrictEqual(accepted, 1_200);
  },

  "consumer-awaited: a publisher waits for no worker of its dead letters' target": () => publishBesideFullTarget({}),

  "a publisher waits for no worker of a target under at-least-once": () =>
    publishBesideFullTarget({ overflow: "reject-publish", keepsDeadLetters: true }),

  "consumer-awaited: a purge waits for no worker of the dead letters' target": async () => {
    const { client, schedule, expectFewJobsDuring } = await scheduleForFullQueue({});
    await schedule(600);
    await sleep(1_500);
    await expectFewJobsDuring(MAX_DELIVERED, () => client.purge("wait"));
  },

  "route-overtakes: an unbind waits for the dead letters that need its binding": async () => {
    const { client } = await rejectSlowly({ deadLetter: { exchange: toWord("exchange", EXCHANGE), key: "dead" } });
    await client.unbind("dead", "dead");
    deepStrictEqual(await client.count("dead"), BACKLOG);
  },

  "bind-stale: a gateway without a lease repeats a bind that its cache has": async () => {
    const { follower, client, connect } = await prepare();
    for (const _ of [1, 2]) await client.bind("work", "key");
    const [other, thawed] = [connect(), follower.freeze(7_000)];
    // After its pause, the gateway reads its client before it hears of the unbind.
    follower.link.distanceMs = 7_500;
    await other.unbind("work", "key");
    follower.link.distanceMs = 0;
    await Promise.all([client.bind("work", "key"), thawed]);
    await other.publish(EXCHANGE, "key");
    deepStrictEqual(await other.count("work"), 1);
  },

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
