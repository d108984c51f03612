// Whole gateways on virtual time: node --conditions=@amqp/source main.ts [FIRST_SEED [COUNT]] [--trace] [--scenario
// PATTERN] [--plant NAME] [--servicebus] [--list]
import { parseArgs } from "node:util";
import { PLANTED } from "./planted.ts";
import { PLANTED_IN_SERVICE_BUS } from "./servicebus/planted.ts";
import { drawLimits, prepareSource } from "./source.ts";
import { installVirtualTime, runVirtually } from "./time.ts";

const LIMIT_MS = 400_000;
/** An outage has to outlast the shortest AutoDeleteOnIdle. */
const SERVICE_BUS_LIMIT_MS = 1_000_000;

const {
  positionals,
  values: { trace, scenario, plant, servicebus, list },
} = parseArgs({
  allowPositionals: true,
  options: {
    trace: { type: "boolean" },
    scenario: { type: "string" },
    plant: { type: "string" },
    servicebus: { type: "boolean" },
    list: { type: "boolean" },
  },
});
const [first = 1, count = 1] = positionals.map(Number);
const planted: typeof PLANTED = servicebus ? PLANTED_IN_SERVICE_BUS : PLANTED;
const patches = plant === undefined ? [] : planted[plant];
if (patches === undefined) throw new Error(`--plant is one of: ${Object.keys(planted).join("; ")}`);
if (!Number.isInteger(first) || !(count > 0)) throw new Error("the seed and the count are whole numbers");

installVirtualTime();
const checkPatches = prepareSource(patches);
const { record, violate } = await import("./site.ts");
const { randomRun } = await (servicebus ? import("./servicebus/run.ts") : import("./run.ts"));
const { SCENARIOS } = await (servicebus ? import("./servicebus/scenarios.ts") : import("./scenarios.ts"));
checkPatches();
if (list) {
  // An exit would cut off the output that a pipe has not taken yet.
  await new Promise((resolve) => process.stdout.write(`${Object.keys(SCENARIOS).join("\n")}\n`, resolve));
  process.exit(0);
}
const runs =
  scenario === undefined
    ? [["", randomRun] as const]
    : Object.entries(SCENARIOS).filter(([name]) => new RegExp(scenario).test(name));
if (runs.length === 0) throw new Error(`no scenario matches ${scenario}`);

// The handlers below would also hide an error of this file.
process.exitCode = 1;
let isFinished = false;
process.on("exit", () => isFinished || console.error(["the simulation ended early", ...record.violations].join("\n")));
// Stacks are expensive, and a replay has them.
if (!trace) Error.stackTraceLimit = 0;
const crashed = (error: unknown) => violate(`${(error as Error).stack}`);
process.on("unhandledRejection", crashed).on("uncaughtException", crashed);

let [passed, failed] = [0, 0];
for (let seed = first; seed < first + count && (plant === undefined || failed === 0); seed++)
  for (const [name, run] of runs) {
    Object.assign(record, { lines: [], violations: [] });
    drawLimits(0);
    await runVirtually(seed, servicebus ? SERVICE_BUS_LIMIT_MS : LIMIT_MS, run).catch(crashed);
    const [violation] = record.violations;
    if (trace) console.log(record.lines.join("\n"));
    if (violation === undefined) {
      passed++;
      continue;
    }
    failed++;
    console.log(`seed ${seed}${name && `, "${name}"`}: ${violation}`);
    for (const line of record.lines.filter((each) => /FAULT .*:/.test(each))) console.log(`    ${line}`);
  }
console.log(
  `${failed} of ${passed + failed} runs failed${failed > 0 ? "; --trace prints the whole history of a seed" : ""}`,
);
isFinished = true;
process.exitCode = failed > 0 ? 1 : 0;
