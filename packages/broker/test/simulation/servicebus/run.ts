// One random run of Service Bus: the seed chooses the entities' settings, the applications and the faults.
import { ACK_WAIT_MARGIN_MS } from "../../../../servicebus/src/queue/settlement.ts";
import { note, record, violate } from "../site.ts";
import { random, sleep, time } from "../time.ts";
import { DeletingWorker, PrefetchingWorker, Producer, SessionWorker, Worker, type World } from "./actors.ts";
import { Ledger } from "./ledger.ts";
import { type BusGateway, BusSite, STORAGE_LIMIT_BYTES } from "./site.ts";

const FAULTS_FOR_MS = 25_000;
/** Longer than the shortest AutoDeleteOnIdle and the interval of its check. */
const LONG_OUTAGE_MS = 400_000;
const SHORTEST_LOCK_MS = 5_000;
const DISTANT_NATS_MS = 50;
/**
 * The law of progress: an operation is answered before a background of B messages has passed this many times B more.
 */
const PROGRESS_ROUNDS = 3;
const SUBSCRIPTIONS = ["a", "b", "c", "d", "e"];

/** The choices of a run that a scenario can fix. */
interface Plan {
  readonly lockMs: number;
  readonly applications: readonly string[];
  readonly maxDeliveryCount: number;
  readonly gateways: number;
  readonly faults: readonly string[];
  readonly faultMs: readonly number[];
  readonly hasLongOutage: boolean;
  /** Whether the jobs have a time to live. */
  readonly expires: boolean;
}

async function replace(world: World, end: () => unknown, ms: number) {
  await end();
  await sleep(Math.min(ms, 4_000));
  await world.site.start();
}

async function stop({ site, ledger }: World, gateway: BusGateway) {
  const stopping = site.stop(gateway);
  if (site.running.length === 0) ledger.lastGatewayStops();
  await stopping;
}

function cut(gateways: readonly BusGateway[], ms: number) {
  for (const { core } of gateways) core.link.disconnect(ms);
  // The reconnect takes a moment.
  return sleep(ms + 100);
}

const FAULTS: Record<string, (world: World, gateway: BusGateway, ms: number) => Promise<unknown>> = {
  stop: (world, gateway, ms) => replace(world, () => stop(world, gateway), ms),
  crash: (world, gateway, ms) => replace(world, () => world.site.crash(gateway), ms),
  pause: (_, { core }, ms) => core.freeze(ms),
  stall: (_, { core }, ms) => {
    core.link.stalledUntil = time.now + ms;
    return sleep(ms);
  },
  cut: (_, gateway, ms) => cut([gateway], ms),
  restart: async ({ site, ledger, lockMs }, _, ms) => {
    ledger.natsRestarted(lockMs);
    await site.restartNats(ms);
    // The reconnect takes a moment.
    await sleep(100);
  },
  outage: ({ site }, _, ms) => cut(site.running, ms),
};

async function injure(world: World, { faults, faultMs, hasLongOutage }: Plan) {
  for (const end = time.now + FAULTS_FOR_MS; time.now < end;) {
    await sleep(random.next() * random.pick([500, 5_000]));
    const [kind, gateway] = [random.pick(faults), random.pick(world.site.running)];
    const ms = random.chance(0.03) ? random.pick([40_000, 130_000]) : random.pick(faultMs);
    note(`FAULT ${kind}: g${gateway.core.number}, ${ms} ms`);
    await FAULTS[kind]?.(world, gateway, ms);
  }
  if (!hasLongOutage) return;
  // The gateways first note when each entity was used.
  await sleep(60_000);
  const outageMs = LONG_OUTAGE_MS + random.integer(0, 60_000);
  note(`FAULT outage: ${outageMs} ms`);
  await cut(world.site.running, outageMs);
}

async function produce(world: World, send: (producer: Producer) => Promise<unknown>) {
  const producer = new Producer(world);
  for (let count = 0; count < 12 && !world.haveFaultsEnded; count++) {
    await send(producer);
    await sleep(random.next() * random.pick([100, 8_000]));
  }
}

/**
 * Fills the storage so far that it takes no record of a settlement. The ballast leaves when the faults and `isNeeded`
 * have ended.
 */
