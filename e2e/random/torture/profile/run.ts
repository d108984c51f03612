// One run of the profile torture: all scenarios play rounds at the same time on two gateways, while processes are
// killed.

import { type Fault, now } from "../../../harness/laws/history.ts";
import { nothingStalls } from "../../../harness/laws/stalls.ts";
import { randomOf } from "../../../harness/random.ts";
import type { Verdict } from "../command.ts";
import { embeddedOnDisk, fillingAccount } from "../faults/hard-faults.ts";
import { startNatsProcesses } from "../faults/nats.ts";
import { Processes } from "../faults/processes.ts";
import { playSchedule, type RunOptions } from "../faults/schedule.ts";
import { createNamespace } from "../namespaces.ts";
import { drawSetup, PROFILE_DIMENSIONS } from "../setup.ts";
import { Client } from "./client.ts";
import type { Disturbance, Ledger } from "./ledger.ts";
import { QueueLives } from "./queue-lives.ts";
import { SCENARIOS, type Scenario } from "./scenarios.ts";

const GATEWAYS = 2;
const ENV = { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" };
/** After the faults, each scenario must complete an undisturbed round within so many attempts. */
const MAX_FINAL_ROUNDS = 20;

interface Round {
  readonly name: string;
  readonly ledger: Ledger;
  readonly errors: readonly string[];
  readonly from: number;
  readonly until: number;
}

/** `only`: the names of the scenarios to play; all by default. */
export async function tortureProfile(options: RunOptions, only?: readonly string[]): Promise<Verdict> {
  const { seed, servers = 1, set, program } = options;
  const settable = servers === 1 ? ["singleServerFault"] : ["serverFault", "spareServers"];
  if (set?.split(",").every((pair) => settable.includes(pair.split("=")[0] ?? "")) === false)
    throw new Error(`only ${settable.join(" and ")} can be set`);
  const setup = drawSetup(PROFILE_DIMENSIONS, options);
  const fault = servers === 1 ? setup.singleServerFault : "kill";
  const start = {
    "power-cut": embeddedOnDisk,
    full: fillingAccount,
    kill: async () => startNatsProcesses(servers, setup, await createNamespace("root"), undefined),
  };
  const natsClient = await start[fault]();
  const isEmbedded = natsClient.dataDir !== undefined;
  const faults: Fault[] = [];
  const processes = await Processes.start(isEmbedded ? 1 : GATEWAYS, natsClient, faults, ENV, program);
  const rounds: Round[] = [];
  const violations: string[] = [];
  let isOver = false;
  const repeat = async ([feature, scenario]: [string, Scenario]): Promise<void> => {
    let number = 0;
    const next = () => play(processes, seed, `${feature}-${number++}`, scenario);
    while (!isOver) rounds.push(await next());
    for (let left = MAX_FINAL_ROUNDS; left > 0; left--) {
      const round = await next();
      rounds.push(round);
      processes.logs(); // records the lapsed leases
      if (disturbanceOf(round, faults) === "none") return;
    }
    violations.push(`${feature} had no undisturbed round after the faults: ${rounds.at(-1)?.errors}`);
  };
  const noStorageFault = { failed: () => undefined, restarted: async () => undefined };
  // The only gateway of an embedded server dies with each power cut.
  const schedule = playSchedule(
    isEmbedded ? { ...options, faults: ["nats"] } : options,
    processes,
    undefined,
    noStorageFault,
  ).finally(() => {
    isOver = true;
  });
  const scenarios = Object.entries(SCENARIOS).filter(([name]) => only?.includes(name) ?? true);
  const queues = new QueueLives(processes, faults, randomOf(seed, "queue lives"));
  await Promise.all([schedule, queues.play(() => isOver), ...scenarios.map(repeat)]).finally(() => processes.stop());
  const log = processes.logs().map(({ gateway, text }) => `${gateway} ${text}`);
  violations.push(...nothingStalls(processes.logs(), faults).map(({ text }) => text));
  violations.push(...queues.violations);
  for (const round of rounds) {
    const found = round.ledger.violations(disturbanceOf(round, faults));
    if (found.length === 0) continue;
    violations.push(`${round.name}: ${found.join("; ")}`);
    log.push(JSON.stringify({ ...round, faults }));
  }
  const filled = rounds.filter(({ ledger }) => ledger.messages.length > 0);
  const disturbed = filled.filter((round) => disturbanceOf(round, faults) !== "none");
  const where =
    servers === 1
      ? `singleServerFault=${fault}`
      : `serverFault=${setup.serverFault},spareServers=${setup.spareServers}`;
  const summary = `${where}: ${filled.length} rounds, ${disturbed.length} disturbed by ${faults.length} faults, ${queues.lives.length} queues ended`;
  return { violations, summary, log: log.join("\n") };
}

async function play(processes: Processes, seed: number, name: string, scenario: Scenario): Promise<Round> {
  const from = now();
  const client = new Client(name, randomOf(seed, `${name} client`), () => processes.running);
  if (await client.attempt(() => scenario(client, randomOf(seed, name)))) await client.drain();
  await client.close();
  return { name, ledger: client.ledger, errors: client.errors, from, until: now() };
}

function disturbanceOf({ from, until, errors }: Round, faults: readonly Fault[]): Disturbance {
  const kinds = new Set(faults.filter((fault) => fault.from <= until && fault.until >= from).map(({ kind }) => kind));
  if (kinds.has("nats-kill") && kinds.size > 1) return "deliveries forgotten";
  return kinds.size > 0 || errors.length > 0 ? "fault" : "none";
}
