// An instant that a gateway remembers keeps its meaning when NATS's clock steps.
import { deepStrictEqual } from "node:assert";
import type { QueueSpec } from "../../../../core/src/ports/virtual-host.ts";
import { Client } from "../client.ts";
import { prepare } from "../prepare.ts";
import { record, Site } from "../site.ts";
import { random, sleep } from "../time.ts";

const HOUR_MS = 3_600_000;
/** By then every gateway has heard the new time, and has a lease again. */
const NOTICED_MS = 8_000;
/** Longer than AMQP_NATS_TIMEOUT. */
const CLOSED_AFTER_MS = 35_000;

/** Each gateway hears the stream's time. A real one polls the stream, which the model leaves out. */
async function readStream({ gateways }: Site) {
  for (const gateway of gateways) await gateway.run(() => gateway.jetstream.streamState());
}

/** The seed chooses the queue's type. */
async function prepareQueue(policy: NonNullable<QueueSpec["policy"]>) {
  const prepared = await prepare({ policy, type: random.pick(["classic", "quorum"]) }, { servers: 3 });
  await prepared.client.count("work");
  await readStream(prepared.site);
  return prepared;
}

/** Steps the clock that stamps the messages. The leases stay, so no takeover clears the owner's memory. */
function stepStreamClock({ nats }: Site, ms: number) {
  nats.stepClocks(ms, [nats.streamLeader]);
}

async function expectWaitingServed(stepMs: number, { prefetch, pauseMs }: { prefetch: number; pauseMs: number }) {
  const { site, client, connect, publish } = await prepareQueue({ ttl: 0 });
  const consumer = random.pick([client, connect()]);
  let received = 0;
  await consumer.consume("work", prefetch, (message) => {
    received++;
    consumer.settle(message, "ack");
  });
  // The queue moves to the consumer's gateway meanwhile, unless the seed makes it move during the publishes.
  await sleep(pauseMs > 0 ? 5_000 : random.integer(100, 5_000));
  stepStreamClock(site, stepMs);
  await sleep(pauseMs);
  for (let count = 0; count < 20; count++) {
    await publish(client);
    await sleep(100);
  }
  await sleep(1_000);
  deepStrictEqual(received, 20);
  await consumer.lose();
  await publish(connect());
  await sleep(100);
  deepStrictEqual(await connect().count("work"), 0);
}

async function expectStandbyOrder(stepMs: number, { hasTakeover }: { hasTakeover: boolean }) {
  const { site, leader, follower, connect, publish } = await prepareQueue({ isSingleActive: true });
  const [active, early, late] = [connect(), new Client(site, await site.start()), new Client(site, leader)];
  for (const each of [active, early]) await each.consume("work", 1, () => undefined);
  stepStreamClock(site, stepMs);
  await sleep(NOTICED_MS);
  await late.consume("work", 1, () => undefined);
  if (hasTakeover) await follower.stop();
  await sleep(2_000);
  await active.lose();
  await publish(late);
  await sleep(1_000);
  deepStrictEqual([early.held.size, late.held.size], [1, 0]);
}

const rulesFor = (direction: string, stepMs: number): Record<string, () => Promise<void>> => ({
  [`instant-stale: a waiting consumer gets messages with a time to live of 0 after a step ${direction}`]: () =>
    expectWaitingServed(stepMs, { prefetch: 100, pauseMs: NOTICED_MS }),
  [`instant-stale: credit counts although its gateway has not noticed a step ${direction}`]: () =>
    expectWaitingServed(stepMs, { prefetch: 1, pauseMs: 0 }),
  [`instant-stale: standby consumers keep their order after a step ${direction}`]: () =>
    expectStandbyOrder(stepMs, { hasTakeover: false }),
  [`instant-stale: a new owner learns the order of standby consumers after a step ${direction}`]: () =>
    expectStandbyOrder(stepMs, { hasTakeover: true }),

  [`instant-stale: a timer from before a step ${direction} delays no expiry`]: async () => {
    const { site, client, handle } = await prepareQueue({
      ttl: 60_000,
      deadLetter: { exchange: "", key: "dead" },
    });
    await client.declare("dead");
    await client.consume("dead", 10, () => undefined);
    await handle("-");
    await sleep(100);
    await client.purge("work");
    stepStreamClock(site, stepMs);
    await readStream(site);
    site.expiration = () => 200;
    await handle("-");
    await sleep(1_000);
    deepStrictEqual(client.held.size, 1);
  },
});

export const CLOCK_RULES: Readonly<Record<string, () => Promise<void>>> = {
  "ttl: a waiting consumer gets messages with a time to live of 0 while their queue moves": async () => {
    const { client, connect, publish } = await prepareQueue({ ttl: 0 });
    const consumer = random.pick([client, connect()]);
    await consumer.consume("work", 1_000, () => undefined);
    await sleep(500);
    for (let count = 0; count < 150; count++) await Promise.all([publish(client), sleep(25)]);
    await sleep(1_000);
    deepStrictEqual(consumer.held.size, 150);
  },
  "tenant-stays-failed: a tenant serves again after a step has ended all leases at once": async () => {
    const site = new Site({ tenants: ["shop"] });
    await site.start();
    await site.start();
    for (let step = 0; step < 3; step++) {
      await sleep(NOTICED_MS);
      site.nats.stepClocks(HOUR_MS, site.nats.servers);
      await sleep(CLOSED_AFTER_MS);
    }
    deepStrictEqual(
      record.lines.filter((line) => line.includes("closing the connections")),
      [],
    );
  },
  ...rulesFor("back", -HOUR_MS),
  ...rulesFor("forward", HOUR_MS),
};
