// Times one short row for each feature, on brokers that take turns. README.md explains the options.

import { ok } from "node:assert/strict";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { median } from "../row.ts";
import { ADMINISTRATION, BESIDE_CONSUMERS, COMMANDS } from "./administration.ts";
import { AMQP10, GATEWAY_AMQP10 } from "./amqp10.ts";
import { type Broker, startCheckout, startRabbitMq } from "./brokers.ts";
import { GATEWAY_MESSAGING, MESSAGING } from "./messaging.ts";
import { nearLimit } from "./near-limit.ts";
import { NEAR_LIMIT, SERVICE_BUS } from "./service-bus.ts";
import { NATS_SHOVELS, SHOVELS } from "./shovels.ts";
import { addCrowd } from "./traffic.ts";
import { type Row, type Timing, Trial } from "./trial.ts";

// The row with waiting delayed messages comes last, so that they burden no other row.
const GATEWAY_ONLY = {
  ...GATEWAY_AMQP10,
  ...SERVICE_BUS,
  ...NEAR_LIMIT,
  ...NATS_SHOVELS,
  ...COMMANDS,
  ...GATEWAY_MESSAGING,
};
const ROWS = { ...MESSAGING, ...AMQP10, ...ADMINISTRATION, ...BESIDE_CONSUMERS, ...SHOVELS, ...GATEWAY_ONLY };
/** At the usual size, and without the timed seconds. */
const ROUND_TIMEOUT_SECONDS = 60;

const { values } = parseArgs({
  allowNegative: true,
  options: {
    only: { type: "string", default: "" },
    list: { type: "boolean", default: false },
    rounds: { type: "string", default: "3" },
    "warm-up": { type: "boolean", default: true },
    seconds: { type: "string", default: "1" },
    size: { type: "string", default: "1" },
    crowd: { type: "boolean", default: false },
    baseline: { type: "string" },
    reference: { type: "boolean", default: true },
  },
});
const [rounds, effort] = [Number(values.rounds), { size: Number(values.size), seconds: Number(values.seconds) }];
ok(Number.isInteger(rounds) && rounds > 0, "--rounds needs a positive integer");
ok(effort.size > 0 && effort.seconds >= 0, "--size needs a positive number, and --seconds a positive one or 0");
const rows = Object.entries(ROWS).filter(([name]) => new RegExp(values.only, "u").test(name));
ok(rows.length > 0, "--only matches no row; --list prints their names");

async function runRound(row: Row, broker: Broker): Promise<Timing> {
  const trial = await Trial.open(broker, effort);
  const seconds = ROUND_TIMEOUT_SECONDS * Math.max(1, effort.size) + effort.seconds;
  const withTimeout = (work: Promise<unknown>): Promise<unknown> =>
    new Promise((done, fail) => {
      const timer = setTimeout(fail, seconds * 1_000, new Error(`the round did not end in ${seconds} s`));
      work.then(done, fail).finally(() => clearTimeout(timer));
    });
  await withTimeout(row(trial)).catch(async (error) => {
    await withTimeout(trial.close()).catch(() => undefined);
    throw error;
  });
  await withTimeout(trial.close());
  ok(trial.timing, "the row timed nothing");
  return trial.timing;
}

/** Resolves to each broker's rounds. A broker that fails runs no further round, and its entry is removed. */
async function runRounds(name: string, row: Row, brokers: readonly Broker[]): Promise<Map<Broker, Timing[]>> {
  const timings = new Map(brokers.map((broker): [Broker, Timing[]] => [broker, []]));
  for (let round = values["warm-up"] ? -1 : 0; round < rounds; round++) {
    // The order alternates, so that no broker always runs while the same other one cleans up.
    for (const broker of round % 2 === 0 ? [...timings.keys()] : [...timings.keys()].reverse()) {
      try {
        const timing = await runRound(row, name in NEAR_LIMIT ? await nearLimit(broker, effort.size) : broker);
        if (round >= 0) timings.get(broker)?.push(timing);
      } catch (error) {
        console.error(`${name}, on ${broker.title}: ${error}`);
        timings.delete(broker);
        process.exitCode = 1;
      }
    }
  }
  return timings;
}

/** Crowds each broker, and resolves to a function that removes the crowds. */
async function crowd(brokers: readonly Broker[], queues: number, connections: number): Promise<() => Promise<unknown>> {
  const trials = await Promise.all(brokers.map((broker) => Trial.open(broker, effort)));
  await Promise.all(trials.map((trial) => addCrowd(trial, Math.ceil(queues), Math.ceil(connections))));
  return () => Promise.all(trials.map((trial) => trial.close()));
}

const rounded = (value: number): string => value.toLocaleString("en", { maximumSignificantDigits: 3 });

function toCell(timings: readonly Timing[]): string {
  const medianOf = (field: keyof Timing): string => rounded(median(timings.map((timing) => timing[field])));
  return `${medianOf("perSecond")} (${medianOf("cpuMicros")})`;
}

/** The median of the rounds' ratios, with their range. */
function toRatio(own: readonly Timing[] | undefined, other: readonly Timing[] | undefined): string {
  if (own === undefined || other === undefined) return "–";
  const ratios = own.map(({ perSecond }, round) => perSecond / (other[round]?.perSecond ?? Number.NaN));
  const range = rounds > 1 ? ` (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})` : "";
  return median(ratios).toFixed(2) + range;
}

async function printTable(): Promise<void> {
  const [own, others] = [await startCheckout("gateway", resolve(import.meta.dirname, "../..")), [] as Broker[]];
  if (values.baseline !== undefined) others.push(await startCheckout("baseline", values.baseline));
  if (values.reference) others.push(await startRabbitMq());
  const brokers = [own, ...others];
  const removeCrowd = values.crowd ? await crowd(brokers, 1_000, 300) : undefined;
  const titles = [
    ...brokers.map(({ title }) => `${title}: per second (CPU µs)`),
    ...others.map(({ title }) => `× ${title}`),
  ];
  console.log(`| row | ${titles.join(" | ")} |\n|---|${"--:|".repeat(titles.length)}`);
  for (const [name, row] of rows) {
    const able = brokers.filter(({ gateway }) => gateway !== undefined || !(name in GATEWAY_ONLY));
    const removeConsumers =
      name in BESIDE_CONSUMERS ? await crowd(able, 100 * effort.size, 300 * effort.size) : undefined;
    const timings = await runRounds(name, row, able);
    await removeConsumers?.();
    const cells = brokers.map((broker) => {
      const found = timings.get(broker);
      return found ? toCell(found) : able.includes(broker) ? "failed" : "–";
    });
    const ratios = others.map((other) => toRatio(timings.get(own), timings.get(other)));
    console.log(`| ${[name, ...cells, ...ratios].join(" | ")} |`);
  }
  await removeCrowd?.();
}

try {
  if (values.list) console.log(rows.map(([name]) => name).join("\n"));
  else await printTable();
} finally {
  await releaseAll();
}
// A round that timed out may have left sockets open.
process.exit();
