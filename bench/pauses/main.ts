// How long one client's work pauses the others: node bench/pauses/main.ts [SCENARIO...] [--size N] [--hip]
// [--reference] [--bin GATEWAY]
import { parseArgs } from "node:util";
import { BIN } from "../../e2e/harness/gateways/gateway.ts";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { entityFile } from "../../e2e/harness/servicebus/entity-file.ts";
import { amqp10, close, commit, evict, expiry, reject, remote, requeue, takeover } from "./messages.ts";
import { bindings, broadcast, deadLetterKeys, definitions, ENTITY, queues, servicebus, spread } from "./objects.ts";
import { type Measurement, Stage } from "./stage.ts";

interface Scenario {
  readonly sizes: readonly number[];
  run(stage: Stage, size: number): Promise<void>;
}

const MESSAGES: readonly number[] = [100_000, 1_000_000];
const OBJECTS: readonly number[] = [1_000, 10_000];
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  close: { run: close, sizes: MESSAGES },
  requeue: { run: requeue, sizes: MESSAGES },
  commit: { run: commit, sizes: MESSAGES },
  expiry: { run: expiry, sizes: MESSAGES },
  reject: { run: reject, sizes: MESSAGES },
  remote: { run: remote, sizes: MESSAGES },
  evict: { run: evict, sizes: MESSAGES },
  takeover: { run: takeover, sizes: MESSAGES },
  // A connection of AMQP 1.0 may have 65,536 unsettled deliveries.
  amqp10: { run: amqp10, sizes: [6_000, 60_000] },
  queues: { run: queues, sizes: OBJECTS },
  spread: { run: spread, sizes: [100, 1_000] },
  bindings: { run: bindings, sizes: OBJECTS },
  health: { run: deadLetterKeys, sizes: [2_000] },
  definitions: { run: definitions, sizes: [45_000, 450_000] },
  servicebus: { run: servicebus, sizes: OBJECTS },
  broadcast: { run: broadcast, sizes: [500] },
};
const COLUMNS: readonly string[] = [
  "work",
  "size",
  "seconds",
  "longest pause, ms",
  "as CPU time, ms",
  "bystander, ms",
  "CPU seconds",
  "× the smaller size",
  "growth, MiB",
];

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    size: { type: "string" },
    hip: { type: "boolean" },
    reference: { type: "boolean" },
    bin: { type: "string", default: BIN },
  },
});
const smallerCpuSeconds: Map<string, number> = new Map();

function printRow(cells: readonly (string | number)[]): void {
  console.log(`| ${cells.join(" | ").replaceAll("NaN", "")} |`);
}

function report(size: number, row: Measurement): void {
  const { name, seconds, cpuSeconds, growthMib } = row;
  const ratio = cpuSeconds / (smallerCpuSeconds.get(name) ?? Number.NaN);
  smallerCpuSeconds.set(name, cpuSeconds);
  const waits = [row.pauseMs, row.pauseCpuMs, row.bystanderMs].map(Math.round);
  printRow([name, size, seconds.toFixed(1), ...waits, cpuSeconds.toFixed(2), ratio.toFixed(1), Math.round(growthMib)]);
}

async function measure({ run }: Scenario, size: number): Promise<void> {
  const env = {
    AMQP_PROFILE: values.hip ? "hip" : "rabbitmq",
    AMQP_SERVICEBUS_CONFIG: run === servicebus ? entityFile([{ Name: ENTITY }]) : undefined,
  };
  const bin = values.reference ? undefined : values.bin;
  const stage = new Stage({ bin, env, measured: (row) => report(size, row) });
  try {
    await stage.start();
    await run(stage, size);
  } catch (error) {
    const needsProfile = values.hip === true && `${error}`.includes("AMQP_PROFILE=rabbitmq");
    printRow([
      needsProfile ? `${run.name}: further rows need the RabbitMQ profile` : `${run.name} failed: ${error}`,
      size,
    ]);
    if (!needsProfile) process.exitCode = 1;
  } finally {
    await stage.stop();
    await releaseAll();
  }
}

printRow(COLUMNS);
printRow(COLUMNS.map(() => "---"));
for (const name of positionals.length > 0 ? positionals : Object.keys(SCENARIOS)) {
  const scenario = SCENARIOS[name];
  if (scenario === undefined) throw new Error(`${name} is no scenario: use ${Object.keys(SCENARIOS).join(", ")}`);
  for (const size of values.size === undefined ? scenario.sizes : [Number(values.size)]) await measure(scenario, size);
}
