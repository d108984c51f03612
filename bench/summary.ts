// Prints the table of docs/operators/performance.md: the rates of the gateway and of RabbitMQ, from alternating rounds.
//
//   node bench/summary.ts [--rounds N] [--only PATTERN] [--baseline CHECKOUT] [--default-profile]
//
// With --baseline, another build of the gateway takes RabbitMQ's place. --default-profile adds a gateway without the RabbitMQ profile.
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { startRabbitMqWith } from "../e2e/clients/rabbitmq/rabbitmq.ts";
import { releaseAll } from "../e2e/harness/owned.ts";
import { Amqpload } from "./amqpload.ts";
import { PATTERNS, type Pattern, runPattern } from "./everyday/patterns.ts";
import { rateOf } from "./everyday/rows.ts";
import { median, type Row } from "./row.ts";
import { AMQP10, entities, SERVICE_BUS_ROWS } from "./rows/amqp10.ts";
import { CONSUME } from "./rows/consume.ts";
import { LARGE } from "./rows/large.ts";
import { MANY_QUEUES } from "./rows/many-queues.ts";
import { PROFILE } from "./rows/profile.ts";
import { PUBLISH } from "./rows/publish.ts";
import { startOurs, type Target } from "./targets.ts";

/** Runs one round, and resolves to its operations per second. */
type Scenario = (target: Target) => Promise<number>;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    only: { type: "string", default: "" },
    baseline: { type: "string" },
    "default-profile": { type: "boolean", default: false },
  },
});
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
};

const NEEDS_RABBITMQ_PROFILE = new Set(["five priorities"]);

async function startRabbitMq(): Promise<Target> {
  const { url, pid } = await startRabbitMqWith("", undefined, [], "");
  return { name: "rabbitmq", port: Number(new URL(url).port), pids: () => [pid()], stop: releaseAll };
}

/** The median rate of each target. The first round only warms them up. */
async function medianRates(scenario: Scenario, targets: readonly Target[]): Promise<number[]> {
  const results = targets.map((target) => ({ target, rates: [] as number[] }));
  for (let round = 0; round <= Number(values.rounds); round++) {
    for (const { target, rates } of results) rates.push(await scenario(target));
  }
  return results.map(({ rates }) => median(rates.slice(1)));
}

try {
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_QUORUM_QUEUES: "checkpoints", AMQP_SERVICEBUS_CONFIG: entities() };
  const program = values.baseline && resolve(values.baseline, "apps/gateway/bin/amqp-gateway.js");
  const other = program ? await startOurs({ env, program: [process.execPath, program] }) : await startRabbitMq();
  const targets = [await startOurs({ env }), other];
  const titles = ["gateway", program ? "baseline" : "RabbitMQ"];
  if (values["default-profile"]) {
    targets.push(await startOurs({ env: { AMQP_PROFILE: "hip", AMQP_SERVICEBUS_CONFIG: entities() } }));
    titles.push("gateway, default profile");
  }
  console.log(`| scenario | ${titles.join(" | ")} |\n|---|${"--:|".repeat(titles.length)}`);
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (!new RegExp(values.only, "u").test(name)) continue;
    const rates = await medianRates(scenario, NEEDS_RABBITMQ_PROFILE.has(name) ? targets.slice(0, 2) : targets);
    const cells = targets.map((_, index) => rates[index]?.toLocaleString("en", { maximumSignificantDigits: 3 }) ?? "–");
    console.log(`| ${name} | ${cells.join(" | ")} |`);
  }
} finally {
  await releaseAll();
  load.remove();
}