async function exhaustReserve(world: World, isNeeded = () => false) {
  const removeBallast = world.site.exhaustReserve();
  while (!world.haveFaultsEnded || isNeeded()) await sleep(100);
  removeBallast();
}

/** Waits until the live messages behind the kept ones are received, and checks the law of progress meanwhile. */
async function awaitProgress({ site, ledger }: World, keptMessages: number) {
  const countDeliveries = () => site.nats.deliveriesOf("stale");
  const before = countDeliveries();
  while (ledger.hasUnreceived("stale") && record.violations.length === 0) {
    const passed = countDeliveries() - before;
    if (passed > PROGRESS_ROUNDS * keptMessages)
      violate(`a receiver waits only for accepted work: ${keptMessages} kept messages have passed ${passed} times`);
    await sleep(1_000);
  }
}

/** Each starts an application, and resolves to the entities that get their workers only after the faults. */
const APPLICATIONS: Record<string, (world: World) => Promise<readonly string[]>> = {
  async jobs(world) {
    void produce(world, (producer) => producer.send("jobs", { delayMs: random.pick([0, 0, 3_000]) }));
    for (let count = random.integer(2, 5); count > 0; count--) void new Worker(world, "jobs").work();
    return [];
  },
  async sessions(world) {
    void produce(world, (producer) => producer.send("carts", { session: random.pick(["x", "y"]) }));
    for (let count = 0; count < 3; count++) void new SessionWorker(world).work("carts");
    return [];
  },
  async deletions(world) {
    void produce(world, (producer) => producer.send("ticks"));
    void new DeletingWorker(world).work("ticks");
    return [];
  },
  /** Fills the storage until the faults have ended. */
  async ballast(world) {
    for (const bytes of [1_000_000, 70_000]) await new Producer(world).send("ballast", { bytes });
    if (world.applications.includes("jobs"))
      for (let count = 0; count < 2; count++) void produce(world, (producer) => producer.send("jobs"));
    return ["ballast"];
  },
  /** Fills the storage and most of its reserve with small messages, and keeps it full. */
  async flood(world) {
    const producer = new Producer(world);
    await producer.send("ballast", { bytes: 1_000_000 });
    for (const queue of ["jobs", "orders", "ticks", "stale"]) while (await producer.send(queue));
    void produce(world, (each) => each.send("jobs"));
    for (let count = random.integer(2, 5); count > 0; count--) void new Worker(world, "jobs").work();
    return ["ballast", "orders", "ticks", "stale"];
  },
  /** Leaves no room for the record that would void a lock token. */
  async exhaustion(world) {
    const producer = new Producer(world);
    for (let count = 0; count < 12; count++) await producer.send("jobs");
    void exhaustReserve(world);
    await sleep(100);
    for (let count = random.integer(2, 5); count > 0; count--) void new Worker(world, "jobs").work();
    return [];
  },
  /** The only receiver of a queue fails in full storage. */
  async prefetch(world) {
    const producer = new Producer(world);
    for (let count = 0; count < 12; count++) await producer.send("orders");
    if (world.isUnpaid) {
      // Like the workers of `exhaustion`, it begins when the gateways can know of the other NATS client's ballast.
      while (world.site.nats.stream.bytes < STORAGE_LIMIT_BYTES / 2) await sleep(10);
      await sleep(100);
    }
    void new PrefetchingWorker(world).work("orders");
    return [];
  },
  /**
   * Live messages wait behind more expired ones than a receiver can pass in one ack wait, while the storage is full.
   */
  async backlog(world) {
    const producer = new Producer(world);
    world.keptMessages = random.integer(220, 260);
    for (let count = 0; count < world.keptMessages; count++) await producer.send("stale", { entities: [], ttl: 5_000 });
    for (let count = 0; count < 3; count++) await producer.send("stale");
    void exhaustReserve(world, () => world.ledger.hasUnreceived("stale"));
    await sleep(5_000);
    world.site.latencyMs = DISTANT_NATS_MS;
    void new Worker(world, "stale").work();
    return [];
  },
  /** Fills the storage with schedules for a topic whose subscribers are down. */
  async schedules(world) {
    const producer = new Producer(world);
    const entities = SUBSCRIPTIONS.map((name) => `events/subscriptions/${name}`);
    await producer.send("ballast", { entities: [], bytes: 950_000 });
    const delayMs = random.integer(2_000, FAULTS_FOR_MS);
    for (let count = 0; count < 15; count++) await producer.send("events", { entities, delayMs, bytes: 4_000 });
    return entities;
  },
};

