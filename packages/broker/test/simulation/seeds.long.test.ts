// The simulation with new seeds, in a process for each core. `AMQP_SIMULATION_SEEDS=FIRST+COUNT` names others.
import { SEED } from "@amqp/harness/long-run.ts";
import { describe, it } from "vitest";
import { simulate } from "./launch.ts";

const [FIRST = SEED * 100_000, COUNT = 1_000] = process.env.AMQP_SIMULATION_SEEDS?.split("+").map(Number) ?? [];

describe.for([
  { name: "queues", flags: [], count: COUNT, perProcess: 50 },
  { name: "Service Bus", flags: ["--servicebus"], count: COUNT / 10, perProcess: 50 },
  { name: "the scenarios of queues", flags: ["--scenario", "."], count: 10, perProcess: 5 },
  { name: "the scenarios of Service Bus", flags: ["--servicebus", "--scenario", "."], count: 10, perProcess: 5 },
])("$name", ({ flags, count, perProcess }) => {
  const firstSeeds = Array.from({ length: Math.ceil(count / perProcess) }, (_, index) => FIRST + index * perProcess);

  it.concurrent.for(firstSeeds)(`${perProcess} seeds from %i keep every law`, async (first, { expect }) => {
    expect(await simulate(`${first}`, `${perProcess}`, ...flags)).toMatch(/^0 of \d+ runs failed\n$/);
  });
});
