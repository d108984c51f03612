// Prints the table of docs/operators/performance.md: the rates of the gateway and of RabbitMQ, from alternating rounds.
// README.md explains the options.
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { startSlowLink } from "../e2e/harness/faults/slow-link.ts";
import type { GatewayOptions } from "../e2e/harness/gateways/gateway.ts";
import { LARGE_PAYLOADS, startNats } from "../e2e/harness/nats/server.ts";
import { releaseAll } from "../e2e/harness/owned.ts";
import { Amqpload } from "./amqpload.ts";
import { waitBesideFlood } from "./beside-flood.ts";
import { type FLOORS, runRelayed, startRelay } from "./everyday/floors.ts";
import { PATTERNS, type Pattern, runPattern } from "./everyday/patterns.ts";
import { rateOf } from "./everyday/rows.ts";
import { cpuSeconds } from "./processes.ts";
import { type Figures, findRegressions } from "./regression.ts";
import { median, type Row } from "./row.ts";
import { AMQP10, entities, SERVICE_BUS_ROWS } from "./rows/amqp10.ts";
import { CONSUME } from "./rows/consume.ts";
import { LARGE } from "./rows/large.ts";
import { MANY_QUEUES } from "./rows/many-queues.ts";
import { PROFILE } from "./rows/profile.ts";
import { PUBLISH } from "./rows/publish.ts";
import { MAIN_DRAINS, RECOVERY } from "./rows/recovery.ts";
import { type Restartable, startOurs, startReference, type Target } from "./targets.ts";

/** Runs one round, and resolves to its operations per second, unless its name has another unit. */
type Scenario = (target: Restartable, size: number) => Promise<number>;

const { values } = parseArgs({
  allowNegative: true,
  options: {
    "warm-up": { type: "boolean", default: true },
    rounds: { type: "string", default: "3" },
    only: { type: "string", default: "" },
    baseline: { type: "string" },
    delay: { type: "string" },
    relay: { type: "boolean", default: false },
    recovery: { type: "boolean", default: false },
    size: { type: "string", default: "1" },
    "default-profile": { type: "boolean", default: false },
  },
});
if (!(Number(values.size) > 0)) throw new Error("--size needs a positive number");
if (values.size !== "1" && !values.recovery) throw new Error("--size needs --recovery");
const load = Amqpload.build();

function fromRow(rows: readonly Row[], words: string): Scenario {
  const row = rows.find(({ name }) => name.includes(words));
  if (row === undefined) throw new Error(`no row has "${words}" in its name`);
  return async (target) => (await row.measure(load, target, 1)).perSecond;
}

function fromPattern(pattern: Pattern): Scenario {
  return ({ port }) => rateOf(pattern.count, (meter) => runPattern(pattern, port, pattern.count, meter));
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "publish with 1,000 confirms outstanding": fromRow(PUBLISH, "window 1000, 1 KiB"),
  "publish, consume and acknowledge": fromRow(CONSUME, "prefetch 100, 1 KiB"),
  "the same with bodies of 16 KiB": fromRow(CONSUME, "prefetch 100, 16 KiB"),
  "five priorities": fromRow(PROFILE, "five priorities"),
  "fan-out to ten queues": fromRow(CONSUME, "fan-out"),
  "AMQP 1.0": fromRow(AMQP10, "send + receive, 1 KiB"),
  "Service Bus": fromRow(SERVICE_BUS_ROWS, "send + receive, 1 KiB"),
  "publish to a quorum queue and wait for each confirm": async (target) =>
    (await load.run("-m pub -d -y quorum -w 1 -s 1024 -n 1000", target)).perSecond,
  "consume with prefetch 1": fromPattern(PATTERNS.worker),
  "RPC over a reply queue": fromPattern(PATTERNS.rpc),
  "declare the queue before each publish": fromPattern(PATTERNS.redeclare),
  "poll an empty queue": fromPattern(PATTERNS.getEmpty),
  "bodies of 1 MiB": fromRow(LARGE, "ack, 1 MiB"),
  "1,000 busy classic queues": fromRow(MANY_QUEUES, "busy"),
  ...MAIN_DRAINS,
  "wait beside a flood of 1 KiB bodies, in ms": (target) => waitBesideFlood(load, target, 1024, 100_000),
  "wait beside a flood of 16 KiB bodies, in ms": (target) => waitBesideFlood(load, target, 16 * 1024, 15_000),
  "wait beside a flood of 1 MiB bodies, in ms": (target) => waitBesideFlood(load, target, 1024 * 1024, 300),
};

/**
 * The bare relay's counterparts of the scenarios in which the gateway is behind RabbitMQ, with their operations in a
 * round.
 */
const RELAYED: Readonly<Record<string, readonly [keyof typeof FLOORS, number]>> = {
  "RPC over a reply queue": ["rpc", PATTERNS.rpc.count],
  "declare the queue before each publish": ["redeclare", PATTERNS.redeclare.count],
  "poll an empty queue": ["getEmpty", PATTERNS.getEmpty.count],
  "bodies of 1 MiB": ["large", 200],
};

