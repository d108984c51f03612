// When a gateway counts as dead, whatever NATS's clocks do. `Resident` judges each deletion.
import { deepStrictEqual, fail, ok, rejects } from "node:assert";
import { Client } from "../client.ts";
import { Resident } from "../residents.ts";
import { type Gateway, Site } from "../site.ts";
import { random, sleep, time, until } from "../time.ts";

const HOUR_MS = 3_600_000;
const ALL = ["exclusive", "auto-delete", "expiring"];

/** Two gateways, one of which has a resident. The seed chooses which of them leads, the profile and the moment. */
async function prepare(vhost: string) {
  const site = new Site({ tenants: vhost === "/" ? [] : [vhost], profile: random.pick(["hip", "rabbitmq"]) });
  const gateways = [await site.start(), await site.start()];
  const [home, other] = (random.chance(0.5) ? gateways : gateways.reverse()) as [Gateway, Gateway];
  const resident = await Resident.on(site, home, vhost);
  await sleep(4_000 + 1_000 * random.next());
  return { site, home, other, resident };
}

async function expectKept(resident: Resident) {
  await sleep(15_000);
  deepStrictEqual([resident.remaining, resident.client.isOpen], [ALL, true]);
  await resident.leave();
}

const rulesIn = (vhost: string): Record<string, () => Promise<void>> => ({
  "expiry-kills: steps of NATS's clock delete no queue of a connected client": async () => {
    const { site, home, other, resident } = await prepare(vhost);
    const neighbour = await Resident.on(site, other, vhost);
    // This gateway is slow to replace its expired lease, so that the other one judges it first.
    home.link.distanceMs = 100;
    for (const stepMs of [2_700, 10_000, -HOUR_MS, 3_200, HOUR_MS]) {
      site.nats.stepClocks(stepMs);
      await sleep(5_000 + 1_000 * random.next());
    }
    await Promise.all([resident, neighbour].map(expectKept));
  },

  "absence: a gateway that pauses for eight seconds keeps its clients' queues": async () => {
    const { home, resident } = await prepare(vhost);
    await home.freeze(8_000);
    await expectKept(resident);
  },

  "heap-ignored: a gateway with a large heap keeps its lease through a long garbage collection": async () => {
    const { site, home, resident } = await prepare(vhost);
    const hasLapsed = async (heapMib: number) => {
      site.heapMib = () => heapMib;
      await sleep(2_000);
      await home.freeze(5_000);
      await sleep(1_000);
      return site.faults.some(({ kind }) => kind === "lease-lapsed");
    };
    deepStrictEqual([await hasLapsed(1_000), await hasLapsed(100)], [false, true]);
    await expectKept(resident);
  },

  "absence: the queues of a crashed gateway with a large heap end within 15 seconds": async () => {
    const { site, home, resident } = await prepare(vhost);
    site.heapMib = () => 8_000;
    await sleep(2_000);
    home.kill();
    ok(await until(() => resident.remaining.length === 0, 15_000), `${resident.remaining} remain`);
  },

  "outage-counts: a gateway that returns late from a common outage keeps its clients' queues": async () => {
    const { site, home, resident } = await prepare(vhost);
    home.link.disconnect(26_000);
    await site.nats.restart(20_000);
    await expectKept(resident);
  },

  "absence: a client is closed when its gateway was taken for dead": async () => {
    const { site, home, resident } = await prepare(vhost);
    site.nats.stepClocks(random.pick([0, 10_000, -HOUR_MS]));
    await home.freeze(13_000);
    await sleep(1_000);
    deepStrictEqual([resident.remaining, resident.client.isOpen], [[], false]);
  },

  "silence-forgotten: a crashed gateway's queues end within 15 seconds, also through a rolling restart": async () => {
    const { site, home, other, resident } = await prepare(vhost);
    home.kill();
    const leaving = resident.leave();
    await sleep(6_500);
    await site.start();
    await Promise.all([other.stop(), leaving]);
  },

  "absence: a crashed gateway's client declares its queues again, and keeps them": async () => {
    const { site, home, other, resident } = await prepare(vhost);
    home.kill();
    const crashedAt = time.now;
    await sleep(random.pick([0, 2_000, 5_000]));
    await resident.declare(new Client(site, other, vhost));
    ok(time.now - crashedAt < 6_000, "the client has waited for the gateway's death");
    await sleep(15_000);
    deepStrictEqual(resident.remaining, ALL);
  },

  "absence: an auto-delete queue that is declared again waits for its new consumer": async () => {
    const { site, home, other, resident } = await prepare(vhost);
    home.kill();
    await sleep(6_000);
    await new Client(site, other, vhost).declare(resident.queue("auto-delete"), { autoDelete: true, durable: false });
    await sleep(9_000);
    deepStrictEqual(resident.remaining, ["auto-delete"]);
  },

  "absence: a lease that vanishes early frees no exclusive name": async () => {
    const { site, home, other, resident } = await prepare(vhost);
    void home.freeze(1_500);
    site.nats.stepClocks(10_000);
    await rejects(resident.declare(new Client(site, other, vhost)), /exclusive/);
    await expectKept(resident);
  },

  "start-unproved: a gateway that starts while all leases are missing deletes nothing": async () => {
    const { site, home, other, resident } = await prepare(vhost);
    await other.stop();
    void home.freeze(1_500);
    site.nats.stepClocks(10_000);
    await sleep(100);
    await site.start();
    await expectKept(resident);
  },

  "lease-overdue: a gateway starts after a crash although the clock is an hour earlier": async () => {
    const { site, resident } = await prepare(vhost);
    for (const gateway of site.gateways) gateway.kill();
    site.nats.stepClocks(-HOUR_MS);
    const crashedAt = time.now;
    await site.start();
    ok(time.now - crashedAt < 6_000, "the start has waited for NATS to expire the leases");
    deepStrictEqual(resident.remaining, []);
  },

  "absence: a crash is noticed although the clock was set back": async () => {
    const { site, home, resident } = await prepare(vhost);
    home.kill();
    await sleep(100);
    site.nats.stepClocks(-HOUR_MS);
    await resident.leave();
  },

  "absence: an outage of minutes restarts a queue's idle time": async () => {
    const { site, home } = await prepare(vhost);
    const exists = () => [...site.nats.entries].some(([key, { value }]) => key.endsWith("q.work") && value);
    await new Client(site, home, vhost).declare("work", { policy: { expires: 20_000 } });
    await sleep(15_000);
    await site.nats.restart(120_000);
    await sleep(19_000);
    ok(exists(), "the queue was deleted");
    ok(await until(() => !exists(), 10_000), "the unused queue stays");
  },
});

