// Work that is cut into slices, and what a gateway reads for idle queues. A scenario's name begins with its fault in
// planted.ts.
import { deepStrictEqual, ok } from "node:assert";
import { Client, type Received } from "../client.ts";
import { prepare } from "../prepare.ts";
import type { Site } from "../site.ts";
import { setLimit } from "../source.ts";
import { random, sleep, until } from "../time.ts";

const anyType = () => ({ type: random.pick(["classic", "quorum"] as const) });
const useTinySlices = () => setLimit("src/slices.ts SLICE_ITEMS", random.integer(1, 3));

function store({ nats }: Site, queue: string, count: number) {
  const content = { properties: new Uint8Array(2), body: Buffer.from("x"), format: "amqp-0-9-1" } as const;
  nats.store(Array(count).fill({ ...content, subject: `amqp._.${queue}`, routed: undefined }));
}

/** A gateway whose consumer waits, while a message for another queue is stored every millisecond. */
async function besideTraffic() {
  const prepared = await prepare();
  const { site, client } = prepared;
  const received: string[] = [];
  await client.consume("work", 10, ({ seen }) => received.push(seen.id));
  const flow = async (seconds: number) => {
    for (let step = 0; step < seconds * 2; step++) {
      store(site, "nobody", 500);
      await sleep(500);
    }
  };
  await flow(3);
  return { ...prepared, received, flow };
}

/** An idle queue with a time to live watches the head of its backlog, and must read nothing further. */
async function watchHead(type: "classic" | "quorum") {
  const { site, client, follower, leader, handle, remaining } = await prepare({ type, policy: { ttl: 300_000 } });
  site.bodyBytes = () => 5_000;
  await handle("-".repeat(10));
  await client.count("work");
  await sleep(10_000);
  let reads = 0;
  for (const { jetstream } of [leader, follower]) {
    const { readMessage } = jetstream;
    jetstream.readMessage = (sequence) => readMessage(sequence).finally(() => reads++);
  }
  deepStrictEqual(await client.count("work"), 10);
  await sleep(10_000);
  deepStrictEqual(reads, 0);
  ok((site.nats.consumers.get("work")?.model.state.ackPending ?? 0) <= 1, "it has pulled more than its head");
  deepStrictEqual(await remaining(), "0 1 2 3 4 5 6 7 8 9");
}

export const SLICE_RULES: Readonly<Record<string, () => Promise<void>>> = {
  "slice-overtaken: a waiting consumer gets a sliced requeue in the queue's order": async () => {
    useTinySlices();
    const { client, connect, handle } = await prepare(anyType());
    if (random.chance(0.5)) await connect().count("work");
    await handle("h".repeat(12));
    const [held, received] = [[...client.held], [] as string[]];
    await connect().consume("work", 100, ({ seen }) => received.push(seen.id));
    await sleep(100);
    await client.gateway.run(() => {
      for (const { delivery } of held.toReversed()) delivery.settle("requeue");
    });
    await sleep(1_000);
    deepStrictEqual(
      received,
      held.map(({ seen }) => seen.id),
    );
  },

  "takeover-timeout: an operation waits for as long as a takeover advances": async () => {
    setLimit("consumer/takeover.ts FETCH_MESSAGES", 1);
    const { site, leader, follower, handle } = await prepare({}, { profile: "hip" });
    await handle("h".repeat(150));
    follower.kill();
    const count = new Client(site, leader).count("work");
    const slowDown = async () => {
      for (let step = 0; step < 150; step++) {
        leader.link.delivering.holdBack(400);
        await sleep(400);
      }
    };
    const [ready] = await Promise.all([count, slowDown()]);
    deepStrictEqual(ready, 150);
  },

  "slice-unproved: a count waits for sliced acknowledgements, which then survive a crash": async () => {
    useTinySlices();
    const { client, follower, handle, remaining } = await prepare(anyType());
    await handle("h".repeat(30));
    await follower.run(() => {
      for (const { delivery } of client.held) delivery.settle("complete");
    });
    await client.count("work");
    follower.kill();
    deepStrictEqual(await remaining(), "");
  },

  "slice-unpaced: a gateway sends no further slice while the queue's owner is behind": async () => {
    const { client, leader, follower, connect, handle, remaining } = await prepare(anyType(), {
      profile: random.pick(["hip", "rabbitmq"]),
    });
    await connect().count("work");
    await handle("h".repeat(30));
    useTinySlices();
    const deliveries = [...client.held].map(({ delivery }) => delivery);
    const frozen = leader.freeze(150);
    await follower.run(() => {
      for (const delivery of deliveries) delivery.settle("complete");
    });
    await sleep(100);
    ok(deliveries.filter(({ lapse }) => lapse === "waits").length >= 20, "the owner has been flooded");
    await frozen;
    await client.count("work");
    follower.kill();
    deepStrictEqual(await remaining(), "");
  },

  "slice-leaseless: a gateway that loses its lease between two slices settles nothing more": async () => {
    useTinySlices();
    const { client, follower, handle, remaining } = await prepare(anyType());
    await handle("h".repeat(30));
    const held = [...client.held];
    await follower.run(() => {
      for (const { delivery } of held) delivery.settle("complete");
    });
    const frozen = follower.freeze(20_000);
    ok((await remaining()).endsWith("29!"));
    await frozen;
    await sleep(5_000);
    deepStrictEqual((held.at(-1) as Received).delivery.lapse, "void");
  },

  "slice-joined: a new owner delivers none of the messages that a sliced join has yet to report": async () => {
    const { client, leader, connect, handle, remaining } = await prepare(anyType());
    await connect().count("work");
    await handle(`${"h".repeat(40)}-`);
    useTinySlices();
    leader.kill();
    deepStrictEqual([(await remaining()).replace("!", ""), client.held.size], ["40", 40]);
  },

  "slice-purged: a sliced purge counts every message, and a get receives none of them": async () => {
    useTinySlices();
    const { client, connect, handle, remaining } = await prepare(anyType());
    await handle("h".repeat(20));
    await client.lose();
    deepStrictEqual([(await connect().purge("work")).messages, await remaining()], [20, ""]);
  },

  "an idle classic queue that watches the head of its backlog reads nothing further": () => watchHead("classic"),

  "body-reread: an idle quorum queue that watches the head of its backlog reads nothing further": () =>
    watchHead("quorum"),

  "idle-reads: a gateway whose consumers wait reads no traffic of others, and delays no count and no trim":
    async () => {
      const { site, client, flow } = await besideTraffic();
      let reads = 0;
      site.nats.readByCursor = () => void reads++;
      const { last } = site.nats;
      await flow(3);
      store(site, "nobody", 1_000);
      deepStrictEqual([await client.count("work"), reads], [0, 0]);
      ok(await until(() => site.nats.at(last) === undefined, 15_000), "the trim is held up");
    },

  "gap-occupied: a filtered lane does not skip a message that its cursor has lost": async () => {
    const { site, client, flow, received } = await besideTraffic();
    for (const { model } of site.nats.cursors) model.serve = () => undefined;
    const { id } = await client.publish("", "work");
    await flow(5);
    deepStrictEqual(received, [id]);
  },
};
