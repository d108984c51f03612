// The runs of the torture test. setup.test.ts checks that they cover the dimensions, so a new value may need another
// seed.
import type { FaultKind } from "./faults/faults.ts";
import type { RunOptions } from "./faults/schedule.ts";

const ALL: readonly FaultKind[] = ["kill", "stop", "restart", "nats"];
const KILLS: readonly FaultKind[] = ["kill", "restart", "nats"];

export const AMQP_RUNS: readonly RunOptions[] = [
  { seed: 2753, seconds: 30, faults: ALL },
  // A power cut, damaged files, and partitions of four servers with three copies.
  { seed: 166, seconds: 12, faults: ALL },
  { seed: 60, seconds: 12, faults: ALL },
  { seed: 7, seconds: 40, faults: ["nats"], servers: 3, set: "serverFault=partition,spareServers=1" },
  { seed: 273, seconds: 30, faults: ALL },
  ...[1180, 7852, 1497, 471].map((seed) => ({ seed, seconds: 12, faults: ALL })),
  // A tenant with a stream of its own.
  { seed: 53, seconds: 30, faults: ["kill", "nats"], servers: 3, set: "serverFault=kill" },
  { seed: 3, seconds: 30, faults: ["nats"], servers: 3, set: "serverFault=restart,parkedQueues=0,spareServers=0" },
  // Checkpoints under a power cut, partitions, and kills of gateways and servers together.
  { seed: 1180, seconds: 12, faults: ALL, set: "profile=rabbitmq" },
  { seed: 7, seconds: 30, faults: ["nats"], servers: 3, set: "profile=rabbitmq,serverFault=partition,spareServers=0" },
  {
    ...{ seed: 76, seconds: 40, faults: ["together"], servers: 3 },
    set: "profile=rabbitmq,namespace=virtual-host,ownStream=false,routingKeys=ids,protocol=both,parkedQueues=2000,serverFault=kill,spareServers=0",
  },
];

export const SERVICE_BUS_RUNS: readonly RunOptions[] = [
  ...[88, 1971, 155].map((seed) => ({ seed, seconds: 12, faults: KILLS })),
  { seed: 2, seconds: 30, faults: KILLS },
  { seed: 7, seconds: 30, faults: ["nats"], servers: 3, set: "serverFault=partition" },
  { seed: 53, seconds: 20, faults: KILLS, set: "namespace=root,ownStream=true,storage=none,parkedQueues=0" },
];

/** The RabbitMQ profile. `scenarios` limits a run to some of its scenarios. */
export const PROFILE_RUNS: readonly (RunOptions & { readonly scenarios?: readonly string[] })[] = [
  { seed: 1, seconds: 35, faults: KILLS, set: "singleServerFault=kill" },
  ...["power-cut", "full"].map((fault) => ({
    ...{ seed: 1, seconds: 15, faults: ["nats" as const], set: `singleServerFault=${fault}` },
    scenarios: ["drop-head", "transactions", "expiry", "delayed-exchange", "delivery-delay", "delayed-retry"],
  })),
  {
    ...{ seed: 1, seconds: 25, faults: ["nats"], servers: 3, set: "serverFault=partition,spareServers=0" },
    scenarios: ["stream", "delayed-exchange", "delivery-delay", "delayed-retry"],
  },
];
