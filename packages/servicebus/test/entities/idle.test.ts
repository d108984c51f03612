// AutoDeleteOnIdle on two gateways, with a clock of their own.

import type { Link } from "@amqp/engine10";
import { fake, quietLog } from "@amqp/harness/fake.ts";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { releaseAll } from "@amqp/harness/owned.ts";
import { connect } from "@nats-io/transport-node";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { Verdicts, type VerdictsParts } from "../../../core/src/gateways/verdicts.ts";
import type { Gateways } from "../../../core/src/ports/gateways.ts";
import { pathOf } from "../../src/descriptions/addresses.ts";
import { Entities } from "../../src/entities/entities.ts";
import { IDLE_SWEEP_INTERVAL_MS, IdleEntities } from "../../src/entities/idle.ts";
import { type EntityRecord, EntityRecords } from "../../src/entities/records.ts";
import { Store } from "../../src/nats/store.ts";

const log = quietLog;

interface LocalGateway {
  readonly store: Store;
  readonly records: EntityRecords;
  readonly entities: Entities;
  readonly idle: IdleEntities;
  readonly close: (storesUse?: boolean) => Promise<void>;
}

let nats: NatsServer;
let now = Math.ceil(performance.now()) + 1_000_000;
let gateways: [LocalGateway, LocalGateway];

const running = new Map<string, EntityRecords>();
/** When the leases of silent gateways ended. */
const absences = new Map<string, number>();

/** All of the test's time counts, except for that before `servingFrom`. */
let servingFrom = 0;
const verdicts = new Verdicts(
  fake<VerdictsParts>({
    watch: { time: { since: (start: number) => now - Math.max(start, servingFrom) }, gateways: () => new Map() },
    gateways: { latestAbsenceAt: 0, isVisiting: false },
    prefix: "",
  }),
);

function gatewaysOf(lease: string): Gateways {
  return {
    lease,
    verdicts,
    own: [lease],
    get others() {
      return [...running.keys()].filter((other) => other !== lease);
    },
    get lapsed() {
      return this.absent(60_000);
    },
    absent: (withinMs) => [...absences].flatMap(([id, at]) => (now - at < withinMs ? id : [])),
    lostAt: (id) => absences.get(id) ?? Number.NEGATIVE_INFINITY,
    earlierLossAt: Number.NEGATIVE_INFINITY,
    earlierCrashAt: Number.NEGATIVE_INFINITY,
    reportLoss: () => undefined,
    follow: () => () => running.delete(lease),
    follows: async () => true,
    async barrier(_, path) {
      await Promise.all(this.others.map((other) => running.get(other)?.follow(path)));
    },
  };
}

async function open(): Promise<LocalGateway> {
  const [publishing, delivering] = [await connect({ servers: nats.url }), await connect({ servers: nats.url })];
  const store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 30_000, log });
  await store.open();
  const records: EntityRecords = new EntityRecords(store, (path) => entities.update(path));
  const entities = new Entities(records, store);
  const idle = new IdleEntities({ entities, records, store, verdicts, now: () => now });
  const lease = crypto.randomUUID();
  running.set(lease, records);
  store.follow(gatewaysOf(lease), {
    changed: (path) => records.follow(path),
    idle: (path) => idle.idle(path),
    accessedAt: (path) => entities.accessedAt(path),
    isKept: (path) => entities.keepers.has(path),
    settle: async () => false,
  });
  await records.open();
  const close = async (storesUse = true): Promise<void> => {
    if (storesUse) await idle.storeUses();
    entities.close();
    await store.close(storesUse);
    await Promise.all([publishing.flush(), delivering.flush()]);
    await Promise.all([publishing.close(), delivering.close()]);
  };
  return { store, records, entities, idle, close };
}

beforeAll(async () => {
  nats = await startNats();
});
beforeEach(async () => {
  const both = [await open(), await open()] as const;
  gateways = [...both];
  absences.clear();
  return async () => {
    await Promise.all(both.map(({ close }) => close()));
  };
});
afterAll(releaseAll);

async function make(kind: EntityRecord["kind"], path: string, properties = {}): Promise<void> {
  const times = { createdAt: now, updatedAt: now };
  const record: EntityRecord = {
    kind,
    path,
    properties: { AutoDeleteOnIdle: "PT5M", ...properties },
    rules: [],
    ...times,
  };
  expect(await gateways[0].records.write(record, undefined)).toBe(true);
}

/** Lets time pass, in which both gateways look for idle entities; the paths of those that are left. */
async function pass(minutes: number): Promise<readonly string[]> {
  for (let passed = 0; passed < minutes; passed++) {
    now += IDLE_SWEEP_INTERVAL_MS;
    for (const { idle } of gateways) await idle.sweep();
  }
  return gateways[1].records.all.map(({ path }) => path);
}

