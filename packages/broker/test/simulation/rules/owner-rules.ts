// Scenarios for a queue's owner, its takeover and its sessions. A name with a colon begins with its fault in
// planted-owner.ts.

import { deepStrictEqual, ok, rejects } from "node:assert";
import { Crashes } from "../../../../core/src/gateways/crashes.ts";
import { DeadGateways } from "../../../../core/src/leader/dead-gateways.ts";
import type { QueueSpec } from "../../../../core/src/ports/virtual-host.ts";
import { CheckpointPace } from "../../../../core/src/queue/checkpoint-pace.ts";
import { LocalQueues } from "../../../../core/src/queue/local-queues.ts";
import { Client, type Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import type { Gateway } from "../site.ts";
import { random, sleep, until } from "../time.ts";

type Prepared = Awaited<ReturnType<typeof prepare>>;
type Prepare = (spec?: Partial<QueueSpec>) => Promise<Prepared>;
type Scenarios = Record<string, () => Promise<void>>;

/** A purge or a takeover takes about this long. */
const OPERATION_MS = 15;
/** A run injects its fault once in each of so many parts of the operation. */
const OPERATION_PARTS = 3;
/** By then a lease has expired, and the next owner has taken over. */
const RECOVERY_MS = 10_000;

const FAULTS = {
  crash: (gateway: Gateway) => gateway.kill(),
  stop: (gateway: Gateway) => gateway.stop(),
  freeze: (gateway: Gateway) => gateway.freeze(5_000),
};

const withConsumer: Prepare = (spec) => prepare(spec, { keepsClassicConsumers: true });
const withQuorum: Prepare = (spec) => prepare({ ...spec, type: "quorum" });

/** Plays the script several times, each with a new site and a later moment of an operation. */
async function atMoments(open: Prepare, script: (prepared: Prepared, momentMs: number) => Promise<void>) {
  for (let part = 0; part < OPERATION_PARTS; part++) {
    const prepared = await open();
    await script(prepared, ((part + random.next()) * OPERATION_MS) / OPERATION_PARTS);
    for (const gateway of prepared.site.gateways) gateway.kill();
  }
}

/** Makes the client's gateway the owner of the queue, and returns that gateway's internal state. */
async function own(client: Client) {
  const { of } = LocalQueues.prototype;
  const used: LocalQueues[] = [];
  LocalQueues.prototype.of = function (queue) {
    used.push(this);
    return of.call(this, queue);
  };
  await client.count("work").finally(() => Object.assign(LocalQueues.prototype, { of }));
  const queues = used.find((each) => each.find("work")?.claim.owner !== undefined);
  const queue = queues?.find("work");
  ok(queues && queue, "the queue has no owner");
  return { queues, queue };
}

/** Checks that a consumer on another gateway than the owner's receives each message once and in order. */
async function consumeWithLosses({ site, client, connect }: Prepared, loss: "losesFrame" | "losesDelivery") {
  // A consumer without credit keeps the queue on its gateway.
  await client.count("work");
  await client.consume("work", 0, () => undefined);
  const consumer = connect();
  const published: string[] = [];
  const received: string[] = [];
  await consumer.consume("work", random.pick([3, 50]), (message) => {
    received.push(message.seen.id);
    consumer.settle(message, "ack");
  });
  await sleep(100);
  site.nats[loss] = () => random.chance(0.3);
  while (published.length < 20) published.push((await client.publish("", "work")).id);
  site.nats[loss] = () => false;
  await sleep(RECOVERY_MS);
  deepStrictEqual(received, published);
  await consumer.lose();
  deepStrictEqual(await client.count("work"), 0);
}

const rulesWith = (open: Prepare): Scenarios => ({
  "handover-lost: the next owner knows how often a message has failed": async () => {
    const { follower, handle, connect } = await open();
    await handle("h-");
    await follower.stop();
    const next = connect();
    deepStrictEqual((await next.get("work"))?.delivery.deliveryCount, 1);
    deepStrictEqual((await next.get("work"))?.seen.redelivered, false);
  },

  "owner-stale: an owner whose lease has lapsed ends, and delivers none of its successor's messages": async () => {
    const { site, follower, client, handle, remaining } = await open();
    await handle("h");
    client.settle([...client.held][0] as Received, "requeue");
    const { queue } = await own(client);
    const frozen = follower.freeze(RECOVERY_MS);
    deepStrictEqual(await remaining(), "0!");
    await frozen;
    await sleep(2_000);
    ok(queue.claim.owner === undefined, "two gateways own the queue");
    deepStrictEqual((await new Client(site, follower).get("work"))?.seen.id, undefined);
  },

  "census-skipped: a new owner waits for a slow gateway to report its deliveries": async () => {
    const { site, follower, client, handle, remaining } = await open();
    await handle("--");
    await client.count("work");
    const holder = new Client(site, await site.start());
    await holder.get("work");
    void holder.gateway.freeze(1_000);
    await follower.stop();
    deepStrictEqual(await remaining(), "1");
  },

  "frame-lost: lost frames between gateways lose and reorder no message": async () =>
    consumeWithLosses(await open(), "losesFrame"),

  "delivery-lost: lost deliveries of JetStream lose and reorder no message": async () =>
    consumeWithLosses(await open(), "losesDelivery"),

  "last-checkpoint: a stop stores the latest acknowledgements": async () => {
    const { leader, handle, restartAll, remaining } = await open();
    await leader.stop();
    await handle("haaa");
    await restartAll();
    deepStrictEqual(await remaining(), "0!");
  },

  "held-settled: a checkpoint settles no message that a client holds": async () => {
    const { client, handle, restartAll, remaining } = await open();
    await handle("hah");
    await client.count("work");
    await restartAll();
    deepStrictEqual(await remaining(), "0! 2!");
  },

  "acks-forgotten: the owner repeats the acknowledgements that a killed server has lost": async () => {
    const { site, handle, remaining } = await open();
    await handle("haaa");
    await site.nats.restart(50, true);
    await sleep(3_000);
    deepStrictEqual(await remaining(), "");
  },

  ...Object.fromEntries(
    Object.entries(FAULTS).map(([name, strike]) => [
      `a purge counts its messages across a ${name} of the owner`,
      () =>
        atMoments(open, async ({ follower, client, handle, connect }, momentMs) => {
          await handle("-----");
          await client.count("work");
          void sleep(momentMs).then(() => void strike(follower));
          deepStrictEqual(await connect().purge("work"), { messages: 5 });
          deepStrictEqual(await connect().count("work"), 0);
        }),
    ]),
  ),

  "a purge counts the deliveries of a crashed owner if it has removed them": () =>
    atMoments(open, async ({ follower, handle, connect }, momentMs) => {
      await handle("hhh--");
      void sleep(momentMs).then(() => follower.kill());
      const { messages } = await connect().purge("work");
      await sleep(RECOVERY_MS);
      deepStrictEqual(messages + (await connect().count("work")), 5);
    }),

  "a purge counts a message that returns just before the owner crashes or freezes": () =>
    atMoments(open, async ({ follower, client, handle, connect }, momentMs) => {
      await handle("h----");
      const strike = random.pick([FAULTS.crash, FAULTS.freeze]);
      void sleep(momentMs).then(() => client.settle([...client.held][0] as Received, "requeue"));
      void sleep(momentMs + random.pick([1, 2, 4])).then(() => strike(follower));
      const { messages } = await connect().purge("work");
      await sleep(RECOVERY_MS);
      deepStrictEqual(messages + (await connect().count("work")), 5);
    }),

  "concurrent gets are answered in order": async () => {
    const { client, handle, connect } = await open();
    await handle("--------");
    await client.count("work");
    const getter = connect();
    await Promise.all(Array.from({ length: 8 }, () => sleep(random.next() * 5).then(() => getter.get("work"))));
    const { deliveries, publishes } = getter.history;
    deepStrictEqual(
      deliveries.map(({ id }) => id),
      publishes.map(({ id }) => id),
    );
  },

  "an owner that stops during its takeover hands the delivery counts over": () =>
    atMoments(open, async ({ site, follower, handle, connect }, momentMs) => {
      await handle("h");
      const second = await site.start();
      await follower.stop();
      new Client(site, second).count("work").catch(() => undefined);
      await sleep(momentMs);
      await second.stop();
      deepStrictEqual((await connect().get("work"))?.delivery.deliveryCount, 1);
    }),

  "a lost session releases its reservation": async () => {
    const { site, client, connect } = await open({ policy: { maxLength: 3, overflow: "reject-publish" } });
    await client.count("work");
    const outcomes = [(await connect().publish("", "work")).outcome];
    site.nats.losesFrame = () => true;
    void sleep(500).then(() => Object.assign(site.nats, { losesFrame: () => false }));
    for (const _ of "abc") outcomes.push((await client.publish("", "work")).outcome);
    deepStrictEqual(outcomes, ["acked", "acked", "acked", "nacked"]);
  },
});

const named = (suffix: string, scenarios: Scenarios): Scenarios =>
  Object.fromEntries(Object.entries(scenarios).map(([name, run]) => [`${name}, ${suffix}`, run]));

async function forgetPosition(durable: boolean) {
  const { site, client, handle, connect } = await withConsumer({ durable });
  const { queues, queue } = await own(client);
  await handle("a");
  await connect().consume("work", 0, () => undefined);
  ok(await until(() => queue.claim.owner === undefined, RECOVERY_MS), "the queue has not moved");
  ok(queues.position("work")?.settledUpTo, "the former owner has no position");
  // Changes the record as the leader does when it restores a filter.
  const { value = [], revision = 0 } = site.nats.entries.get("q.work") ?? {};
  const record = { ...JSON.parse(`${Buffer.from(value)}`), epoch: undefined, restoredAt: revision };
  site.nats.write("q.work", Buffer.from(JSON.stringify(record)), revision);
  await sleep(200);
  deepStrictEqual(queues.position("work"), undefined);
}

async function moveWithoutCheckpoint(refusesHandover: boolean) {
  const { site, follower, client, handle, connect, remaining } = await withConsumer();
  const { queue } = await own(client);
  await handle("--");
  site.nats.isFull = true;
  site.nats.refusesKey = (key) => key === "q.work" || (refusesHandover && key === "fleet");
  const { delivery } = (await client.get("work")) as Received;
  await follower.run(() => delivery.settle("release"));
  // A gateway reports its settlements for less time than this.
  await sleep(30_000);
  const { owner } = queue.claim;
  await connect().consume("work", 0, () => undefined);
  while (queue.claim.owner === owner) await sleep(1);
  site.nats.consumers.delete("work");
  site.nats.refusesKey = () => false;
  await sleep(RECOVERY_MS);
  deepStrictEqual(await remaining(), "0! 1");
}

export const OWNER_RULES: Readonly<Scenarios> = {
  ...named("with the reader", rulesWith(prepare)),
  ...named("with a consumer in memory", rulesWith(withConsumer)),
  ...named("in a quorum queue", rulesWith(withQuorum)),

  "a former owner of a queue with checkpoints forgets its position after a lost filter": () => forgetPosition(true),
  "a former owner of a queue without checkpoints forgets its position after a lost filter": () => forgetPosition(false),
  "a queue that moves while NATS refuses the checkpoint flags its repeats": () => moveWithoutCheckpoint(false),
  "a queue that moves while NATS also refuses the handover flags its repeats": () => moveWithoutCheckpoint(true),

  "a rejection that two owners receive around a lost consumer makes one dead letter": () =>
    atMoments(
      () => withConsumer({ policy: { deadLetter: { exchange: "", key: "unread" } } }),
      async ({ site, follower, client, connect }, momentMs) => {
        await client.publish("", "work");
        await client.count("work");
        const holder = connect();
        const message = (await holder.get("work")) as Received;
        site.nats.consumers.delete("work");
        void sleep(momentMs).then(() => holder.settle(message, "discard"));
        await follower.stop();
        await sleep(RECOVERY_MS);
        deepStrictEqual([await holder.count("work"), await holder.count("unread")], [0, 1]);
      },
    ),

  "stop-not-last: a crash flags its deliveries although another gateway stopped during a lapse": async () => {
    const { site, leader, follower, connect, publish, remaining } = await prepare();
    const frozen = follower.freeze(RECOVERY_MS);
    await sleep(RECOVERY_MS - 2_000);
    await leader.stop();
    await frozen;
    await sleep(RECOVERY_MS);
    const client = connect();
    await publish(client);
    await client.get("work");
    follower.kill();
    await sleep(RECOVERY_MS);
    await site.start();
    deepStrictEqual(await remaining(), "0!");
  },

  "a gateway does no work for a queue until it has a lease again": async () => {
    // The client has to stay connected until the count has timed out.
    const { site, follower, client, connect, publish } = await prepare({}, { natsTimeout: 60_000 });
    const { queue } = await own(client);
    await client.consume("work", 10, () => undefined);
    const { claim } = queue;
    const { resolve } = claim;
    let claims = 0;
    claim.resolve = () => {
      claims++;
      return resolve.call(claim);
    };
    site.nats.refusesKey = (_, link) => link === follower.link;
    ok(await until(() => claim.owner === undefined, RECOVERY_MS), "the lease has not lapsed");
    await publish(connect());
    await rejects(
      follower.run(() => queue.count()),
      /this gateway has no lease/,
    );
    deepStrictEqual([claims, client.held.size], [0, 0]);
    site.nats.refusesKey = () => false;
    ok(await until(() => client.held.size === 1, RECOVERY_MS), "the consumer receives nothing");
  },

  "crash-unreported: a gateway that starts before a crash is recorded flags what was delivered": async () => {
    const { site, follower, handle } = await prepare();
    await handle("h");
    const { record } = Crashes.prototype;
    Crashes.prototype.record = () => sleep(20_000);
    try {
      follower.kill();
      await sleep(4_500);
    } finally {
      Crashes.prototype.record = record;
    }
    const client = new Client(site, await site.start());
    deepStrictEqual((await client.get("work"))?.seen.redelivered, true);
  },

  // A former leader's late update takes a filter from the consumer, which then skips a message. The checkpoint passes
  // that message. The leader replaces the consumer, but the owner's watch of the topology lags. Its next pull reaches
  // the new consumer while it still trusts the checkpoint.
  "skipped-discarded: a message that a replaced consumer had skipped does not count as settled": async () => {
    const { site, client, publish } = await prepare({}, { keepsClassicConsumers: true });
    const { nats } = site;
    const received: Received[] = [];
    await client.consume("work", 1, (message) => received.push(message));
    const consumer = nats.consumers.get("work");
    ok(consumer !== undefined);
    consumer.spec = { ...consumer.spec, filters: ["amqp._.work"] };
    await publish(client);
    const skipped = nats.last;
    for (let count = 0; count < 2; count++) await client.publish("", "work");
    ok(await until(() => received.length === 1, RECOVERY_MS), "the consumer receives nothing");
    client.settle(received[0] as Received, "ack");
    ok(await until(() => received.length === 2, RECOVERY_MS), "the consumer receives nothing");
    // The gateways watch in the order of their starts.
    const resume = nats.holdWatcher(1);
    const isReplaced = () => nats.consumers.get("work")?.spec.deliversAll === true;
    ok(await until(isReplaced, RECOVERY_MS), "the leader has not replaced the consumer");
    client.settle(received[1] as Received, "ack");
    await sleep(200);
    resume();
    await sleep(5_000);
    deepStrictEqual(received[2]?.delivery.sequence, skipped);
  },

  // The gateway is cut off, so its owner ends with an acknowledgement that no checkpoint has. A late event then makes
  // that owner take one more step. A checkpoint's timer from that step could outlast the gateway.
  "checkpoint-after-end: an owner that has ended schedules no checkpoint": async () => {
    const { client, follower, handle } = await prepare();
    await handle("h");
    const { owner } = (await own(client)).queue.claim;
    follower.link.disconnect(60_000);
    client.settle([...client.held][0] as Received, "ack");
    await sleep(RECOVERY_MS);
    const { add } = CheckpointPace.prototype;
    let scheduled = 0;
    CheckpointPace.prototype.add = () => void scheduled++;
    await follower.run(() => owner?.gatewayExpired());
    await sleep(1_000);
    CheckpointPace.prototype.add = add;
    ok(scheduled === 0, "the ended owner has scheduled a checkpoint");
  },

  "a queue that is declared after a kill of NATS and a gateway flags nothing, and keeps its length limit": async () => {
    const { site, follower, connect, publish, remaining } = await prepare();
    follower.kill();
    await site.nats.restart(50, /* isKilled */ true);
    await sleep(8_000);
    const client = connect();
    await client.delete("work");
    await client.declare("work", { type: "quorum" });
    await client.bind("work", "key");
    for (let count = 0; count < 3; count++) await publish(client);
    await client.setPolicy("work", { "max-length": 2 });
    deepStrictEqual(await remaining(), "1 2");
  },

  "restart-unreported: a leader that started after a kill of NATS and a gateway flags what was delivered": async () => {
    const { site, leader, follower, client, handle, remaining } = await prepare({}, { profile: "hip" });
    await handle("-");
    await sleep(1_000);
    await client.get("work");
    follower.kill();
    const { flagAll } = DeadGateways.prototype;
    DeadGateways.prototype.flagAll = () => Promise.resolve();
    try {
      await site.nats.restart(50, /* isKilled */ true);
      // The new gateway starts before or after the killed one's lease has expired.
      await sleep(random.pick([500, 5_000]));
      await site.start();
    } finally {
      DeadGateways.prototype.flagAll = flagAll;
    }
    await leader.stop();
    await sleep(5_000);
    deepStrictEqual(await remaining(), "0!");
  },
};
