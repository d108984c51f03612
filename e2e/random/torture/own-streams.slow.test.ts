// Torture runs in a tenant and in a Service Bus namespace that have streams of their own.
import { expect, it } from "vitest";
import { PATIENCE } from "../../harness/patience.ts";
import { argumentsOf, type RunOptions } from "./schedule.ts";
import { OWN_STREAM_SEED } from "./seeds.ts";
import { tortureServiceBus } from "./servicebus/run.ts";
import { testSeeds } from "./suite.ts";

testSeeds([OWN_STREAM_SEED], 30, { servers: 3, faults: ["kill", "bus"] });

it("keeps every law of Service Bus", { timeout: 4 * PATIENCE }, async () => {
  const set = "namespace=root,ownStream=true,storage=none,parkedQueues=0";
  const options: RunOptions = { seed: OWN_STREAM_SEED, seconds: 20, faults: ["kill", "restart", "bus"], set };
  const { violations, summary } = await tortureServiceBus(options);
  expect(
    violations.slice(0, 20),
    `${summary}\nnode e2e/random/torture/servicebus/main.ts ${argumentsOf(options)}`,
  ).toEqual([]);
});