/** A client uses an entity, at one gateway, until it detaches. */
function use(gateway: LocalGateway, path: string): () => void {
  const link = { detached: false, detach: () => undefined, context: undefined };
  gateway.entities.find(pathOf(path))?.links.add(fake<Link>(link), "Listen");
  return () => {
    link.detached = true;
  };
}

it("an entity is deleted once no gateway has had a client for its idle time, and not before", async () => {
  await make("queue", "idle");
  await make("queue", "used");
  await make("queue", "kept", { AutoDeleteOnIdle: "P1D" });
  const detach = use(gateways[1], "used");
  expect(await pass(4)).toEqual(["idle", "kept", "used"]);
  expect(await pass(3)).toEqual(["kept", "used"]);
  expect(await pass(10)).toEqual(["kept", "used"]);
  detach();
  expect(await pass(4)).toEqual(["kept", "used"]);
  expect(await pass(3)).toEqual(["kept"]);
  expect(gateways[0].entities.find("used")).toBeUndefined();
});

it("a topic is used by its subscriptions' clients, and a forwarding entity is never idle", async () => {
  await make("queue", "target", { AutoDeleteOnIdle: "P1D" });
  await make("topic", "topic");
  await make("subscription", "topic/Subscriptions/read", { AutoDeleteOnIdle: "P1D" });
  await make("subscription", "topic/Subscriptions/unread");
  await make("subscription", "topic/Subscriptions/forwards", { ForwardTo: "target" });
  const detach = use(gateways[0], "topic/Subscriptions/read");
  const left = await pass(20);
  expect(left.filter((path) => path.startsWith("topic"))).toEqual([
    "topic",
    "topic/Subscriptions/forwards",
    "topic/Subscriptions/read",
  ]);
  detach();
  expect(await pass(8)).toContain("topic");
  await gateways[0].records.remove(["topic/subscriptions/forwards"]);
  expect((await pass(8)).filter((path) => path.startsWith("topic"))).toEqual([]);
});

it("a temporary queue ends when no gateway has the link that created it, although others still send to it", async () => {
  const record = {
    kind: "queue",
    path: "reply",
    properties: {},
    rules: [],
    createdAt: now,
    updatedAt: now,
    isTemporary: true,
  } as const;
  await gateways[0].records.write(record, undefined);
  const owner = await open();
  owner.entities.keepers.add("reply", {}, {});
  use(gateways[1], "reply");
  expect(await pass(10)).toContain("reply");
  await owner.close();
  expect(await pass(2)).not.toContain("reply");
});

it.for(["queue", "topic"] as const)("the use of a %s outlives the gateway that served it", async (kind) => {
  const paths = kind === "queue" ? ["moved"] : ["feed", "feed/Subscriptions/s"];
  for (const [index, path] of paths.entries()) await make(index === 0 ? kind : "subscription", path);
  await pass(5);
  const leaving = await open();
  use(leaving, paths.at(-1) ?? "")();
  await leaving.close();
  expect(await pass(4)).toEqual(expect.arrayContaining(paths));
  expect(await pass(2)).not.toContain(paths[0]);
});

it("no entity is deleted while a gateway is silent, nor for the idle time after its lease has ended", async () => {
  const paths = ["first", "second"];
  for (const path of paths) await make("queue", path);
  await pass(5);
  absences.set("paused", now + IDLE_SWEEP_INTERVAL_MS);
  expect(await pass(5)).toEqual(expect.arrayContaining(paths));
  expect(await pass(1)).not.toContain("second");
});

it("a gateway that leaves without storing its uses may have used any entity", async () => {
  await make("queue", "unsure");
  await pass(5);
  await (await open()).close(false);
  // A real gateway gives up its lease through NATS, after its last announcement. Here the lease has ended at once.
  for (const { store } of gateways)
    await expect.poll(() => store.announcements?.idle("unsure", 5 * IDLE_SWEEP_INTERVAL_MS)).toBeUndefined();
  expect(await pass(4)).toContain("unsure");
});

it("the time of an outage is no idle time", async () => {
  await make("queue", "unreachable");
  await pass(1);
  now += 6 * IDLE_SWEEP_INTERVAL_MS;
  servingFrom = now;
  expect(await pass(4)).toContain("unreachable");
  expect(await pass(1)).not.toContain("unreachable");
});

it("a stored use does not age by a step of NATS's clock", async () => {
  await make("queue", "stepped");
  await pass(5);
  const leaving = await open();
  use(leaving, "stepped")();
  await leaving.close();
  for (const { store } of gateways) {
    const offsetMs = store.clock.at(0) + 3_600_000;
    vi.spyOn(store.clock, "at").mockImplementation((monotonicMs) => monotonicMs + offsetMs);
  }
  expect(await pass(5)).toContain("stepped");
  expect(await pass(1)).not.toContain("stepped");
});
