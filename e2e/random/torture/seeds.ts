// The runs of the torture test. setup.test.ts checks that those of CI cover the dimensions, so a new value may need another seed.
import type { FaultKind } from "./faults.ts";
import type { RunOptions } from "./schedule.ts";

const ALL: readonly FaultKind[] = ["kill", "stop", "restart", "bus"];
const KILLS: readonly FaultKind[] = ["kill", "restart", "bus"];

export interface Runs {
  readonly amqp: readonly RunOptions[];
  readonly serviceBus: readonly RunOptions[];
}

export const CI_RUNS: Runs = {
  amqp: [
    { seed: 273, seconds: 30, faults: ALL },
    // Power cuts.
    ...[166, 1624].map((seed) => ({ seed, seconds: 12, faults: ALL })),
    // Damaged files.
    ...[60, 1497, 6136].map((seed) => ({ seed, seconds: 12, faults: ALL })),
    // Partitions of four servers with three copies.
    { seed: 7, seconds: 40, faults: ["bus"], servers: 3, set: "spareServers=1" },
  ],
  serviceBus: [
    ...[88, 155, 1971].map((seed) => ({ seed, seconds: 12, faults: KILLS })),
    { seed: 7, seconds: 30, faults: ["bus"], servers: 3 },
  ],
};

/** Further combinations, which only `.ci/long` can afford. */
export const LONG_RUNS: Runs = {
  amqp: [
    { seed: 2753, seconds: 30, faults: ALL },
    ...[1180, 7852, 471].map((seed) => ({ seed, seconds: 12, faults: ALL })),
    { seed: 53, seconds: 30, faults: ["kill", "bus"], servers: 3 },
  ],
  serviceBus: [
    { seed: 2, seconds: 30, faults: KILLS },
    { seed: 53, seconds: 20, faults: KILLS, set: "namespace=root,ownStream=true,storage=none,parkedQueues=0" },
  ],
};

/** The RabbitMQ profile. `scenarios` limits a run to some of its scenarios. */
export const PROFILE_RUNS: readonly (RunOptions & { readonly scenarios?: readonly string[] })[] = [
  { seed: 1, seconds: 35, faults: KILLS, set: "singleServerFault=kill" },
  {
    ...{ seed: 1, seconds: 25, faults: ["bus"], servers: 3, set: "serverFault=partition,spareServers=0" },
    scenarios: ["stream", "delayed-exchange", "delivery-delay", "delayed-retry"],
  },
  ...["power-cut", "full"].map((fault) => ({
    ...{ seed: 1, seconds: 15, faults: ["bus" as const], set: `singleServerFault=${fault}` },
    scenarios: ["drop-head", "transactions", "expiry", "delayed-exchange", "delivery-delay", "delayed-retry"],
  })),
];
