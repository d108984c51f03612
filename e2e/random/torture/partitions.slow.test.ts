// Torture runs on a cluster of NATS servers, of which one at a time is cut off.
import { expect, it } from "vitest";
import { PATIENCE } from "../../harness/patience.ts";
import { argumentsOf, type RunOptions } from "./schedule.ts";
import { PARTITION_SEED, PARTITION_SETUP, SERVICE_BUS_PARTITION_SEED } from "./seeds.ts";
import { tortureServiceBus } from "./servicebus/run.ts";
import { testSeeds } from "./suite.ts";

testSeeds([PARTITION_SEED], 40, { servers: 3, faults: ["bus"], set: PARTITION_SETUP });

it("keeps every law of Service Bus", { timeout: 4 * PATIENCE }, async () => {
  const options: RunOptions = { seed: SERVICE_BUS_PARTITION_SEED, seconds: 30, servers: 3, faults: ["bus"] };
  const { violations, summary } = await tortureServiceBus(options);
  expect(
    violations.slice(0, 20),
    `${summary}\nnode e2e/random/torture/servicebus/main.ts ${argumentsOf(options)}`,
  ).toEqual([]);
});