const DEFAULT_PROFILE = "gateway, default profile";
const NEEDS_RABBITMQ_PROFILE = new Set(["five priorities"]);

function startRabbitMq(): Restartable {
  const reference = startReference();
  if (typeof reference === "string") throw new Error(reference);
  return reference;
}

/** With `--delay`, the gateway gets an external nats-server behind a slow link. */
async function start(options: GatewayOptions): Promise<Restartable> {
  if (values.delay === undefined) return await startOurs(options);
  const link = await startSlowLink((await startNats(LARGE_PAYLOADS)).port, Number(values.delay));
  return await startOurs({ ...options, env: { ...options.env, NATS_URL: link.url } });
}

type Round = () => Promise<Figures>;

function toRound(pids: Target["pids"], run: () => Promise<number>): Round {
  return async () => {
    const before = cpuSeconds(pids());
    return { value: await run(), cpuSeconds: cpuSeconds(pids()) - before };
  };
}

/** Starts the bare relay. Resolves to a function that finds its round for a scenario. */
async function openRelay(): Promise<(name: string) => Round | undefined> {
  const [relay, nats] = await Promise.all([startRelay(), startNats(LARGE_PAYLOADS)]);
  return (name) => {
    const [key, count = 0] = RELAYED[name] ?? [];
    if (key === undefined) return undefined;
    const run = (): Promise<number> => rateOf(count, (meter) => runRelayed(relay.port, key, nats.port, count, meter));
    return toRound(() => [], run);
  };
}

/** The medians of each column. The first round only warms them up, unless `--no-warm-up` leaves it out. */
async function medians(columns: readonly (Round | undefined)[]): Promise<(Figures | undefined)[]> {
  const results = columns.map((run) => ({ run, rounds: [] as Figures[] }));
  for (let round = values["warm-up"] ? -1 : 0; round < Number(values.rounds); round++) {
    for (const { run, rounds } of results) {
      const figures = await run?.();
      if (figures !== undefined && round >= 0) rounds.push(figures);
    }
  }
  return results.map(({ run, rounds }) => {
    const medianOf = (field: keyof Figures): number => median(rounds.map((figures) => figures[field]));
    return run && { value: medianOf("value"), cpuSeconds: medianOf("cpuSeconds") };
  });
}

/** A comparison with a baseline also shows the CPU time of a round. */
function toCell(figures: Figures | undefined): string {
  if (figures === undefined) return "–";
  const value = figures.value.toLocaleString("en", { maximumSignificantDigits: 3 });
  return values.baseline === undefined ? value : `${value} (${figures.cpuSeconds.toFixed(2)} s)`;
}

/** The brokers, by the titles of their columns. */
const targets: Map<string, Restartable> = new Map();

async function startTargets(): Promise<void> {
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_SERVICEBUS_CONFIG: entities() };
  targets.set("gateway", await start({ env }));
  if (values.baseline === undefined) targets.set("RabbitMQ", startRabbitMq());
  else {
    const program = [process.execPath, resolve(values.baseline, "apps/gateway/bin/amqp-gateway.js")] as const;
    for (const title of ["baseline", "baseline again"]) targets.set(title, await start({ env, program }));
  }
  if (values["default-profile"])
    targets.set(DEFAULT_PROFILE, await start({ env: { AMQP_PROFILE: "hip", AMQP_SERVICEBUS_CONFIG: entities() } }));
}

try {
  await startTargets();
  const relayed = values.relay ? await openRelay() : undefined;
  const titles = [...targets.keys(), ...(relayed === undefined ? [] : ["bare relay"])];
  const regressions: string[] = [];
  console.log(`| scenario | ${titles.join(" | ")} |\n|---|${"--:|".repeat(titles.length)}`);
  for (const [name, scenario] of Object.entries(values.recovery ? RECOVERY : SCENARIOS)) {
    if (!new RegExp(values.only, "u").test(name)) continue;
    const columns = [...targets].map(([title, target]) =>
      title === DEFAULT_PROFILE && NEEDS_RABBITMQ_PROFILE.has(name)
        ? undefined
        : toRound(target.pids, () => scenario(target, Number(values.size))),
    );
    const figures = await medians([...columns, relayed?.(name)]);
    console.log(`| ${name} | ${titles.map((_, index) => toCell(figures[index])).join(" | ")} |`);
    const [own, baseline, control] = figures;
    if (values.baseline === undefined || !own || !baseline || !control) continue;
    const found = findRegressions({ own, baseline, control, isWait: name.startsWith("wait") });
    if (found.length > 0) regressions.push(`- ${name}: ${found.join(", and ")}`);
  }
  if (values.baseline !== undefined)
    console.log(`\nWorse than the baseline by more than its noise:\n${regressions.join("\n") || "- no row"}`);
} finally {
  await targets.get("RabbitMQ")?.stop();
  await releaseAll();
  load.remove();
}
