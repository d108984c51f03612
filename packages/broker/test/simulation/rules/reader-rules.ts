// One order of events for each rule of the reader (docs/contributors/design/reader.md). A name begins with its fault in
// planted.ts.
import { deepStrictEqual, ok } from "node:assert";
import "./allowance-laws.ts";
import type { Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import { EXCHANGE, type Settings, type Site } from "../site.ts";
import { setLimit } from "../source.ts";
import { random, sleep, until } from "../time.ts";

const stored = ({ nats }: Site) => nats.messages.filter(({ subject }) => !subject.includes("$")).length;

/** The owner has the head of both priority levels, and NATS is slow to deliver a second urgent message. */
async function consumeBehindSlowNats(settings: Settings) {
  const { site, client, connect, handle } = await prepare({ policy: { maxPriority: 1 } }, settings);
  await client.publish("", "work", 1);
  await client.consume("work", 1, () => undefined);
  await handle("-");
  await client.publish("", "work", 1);
  await sleep(100);
  const slow = [...site.nats.cursors, ...site.nats.consumers.values()].map(
    ({ model }) => [model, model.serve] as const,
  );
  for (const [model] of slow) model.serve = () => undefined;
  await connect().publish("", "work", 1);
  const keys: string[] = [];
  await client.consume("work", 10, ({ seen }) => keys.push(seen.routingKey));
  await sleep(100);
  for (const [model, serve] of slow) {
    model.serve = serve;
    model.serve();
  }
  await sleep(1_000);
  deepStrictEqual(keys, ["work", "work", "key"]);
}

/** The follower consumes from its queue among other traffic, until its lane has filters. */
async function filterLane(keys: readonly string[] = []) {
  setLimit("reader/lane.ts FILTER_COST_MESSAGES", 4);
  const { site, client } = await prepare();
  for (const key of keys) await client.bind("work", key);
  const received: string[] = [];
  await client.consume("work", 1_000, ({ seen }) => received.push(seen.id));
  for (let round = 0; round < 12; round++) for (const queue of ["unread", "work"]) await client.publish("", queue);
  ok(
    await until(
      () => received.length === 12 && [...site.nats.cursors].some(({ spec }) => spec.filters[0] !== ">"),
      500,
    ),
    "no filters",
  );
  return { site, client, received };
}

export const READER_RULES: Readonly<Record<string, () => Promise<void>>> = {
  "filter-outdated: a lane with filters misses no message of a new binding": async () => {
    const { client, received } = await filterLane();
    await client.bind("work", "new");
    const ids = [(await client.publish(EXCHANGE, "new")).id, (await client.publish("", "work")).id];
    await sleep(3_000);
    deepStrictEqual(received.slice(12), ids);
  },

  "cursor-outdated: a backlog's cursor lists no message beyond one of a new binding": async () => {
    setLimit("reader/seek.ts LIST_MESSAGES", 4);
    setLimit("reader/stream-reader.ts NEAR_SEQUENCES", 0);
    setLimit("reader/stream-reader.ts SEEK_COST_MESSAGES", 0);
    setLimit("reader/bodies.ts BATCH_MESSAGES", 2);
    setLimit("reader/backlog-cursors.ts MAX_BYTES", 1_500);
    const { site, client, connect, restartAll } = await prepare();
    const ids: string[] = [];
    const publish = async (rounds: number) => {
      const publisher = connect();
      for (let round = 0; round < rounds; round++) {
        for (let other = 0; other < 10; other++) await publisher.publish("", "unread");
        ids.push((await publisher.publish("", "work")).id);
      }
    };
    await client.count("unread");
    await publish(100);
    await restartAll();
    const [consumer, received] = [connect(), [] as Received[]];
    await consumer.consume("work", 10, (message) => received.push(message));
    await until(() => received.length === 10, 5_000);
    ok(
      [...site.nats.cursors].some(({ spec }) => spec.filters.includes("amqp._.work")),
      "the backlog has no cursor",
    );
    await consumer.bind("work", "new");
    ids.push((await consumer.publish(EXCHANGE, "new")).id);
    await publish(1);
    for (let settled = 0; await until(() => received.length > settled, 5_000); settled++)
      consumer.settle(received[settled] as Received, "ack");
    deepStrictEqual(
      received.map(({ seen }) => seen.id),
      ids,
    );
  },

  "standby-late: a queue takes no list that begins above its position": async () => {
    setLimit("reader/stream-reader.ts NEAR_SEQUENCES", 0);
    setLimit("reader/stream-reader.ts STANDBY_COST_MESSAGES", 0);
    const { client, connect, restartAll } = await prepare();
    for (let round = 0; round < 40; round++) {
      if (round === 20) await client.purge("work");
      for (const queue of ["work", "unread"]) await client.publish("", queue);
    }
    await restartAll();
    const counter = connect();
    deepStrictEqual([await counter.count("work"), await counter.count("unread")], [20, 40]);
  },

  "standby-outgrown: queues that are counted one by one while their backlog grows read its start once": async () => {
    setLimit("reader/stream-reader.ts NEAR_SEQUENCES", 0);
    setLimit("reader/stream-reader.ts STANDBY_COST_MESSAGES", 0);
    setLimit("reader/stream-reader.ts MAX_IDLE_TICKS", 0);
    const { site, client, connect, publish, restartAll } = await prepare();
    const queues = ["a", "b", "c", "d"];
    for (const queue of queues) {
      await client.declare(queue, {});
      await client.bind(queue, "key");
    }
    for (let count = 0; count < 20; count++) await publish(client);
    await restartAll();
    const counter = connect();
    const { nats } = site;
    const newConsumer = nats.newConsumer.bind(nats);
    let fromStart = 0;
    nats.newConsumer = (spec) => {
      if (spec.queue === "$cursor" && (spec.startsAbove ?? 0) < 20) fromStart++;
      return newConsumer(spec);
    };
    for (const [round, queue] of queues.entries()) {
      deepStrictEqual(await counter.count(queue), 20 + 10 * round);
      for (let count = 0; count < 10; count++) await publish(counter);
      // The lane closes.
      await sleep(1_100);
    }
    deepStrictEqual(fromStart, 1);
  },

  "a lane with too many filters reads whole exchanges, and so no checkpoints": async () => {
    setLimit("reader/stream-reader.ts MAX_LANE_FILTERS", 2);
    const { site, client, received } = await filterLane(["one", "other"]);
    const filters = [...site.nats.cursors].flatMap(({ spec }) => spec.filters).filter((filter) => filter !== ">");
    deepStrictEqual(
      filters.map((filter) => /^amqp\.[^.]+\.>$/.test(filter)),
      [true, true],
    );
    await client.publish(EXCHANGE, "unbound");
    const { id } = await client.publish(EXCHANGE, "one");
    await sleep(3_000);
    deepStrictEqual(received.slice(12), [id]);
  },

  "filter-joined: a queue that joins a lane gets the messages that its filters have left out": async () => {
    const { client, received } = await filterLane();
    await client.consume("unread", 1_000, ({ seen }) => received.push(seen.id));
    await sleep(3_000);
    deepStrictEqual(received.length, 24);
  },

  // A count waits for the stream's end, which the lane's filters hide. The gap is too short to be worth a search, so
  // the lane drops its filters. The first messages that it then reads are all for another queue, and must not make it
  // set the filters again, because each further search would only drop them.
  "filter-restored: a lane that drops its filters reads up to the stream's end before it sets them again": async () => {
    const { site, client } = await filterLane();
    const { jetstream } = client.gateway;
    const { openCursor } = jetstream;
    let unfilteredCursors = 0;
    jetstream.openCursor = (filters, ...others) => {
      if (filters[0] === ">") unfilteredCursors++;
      return openCursor(filters, ...others);
    };
    const other = site.nats.messages.findLast(({ subject }) => subject === "amqp._.unread");
    site.nats.store(Array(200).fill(other));
    deepStrictEqual(await client.count("work"), 0);
    ok(unfilteredCursors === 1, `the lane has dropped its filters ${unfilteredCursors} times`);
  },

  "binding-unannounced: an owner that hears of a binding late still gets the messages that were routed by it":
    async () => {
      const { site, client, connect } = await prepare();
      const received: string[] = [];
      await client.consume("work", 10, ({ seen }) => received.push(seen.id));
      // A first delivery waits for a checkpoint.
      await client.publish("", "work");
      await sleep(1_000);
      received.length = 0;
      client.gateway.link.publishing.holdBack(500);
      const binding = connect().bind("work", "new");
      const isOpen = () =>
        [...site.nats.entries].filter(
          ([key, { value = [] }]) => key.startsWith("b.work.") && !`${Buffer.from(value)}`.includes("until"),
        ).length === 2;
      ok(await until(isOpen, 5_000));
      const { id } = await connect().publish(EXCHANGE, "new");
      await binding;
      await sleep(1_000);
      deepStrictEqual(received, [id]);
    },

  "doubt-displaces: acknowledgements that an owner's crash has lost push out no held message": async () => {
    setLimit("state/queue-state.ts MAX_SMALL_QUEUE_MESSAGES", 1);
    setLimit("state/pull-policy.ts REMOVAL_BATCH", 1);
    const { site, follower, client, handle, remaining } = await prepare({ policy: { maxLength: 2 } });
    // The leader may own a queue with a limit at first. A consumer draws the queue to the gateway that will crash.
    const cancel = await client.consume("work", 0, () => undefined);
    await sleep(5_000);
    await cancel();
    await handle("h");
    site.nats.loses = (subject) => subject.includes("$pos");
    await handle("aaaa");
    follower.kill();
    site.nats.loses = () => false;
    await sleep(10_000);
    ok((await remaining()).startsWith("0!"));
  },

  "full-blocks: a stream that refuses checkpoints delivers, and a crash then flags every delivery": async () => {
    const { site, follower, client, handle, remaining } = await prepare();
    setLimit("reader/allowance.ts MAX_AHEAD", 1);
    await handle("---");
    site.nats.isFull = true;
    for (const _ of "abc") await client.get("work");
    follower.kill();
    deepStrictEqual(await remaining(), "0! 1! 2!");
  },

  "word-ignored: a stream that refuses checkpoints is trimmed on the owner's word": async () => {
    const { site, client, handle } = await prepare();
    await client.delete("unread");
    await handle("---");
    site.nats.isFull = true;
    await client.consume("work", 10, (message) => client.settle(message, "ack"));
    ok(await until(() => stored(site) === 0, 20_000));
  },

  "backlog-flagged: a gateway's crash flags its deliveries, and not the whole backlog": async () => {
    setLimit("reader/allowance.ts MIN_AHEAD", 4);
    const { follower, client, handle, remaining } = await prepare();
    await handle("------");
    await client.get("work");
    follower.kill();
    deepStrictEqual(await remaining(), "0! 1! 2! 3! 4 5");
  },

  "allowance-exceeded: a new owner delivers no more than the stored checkpoint allows": async () => {
    const { site, handle, restartAll, connect, remaining } = await prepare();
    await handle("a-");
    await restartAll();
    await site.start();
    const holder = connect();
    await holder.get("work");
    holder.gateway.kill();
    deepStrictEqual(await remaining(), "1!");
  },

  "end-unreached: a count does not wait for last messages that were deleted before the reader saw them": async () => {
    const { site, client, handle } = await prepare();
    await handle("-");
    await client.publish(EXCHANGE, "unbound");
    site.nats.remove(({ subject }) => subject.endsWith("unbound"), false);
    deepStrictEqual(await client.count("work"), 1);
  },

  "trimmed-returns: a new owner ignores what a lagging server still has of the trimmed messages": async () => {
    const { site, follower, client, handle, remaining } = await prepare({}, { servers: 3 });
    await client.delete("unread");
    await handle("aa");
    for (const server of site.nats.servers) void site.nats.lag(server, 60_000);
    await follower.stop();
    ok(await until(() => site.nats.messages.length === 0, 30_000));
    deepStrictEqual(await remaining(), "");
  },

  "late-checkpoint: a former owner's late checkpoint undoes no acknowledgement": async () => {
    const { site, follower, client, handle, remaining } = await prepare();
    await handle("a");
    await client.count("work");
    const early = site.nats.messages.filter(({ subject }) => subject.endsWith("$pos.work")).slice(0, 1);
    deepStrictEqual(early.length, 1);
    await handle("a");
    await follower.stop();
    await sleep(3_000);
    site.nats.store(early);
    // The compaction has its turn.
    await sleep(random.pick([0, 90_000]));
    deepStrictEqual(await remaining(), "");
  },

  "cut-vouches: a checkpoint that was cut short confirms no acknowledgement": async () => {
    setLimit("storage/checkpoints.ts MAX_BYTES", 105);
    const { client, handle, restartAll, remaining } = await prepare();
    await handle("ha".repeat(8));
    await client.count("work");
    await restartAll();
    deepStrictEqual(await remaining(), "0! 2! 4! 6! 8! 10! 12! 14!");
  },

  "record-removed: a transaction's record stays until a stored checkpoint has passed it": async () => {
    const { site, follower, client, handle, remaining } = await prepare();
    await handle("h");
    site.nats.loses = (subject) => subject.includes("$pos");
    await client.move([...client.held][0] as Received, "unread");
    await client.consume("work", 1, () => undefined);
    await sleep(90_000);
    follower.kill();
    site.nats.loses = () => false;
    deepStrictEqual(await remaining(), "");
  },

  "rollback-trims: the messages of a queue whose record a rollback has lost stay for a while": async () => {
    const { site, handle } = await prepare();
    await handle("--");
    for (const gateway of site.gateways) await gateway.stop();
    for (const key of site.nats.entries.keys()) if (/^[qb]\./.test(key)) site.nats.entries.delete(key);
    site.settings = { flaggedUpTo: site.nats.last };
    await site.start();
    await sleep(60_000);
    deepStrictEqual(stored(site), 2);
  },

  "level-unknown: a priority level whose contents are unknown blocks the lower ones": async () => {
    setLimit("reader/lane.ts WINDOW_BYTES", 1);
    const { client, connect, handle } = await prepare({ policy: { maxPriority: 1 } });
    const keys: string[] = [];
    await client.consume("work", 5, ({ seen }) => keys.push(seen.routingKey));
    await handle("-".repeat(10));
    ok(await until(() => keys.length === 5, 5_000));
    // Three urgent messages fill what the level reads ahead, so its lane stops before the fourth.
    for (let count = 0; count < 3; count++) await client.publish("", "work", 1);
    await handle("-".repeat(100));
    await connect().publish("", "work", 1);
    await sleep(5_000);
    for (const message of [...client.held]) client.settle(message, "ack");
    await sleep(5_000);
    deepStrictEqual(keys.slice(5), ["work", "work", "work", "work", "key"]);
  },

  "a new consumer waits for an urgent message that another gateway has confirmed": () => consumeBehindSlowNats({}),

  "level-behind: the new consumer of a replicated queue waits for a confirmed urgent message": () =>
    consumeBehindSlowNats({ replicatesClassicQueues: true }),

  "mode-first: a conversion to the reader stores what only the consumer knew": async () => {
    const { site, handle, restartAll, remaining } = await prepare({}, { replicatesClassicQueues: true });
    await handle("haha-");
    site.settings = {};
    await restartAll();
    ok(await until(() => site.nats.consumers.size === 0, 10_000));
    deepStrictEqual(await remaining(), "0! 2! 4");
  },

  "range-lost: settled messages between two others stay settled through a second restart": async () => {
    const { handle, restartAll, remaining } = await prepare();
    await handle("hah");
    for (const _ of "ab") {
      await restartAll();
      deepStrictEqual(await remaining(), "0! 2!");
    }
  },
};
