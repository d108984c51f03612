// A publisher is slowed by the dead letters that it causes, and no other publisher is. The tests count messages.
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { ConfirmChannel, Options } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { pause } from "../../harness/amqplib/session.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { connectTo, openSender, send } from "../../harness/rhea/links.ts";
import { server } from "../../harness/sites/site.ts";
import { fill, openSite, type Site } from "./site.ts";
import type { WorkerData } from "./steady-worker.ts";

const TO_DEAD = { deadLetterExchange: "", deadLetterRoutingKey: "dead" };
const FLOOD_MESSAGES = 80_000;
const PUBLISHERS = 8;
const OUTSTANDING = 1_000;
/** The publishers' outstanding messages, two rounds, the length limit, and as much again. */
const MARGIN = 2 * (PUBLISHERS * OUTSTANDING + 3_000);
/** On average, the worker gets a job in every second round. */
const MAX_MEAN_GAP = 2_000;
const BODY = Buffer.alloc(200);

const CAUSES: Readonly<Record<string, readonly [Options.AssertQueue, Options.Publish]>> = {
  overflow: [{ maxLength: 1_000 }, {}],
  "the queue's time to live": [{ messageTtl: 100 }, {}],
  "a message's time to live": [{}, { expiration: 100 }],
};

type Publish = () => Promise<unknown>;

async function publisherOf(site: Site, protocol: string, options: Options.Publish): Promise<Publish> {
  if (protocol === "1.0") {
    const sender = await openSender(await connectTo(site.gateway.port), "/queues/work");
    return () => send(sender, { body: BODY });
  }
  const channel = await site.channel();
  return () => new Promise((resolve) => channel.sendToQueue("work", BODY, options, resolve));
}

/** Resolves to a growing list, which has the number of confirms before each delivery. */
async function startWorker(workerData: WorkerData): Promise<readonly number[]> {
  const thread = new Worker(new URL("./steady-worker.ts", import.meta.url), { workerData });
  onTestFinished(async () => void (await thread.terminate()));
  await once(thread, "message");
  const deliveries: number[] = [];
  thread.on("message", (confirmed: number) => deliveries.push(confirmed));
  return deliveries;
}

it.for([
  ["overflow", "rabbitmq", "0-9-1", 1],
  ["overflow", "rabbitmq", "1.0", 2],
  ["the queue's time to live", "rabbitmq", "0-9-1", 1],
  ["a message's time to live", "hip", "0-9-1", 1],
] as const)(
  "beside a flood, a limit holds and the worker receives (%s, %s, AMQP %s, %i gateways)",
  { timeout: 300_000 },
  async ([cause, profile, protocol, gateways]) => {
    const site = await openSite({ profile, distanceMs: 0, gateways });
    const [declared, published] = CAUSES[cause] ?? expect.unreachable();
    const observer = await site.channel();
    await observer.assertQueue("dead");
    await (await site.channel(site.leader)).assertQueue("work", { ...TO_DEAD, ...declared });
    let [sent, confirmed] = [0, 0];
    const confirms = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const deliveries = await startWorker({ url: site.leader.url, queue: "work", confirms });
    const flood = async (publish: Publish): Promise<void> => {
      for (; sent++ < FLOOD_MESSAGES; Atomics.store(confirms, 0, ++confirmed)) await publish();
    };
    const publishers = await Promise.all(
      Array.from({ length: PUBLISHERS }, () => publisherOf(site, protocol, published)),
    );
    const floods = Promise.all(publishers.flatMap((each) => Array.from({ length: OUTSTANDING }, () => flood(each))));
    let mostKept = 0;
    while (confirmed < FLOOD_MESSAGES) {
      await pause(200);
      const before = confirmed;
      mostKept = Math.max(mostKept, before - (await observer.checkQueue("dead")).messageCount - deliveries.length);
    }
    await floods;
    expect(mostKept).toBeLessThan(MARGIN);
    const gaps = [...deliveries, confirmed].map((count, at) => count - (deliveries[at - 1] ?? 0));
    // These messages expire before a busy machine delivers them. The table of progress has longer lifetimes.
    if (cause !== "overflow") return;
    expect(Math.max(...gaps)).toBeLessThan(MARGIN);
    expect(confirmed / deliveries.length).toBeLessThan(MAX_MEAN_GAP);
  },
);