/** Publishes to a queue with a time to live of 30 s, whose waiting consumer must get every message. */
async function expectNoExpiry(disturb: (site: Site) => void) {
  const site = new Site({ servers: 3, profile: random.pick(["hip", "rabbitmq"]) });
  const [publisher, consumer] = [new Client(site, await site.start()), new Client(site, await site.start())];
  await consumer.declare("work", { policy: { ttl: 30_000 } });
  await consumer.consume("work", 10, (message) => consumer.settle(message, "ack"));
  await sleep(1_000);
  disturb(site);
  await sleep(300);
  for (let count = 0; count < 40; count++) {
    await publisher.publish("", "work");
    await consumer.gateway.run(() => consumer.gateway.hosts.get("/")?.virtualHost.sync());
    await sleep(100);
  }
  deepStrictEqual(new Set(consumer.history.deliveries.map(({ id }) => id)).size, 40);
}

export const ABSENCE_RULES: Readonly<Record<string, () => Promise<void>>> = {
  ...Object.fromEntries(
    ["/", "shop"].flatMap((vhost) =>
      Object.entries(rulesIn(vhost)).map(([name, rule]) => [`${name} (${vhost})`, rule]),
    ),
  ),
  "deletion-unfinished: a new leader finishes the deletions that its predecessor's late writes begin": async () => {
    const site = new Site();
    const gateway = await site.start();
    const client = new Client(site, gateway);
    await client.declare("work");
    await client.bind("work", "key");
    const spec = { name: "events", kind: "fanout", durable: true, autoDelete: false, internal: false, arguments: "" };
    await gateway.run(() => gateway.hosts.get("/")?.virtualHost.declareExchange(spec));
    await sleep(20_000);
    for (const key of ["q.work", "x.events"]) {
      const { value = [], revision = 0 } = site.nats.entries.get(key) ?? {};
      site.nats.write(key, Buffer.from(`${Buffer.from(value)}`.replace('"ready"', '"deleting"')), revision);
      ok(await until(() => site.nats.entries.get(key)?.value === undefined, 15_000), `${key} stays`);
    }
  },
  "former-id-asked: a bind does not wait for a lapsed lease that a late refresh has renewed": async () => {
    const site = new Site();
    const gateways = [await site.start(), await site.start()];
    const client = new Client(site, random.pick(gateways));
    await client.declare("work");
    const leases = () => [...site.nats.entries].filter(([key, { value }]) => key.startsWith("r.") && value);
    const before = leases();
    random.pick(gateways).link.stalledUntil = time.now + 5_000;
    await sleep(25_000);
    const [key, { value = [] }] = before.find(([former]) => !new Map(leases()).has(former)) ?? fail("no lease lapsed");
    site.nats.write(key, Buffer.from(value), 0);
    await sleep(100);
    ok(await Promise.race([client.bind("work", "key").then(() => true), sleep(1_000)]), "the bind is not answered");
  },
  "clocks-mixed: a fast server that leads only the bucket expires no message": () =>
    expectNoExpiry(({ nats }) => nats.stepClocks(45_000, [nats.bucketLeader])),
  "step-unnoticed: a clock that is set back expires no new message": () =>
    expectNoExpiry(({ nats }) => nats.stepClocks(-45_000)),
};