const USUAL_APPLICATIONS = [
  ["jobs"],
  ["jobs"],
  ["jobs", "deletions"],
  ["jobs", "ballast"],
  ["exhaustion"],
  ["flood"],
  ["prefetch", "ballast"],
  ["prefetch", "exhaustion"],
  ["sessions"],
  ["jobs", "sessions"],
  ["jobs", "schedules"],
];

function drawPlan(): Plan {
  return {
    lockMs: random.pick([10_000, 20_000, 20_000, 60_000]),
    applications: random.chance(0.02) ? ["backlog"] : random.pick(USUAL_APPLICATIONS),
    maxDeliveryCount: random.pick([1, 3, 100]),
    gateways: random.pick([1, 2, 2, 2, 3]),
    // A few kinds meet each other more often than all would.
    faults: Array.from({ length: 3 }, () => random.pick(Object.keys(FAULTS))),
    faultMs: [50, 1_000, 4_000, 12_000],
    hasLongOutage: random.chance(0.02),
    expires: random.chance(0.3),
  };
}

export async function randomRun(fixed: Partial<Plan> = {}) {
  const plan = { ...drawPlan(), ...fixed };
  const { lockMs, applications: names } = plan;
  const LockDuration = `PT${lockMs / 1_000}S`;
  const jobs = {
    LockDuration,
    MaxDeliveryCount: plan.maxDeliveryCount,
    ...(names.includes("jobs") && { AutoDeleteOnIdle: "PT5M" }),
    ...(plan.expires && { DefaultMessageTimeToLive: "PT8S", DeadLetteringOnMessageExpiration: true }),
  };
  const site = new BusSite({
    Queues: [
      { Name: "jobs", Properties: jobs },
      { Name: "carts", Properties: { LockDuration, RequiresSession: true, MaxDeliveryCount: 100 } },
      { Name: "ticks", Properties: { LockDuration } },
      { Name: "ballast", Properties: { LockDuration } },
      { Name: "orders", Properties: { LockDuration, MaxDeliveryCount: 100 } },
      {
        Name: "stale",
        Properties: { LockDuration: `PT${SHORTEST_LOCK_MS / 1_000}S`, DeadLetteringOnMessageExpiration: true },
      },
      { Name: "results" },
    ],
    Topics: names.includes("schedules")
      ? [{ Name: "events", Subscriptions: SUBSCRIPTIONS.map((Name) => ({ Name, Properties: { LockDuration } })) }]
      : [],
  });
  const world: World = {
    site,
    ledger: new Ledger(site.nats.stream),
    lockMs,
    haveFaultsEnded: false,
    lastNumber: 0,
    applications: names,
    keptMessages: 0,
    isFull: ["ballast", "flood", "exhaustion", "backlog"].some((name) => names.includes(name)),
    isUnpaid: ["exhaustion", "backlog"].some((name) => names.includes(name)),
  };
  note(`${names} ${JSON.stringify(jobs)}`);
  for (let count = plan.gateways; count > 0; count--) await site.start();
  const unattended = await Promise.all(names.map((name) => APPLICATIONS[name]?.(world) ?? []));
  await injure(world, plan);
  const faultsEnd = time.now;
  note("the faults have ended");
  // The jobs go on for a while, because a fault can end a lock much later.
  await sleep(random.pick([0, 10_000]));
  world.haveFaultsEnded = true;
  for (const entity of unattended.flat()) void new Worker(world, entity).work();
  // Without kept messages, every delivery is that of a live one, whose receipt is checked below.
  if (world.keptMessages > 0) await awaitProgress(world, world.keptMessages);
  // Those messages return together, and a receiver needs some seconds for their jobs.
  const [receiversWait, unseenLocksEnd] = [time.now, faultsEnd + lockMs + ACK_WAIT_MARGIN_MS + 10_000];
  do await sleep(1_000);
  while (world.ledger.checkRemaining(receiversWait, unseenLocksEnd) && record.violations.length === 0);
  if (site.nats.peakBytes > STORAGE_LIMIT_BYTES)
    violate(`storage stays within its limit: it has held ${site.nats.peakBytes} bytes`);
}
