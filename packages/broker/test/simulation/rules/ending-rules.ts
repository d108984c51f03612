// A queue stores the dead letters that it owes before it ends, and says so if it cannot.
import { deepStrictEqual, ok, rejects } from "node:assert";
import type { QueuePolicy } from "@amqp/topology";
import type { QueueSpec } from "../../../../core/src/ports/virtual-host.ts";
import { Client, type Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import { hasWarnedOfLoss } from "../queue-lives.ts";
import { setLimit } from "../source.ts";
import { random, sleep, time, until } from "../time.ts";

const MESSAGES = 8;
const DELAY: QueuePolicy = { ttl: 3_000, expires: 5_000 };
const AT_LEAST_ONCE: QueuePolicy = { overflow: "reject-publish", keepsDeadLetters: true };

/** The queue `work` has more messages than it turns into dead letters at once. */
async function filled({ policy, ...flags }: Partial<QueueSpec> = {}) {
  setLimit("owner/dying-entries.ts MAX_ATTEMPTS", 1);
  setLimit("state/queue-state.ts MAX_DYING", 3);
  const spec = { ...flags, policy: { ...policy, deadLetter: { exchange: "", key: "dead" } } };
  const stage = await prepare(spec);
  const { site, client, connect } = stage;
  await client.declare("dead");
  site.bodyBytes = () => 2_000;
  for (let index = 0; index < MESSAGES; index++) await client.publish("", "work", policy?.maxPriority && index % 3);
  return {
    ...stage,
    spec,
    /** Takes all messages. Resolves to a function that rejects them, and cancels the consumer. */
    async takeAll(consumer = client, count = MESSAGES) {
      const taken: Received[] = [];
      const cancel = await consumer.consume("work", count, (message) => taken.push(message));
      ok(await until(() => taken.length === count, 5_000));
      return () => {
        for (const message of taken) consumer.settle(message, "discard");
        return cancel();
      };
    },
    /** NATS answers no dead letter for that long. */
    beginOutage(ms: number) {
      const end = time.now + ms;
      site.nats.loses = (subject) => subject.endsWith(".dead") && !subject.includes("$pos") && time.now < end;
    },
    async expectAllArrive() {
      ok(await until(() => !site.hasQueue("work"), 120_000), "the queue has not ended");
      deepStrictEqual([await connect().count("dead"), hasWarnedOfLoss("work")], [MESSAGES, false]);
    },
    async expectGivenUp(afterMs: number) {
      await sleep(afterMs - 500);
      ok(site.hasQueue("work"), "the queue has not waited");
      ok(await until(() => !site.hasQueue("work") && hasWarnedOfLoss("work"), 4_000), "the queue has not given up");
    },
  };
}
type Stage = Awaited<ReturnType<typeof filled>>;

async function rejectedInFullStorage(spec: Partial<QueueSpec>): Promise<Stage> {
  const stage = await filled(spec);
  const rejectAll = await stage.takeAll();
  stage.site.setFull(true);
  await rejectAll();
  return stage;
}

const ENDINGS: Record<string, { spec: Partial<QueueSpec>; end(stage: Stage): unknown }> = {
  "an exclusive queue": { spec: { exclusive: true }, end: ({ client }) => client.lose() },
  "an auto-delete queue": { spec: { autoDelete: true }, end: () => undefined },
  "a deleted queue": { spec: {}, end: ({ client }) => client.delete("work").catch(() => undefined) },
};

const rulesOfEndings = Object.entries(ENDINGS).map(([kind, { spec, end }]) => {
  const begin = async (fault: (stage: Stage) => void) => {
    const stage = await filled(spec);
    const rejectAll = await stage.takeAll();
    fault(stage);
    rejectAll().catch(() => undefined);
    end(stage);
    return stage;
  };
  return {
    [`ending-unfinished: ${kind} keeps its rejected messages through an outage`]: async () => {
      await (await begin((stage) => stage.beginOutage(20_000))).expectAllArrive();
    },
    [`ending: ${kind} goes on waiting under the next leader`]: async () => {
      const stage = await begin((each) => each.beginOutage(15_000));
      await sleep(4_000);
      stage.leader.kill();
      await stage.expectAllArrive();
    },
    [`ending: ${kind} keeps the rejections that arrive while their gateway's lease lapses`]: async () => {
      await (await begin(({ follower }) => void follower.freeze(random.pick([2_800, 4_500, 7_000])))).expectAllArrive();
    },
    [`ending: a declaration waits for ${kind}, and creates a new one`]: async () => {
      const stage = await begin((each) => each.beginOutage(8_000));
      await sleep(1_000);
      const next = new Client(stage.site, stage.follower);
      await next.declare("work", stage.spec);
      deepStrictEqual(await next.count("dead"), MESSAGES);
      await next.publish("", "work");
      await sleep(15_000);
      deepStrictEqual(await next.count("work"), 1);
    },
  };
});

export const ENDING_RULES: Readonly<Record<string, () => Promise<void>>> = {
  ...Object.assign({}, ...rulesOfEndings),

  "ending: a deleted queue gives up after ten seconds of full storage": async () => {
    const { client, expectGivenUp } = await rejectedInFullStorage({});
    void client.delete("work");
    await expectGivenUp(10_000);
  },

  "ending-gives-up: an exclusive queue waits for room, and is locked meanwhile": async () => {
    const { site, client, connect, spec, expectAllArrive } = await rejectedInFullStorage({ exclusive: true });
    void client.lose();
    await sleep(15_000);
    await rejects(connect().declare("work", spec), /exclusive/);
    await sleep(60_000);
    site.setFull(false);
    await expectAllArrive();
  },

  "ending-gives-up: an auto-delete queue waits for room": async () => {
    const { site, expectAllArrive } = await rejectedInFullStorage({ autoDelete: true });
    await sleep(70_000);
    site.setFull(false);
    await expectAllArrive();
  },

  "ending-gives-up: a declaration keeps an auto-delete queue that waits for room": async () => {
    const { site, connect, spec } = await rejectedInFullStorage({ autoDelete: true });
    const next = connect();
    await next.declare("work", spec);
    site.setFull(false);
    await sleep(30_000);
    deepStrictEqual([await next.count("dead"), await next.count("work")], [MESSAGES, 0]);
  },

  "ending: anybody can delete a closed connection's queue that waits for room": async () => {
    const { site, client, connect } = await rejectedInFullStorage({ exclusive: true });
    await rejects(connect().delete("work"), /exclusive/);
    void client.lose();
    await sleep(15_000);
    await connect().delete("work");
    ok(await until(() => !site.hasQueue("work") && hasWarnedOfLoss("work"), 1_000));
  },

  "waiting-uncounted: if-empty keeps a queue whose dead letters wait for their target": async () => {
    const { client, connect, takeAll } = await filled({ type: "quorum", policy: AT_LEAST_ONCE });
    await client.delete("dead");
    await (await takeAll())();
    await rejects(connect().delete("work", { ifEmpty: true }), /not empty/);
    await client.declare("dead");
    await sleep(5_000);
    deepStrictEqual(await client.count("dead"), MESSAGES);
  },

  "expiry-unfinished: an unused delay queue keeps its due messages through an outage": async () => {
    const stage = await filled({ policy: DELAY });
    stage.beginOutage(45_000);
    await stage.expectAllArrive();
  },

  "expiry-unfinished: an unused queue with priorities waits as long as the storage is full": async () => {
    const stage = await filled({ policy: { ...DELAY, maxPriority: 2 } });
    stage.site.setFull(true);
    await sleep(70_000);
    stage.site.setFull(false);
    await stage.expectAllArrive();
  },

  // The queue's messages expire in full storage, and the queue itself two seconds later. A deletion gives such dead
  // letters up after ten seconds, but no client waits for an expiry.
  "expiry-gives-up: an unused queue waits as long as the storage is full": async () => {
    const stage = await filled({ policy: DELAY });
    stage.site.setFull(true);
    await sleep(30_000);
    stage.site.setFull(false);
    await stage.expectAllArrive();
  },

  // The target is missing when the messages are rejected, so no queue takes the first attempt of their dead letters.
  "target-unawaited: at-least-once keeps rejected messages until their target exists": async () => {
    const { client, takeAll } = await filled({ type: "quorum", policy: AT_LEAST_ONCE });
    await client.delete("dead");
    await (await takeAll())();
    await sleep(5_000);
    await client.declare("dead");
    await sleep(5_000);
    deepStrictEqual(await client.count("dead"), MESSAGES);
  },

  // The queue gets a length limit during an outage. It gives up only its first three messages, and is then congested.
  // When their dead letters are stored, the purge has to wait for further rounds, because it removes the other messages
  // over the limit without theirs.
  "one-round: a purge waits for all dead letters of a congested queue": async () => {
    const { client, beginOutage } = await filled();
    for (let index = 0; index < 3 * MESSAGES; index++) await client.publish("", "work");
    beginOutage(5_000);
    await client.setPolicy("work", { "max-length": 1 });
    await sleep(2_000);
    await client.purge("work");
    deepStrictEqual(await client.count("dead"), 4 * MESSAGES - 1);
  },

  // The queue has more messages than its owner keeps in memory, so a cursor measures it when it gets a limit. One
  // delivery of that cursor is lost, and the later ones arrive. Without the lost message, the queue would keep one too
  // many, which the purge would remove without its dead letter.
  "gap-unmeasured: a length limit counts a message that was lost on its way to the backlog's reader": async () => {
    setLimit("state/queue-state.ts MAX_SMALL_QUEUE_MESSAGES", 1);
    setLimit("state/pull-policy.ts REMOVAL_BATCH", 1);
    const { site, client } = await filled({ type: "quorum" });
    const { nats } = site;
    const lost = nats.above(["amqp._.work"], 0).at(-2);
    let isLost = false;
    nats.losesDelivery = ({ sequence }, consumer) => {
      if (isLost || sequence !== lost?.sequence || !nats.cursors.has(consumer)) return false;
      isLost = true;
      return true;
    };
    await client.setPolicy("work", { "max-length": MESSAGES - 2 });
    await client.purge("work");
    ok(isLost, "no cursor has read the backlog");
    deepStrictEqual(await client.count("dead"), 2);
  },

  "ending: a use during the wait keeps an unused queue": async () => {
    const { client, spec, beginOutage } = await filled({ policy: DELAY });
    beginOutage(9_000);
    await sleep(7_000);
    await client.declare("work", spec);
    await client.publish("", "work");
    await sleep(10_000);
    deepStrictEqual(await client.count("dead"), MESSAGES + 1);
  },

  "ending: an unused queue gives a missing target up": async () => {
    const stage = await filled({ type: "quorum", policy: { ...DELAY, ...AT_LEAST_ONCE } });
    await stage.client.delete("dead");
    await stage.expectGivenUp(15_000);
  },

  "ending: a repeated declaration waits too": async () => {
    const { client, connect, spec, takeAll, beginOutage } = await filled();
    for (const _ of [1, 2]) await client.declare("work", spec);
    beginOutage(8_000);
    await (await takeAll())();
    void connect().delete("work");
    await sleep(500);
    await client.declare("work", spec);
    deepStrictEqual([await client.count("dead"), await client.count("work")], [MESSAGES, 0]);
  },

  "ending: an exclusive queue's name is free although its deletion has not reached the leader": async () => {
    const { site, client, connect, spec } = await filled({ exclusive: true });
    await rejects(connect().declare("work", spec), /exclusive/);
    site.nats.delayOf = (question) => (question === "lead.deleteOwned" ? 5_000 : 0);
    void client.lose();
    await sleep(100);
    await connect().declare("work", spec);
  },

  "ending: a dead gateway's exclusive queue does not wait": async () => {
    const { site, follower, takeAll } = await filled({ exclusive: true });
    const rejectAll = await takeAll();
    site.setFull(true);
    await rejectAll();
    follower.kill();
    ok(await until(() => !site.hasQueue("work"), 15_000));
  },

  "ending: the rejections of a consumer that came during the wait count too": async () => {
    const stage = await filled({ autoDelete: true });
    stage.beginOutage(10_000);
    await (await stage.takeAll(stage.client, 1))();
    await stage.client.lose();
    await (await stage.takeAll(stage.connect(), MESSAGES - 1))();
    await stage.expectAllArrive();
  },

  "rejections-unasked: rejections that were lost on their way to the owner count too": async () => {
    const stage = await filled();
    // A consumer without credit keeps the queue on the leader, so that the rejections have to cross gateways.
    await stage.connect().consume("work", 0, () => undefined);
    const rejectAll = await stage.takeAll();
    stage.site.nats.losesFrame = () => true;
    void rejectAll();
    await sleep(50);
    stage.site.nats.losesFrame = () => false;
    await stage.connect().delete("work");
    await stage.expectAllArrive();
  },

  "ending: publishers do not prolong a deletion": async () => {
    const { site, client, connect } = await filled({ policy: { maxLength: 2 } });
    void connect().delete("work");
    for (let bursts = 0; site.hasQueue("work"); bursts++) {
      ok(bursts < 300, "the queue is still there");
      await Promise.all([1, 2].map(() => client.publish("", "work")));
    }
  },

  "ending: a purge spares the dead letters of expired messages": async () => {
    const { client, beginOutage } = await filled({ policy: { ttl: 1_000 } });
    beginOutage(5_000);
    await sleep(2_000);
    await client.purge("work");
    deepStrictEqual(await client.count("dead"), MESSAGES);
  },

  "ending: a purge in full storage reports the dead letters of the messages over a limit": async () => {
    const { site, client } = await filled();
    site.setFull(true);
    await client.setPolicy("work", { "max-length": 1 });
    await sleep(2_000);
    await client.purge("work");
    ok(hasWarnedOfLoss("work"), "the purge has not warned");
  },

  "ending: a non-durable queue reports the dead letters that a restart takes": async () => {
    const { site, takeAll, restartAll, beginOutage } = await filled({ durable: false });
    beginOutage(60_000);
    await (await takeAll())();
    await restartAll();
    deepStrictEqual([site.hasQueue("work"), hasWarnedOfLoss("work")], [false, true]);
  },
};