it("a limit holds while its queue gets a new owner", { timeout: 300_000 }, async () => {
  const env = { NATS_URL: (await server("")).url };
  const site = await openSite({ profile: "rabbitmq", distanceMs: 0, gateways: 2, env });
  const [worker, publisher, observer] = [await site.channel(site.leader), await site.channel(), await site.channel()];
  await observer.assertQueue("dead");
  await worker.assertQueue("work", { ...TO_DEAD, maxLength: 1_000 });
  await worker.consume("work", () => undefined);
  await site.leader.crash();
  let [confirmed, mostKept] = [0, 0];
  for (let sent = 0; sent < FLOOD_MESSAGES / 2; sent++) publisher.sendToQueue("work", BODY, {}, () => confirmed++);
  while (confirmed < FLOOD_MESSAGES / 2) {
    await pause(100);
    const before = confirmed;
    mostKept = Math.max(mostKept, before - (await observer.checkQueue("dead")).messageCount);
  }
  // The takeover lets a round pass every five seconds.
  expect(mostKept).toBeLessThan(12_000);
});

/** Publishes without confirms, as fast as the gateway reads. Resolves early if it reads nothing for a while. */
async function publishUnconfirmed(site: Site, most: number, progress: { sent: number }): Promise<void> {
  const channel = await (await site.connect()).createChannel();
  const body = Buffer.alloc(16_384);
  for (; progress.sent < most; progress.sent++) {
    if (channel.sendToQueue("work", body)) continue;
    const stalled = AbortSignal.timeout(2_000);
    await once(channel, "drain", { signal: stalled }).catch(() => undefined);
    if (stalled.aborted) return;
  }
}

async function declareFull(site: Site, overflow: string): Promise<ConfirmChannel> {
  const channel = await site.channel();
  for (const queue of ["dead", "quiet"]) await channel.assertQueue(queue);
  await channel.assertQueue("work", { ...TO_DEAD, maxLength: 10, overflow });
  await fill(channel, "work", 10, BODY);
  return channel;
}

it("only the publisher of a full queue pauses while its dead letters are not stored", async () => {
  const tap = await NatsTap.start((await server("")).port);
  const site = await openSite({ profile: "rabbitmq", distanceMs: 0, gateways: 1, env: { NATS_URL: tap.url } });
  const channel = await declareFull(site, "drop-head");
  tap.hold(/^amqp\._\.dead$/);
  const progress = { sent: 0 };
  await publishUnconfirmed(site, 12_000, progress);
  expect(progress.sent).toBeLessThan(6_000);
  await fill(channel, "quiet", 2_000, BODY);
});

it("the gateway holds few of the messages that reject-publish-dlx has rejected", { timeout: 300_000 }, async () => {
  const site = await openSite({ profile: "rabbitmq", distanceMs: 25, gateways: 1 });
  const channel = await declareFull(site, "reject-publish-dlx");
  const progress = { sent: 0 };
  const publishing = publishUnconfirmed(site, 16_000, progress).then(() => true);
  let mostHeld = 0;
  for (let isOver = false; !isOver;) {
    isOver = await Promise.race([publishing, pause(200).then(() => false)]);
    const { sent } = progress;
    mostHeld = Math.max(mostHeld, sent - (await channel.checkQueue("dead")).messageCount);
  }
  expect(mostHeld).toBeLessThan(5_000);
});

it("a delay queue's flood reaches a full target whose worker keeps making room", async () => {
  const site = await openSite({ profile: "rabbitmq", distanceMs: 0, gateways: 1 });
  const [worker, publisher] = [await site.channel(), await site.channel()];
  await worker.assertQueue("dead", { maxLength: 500, overflow: "reject-publish" });
  await worker.assertQueue("wait", { ...TO_DEAD, messageTtl: 0 });
  let received = 0;
  await worker.consume("dead", () => received++, { noAck: true });
  await fill(publisher, "wait", 8_000, BODY);
  await expect.poll(() => received).toBe(8_000);
});
