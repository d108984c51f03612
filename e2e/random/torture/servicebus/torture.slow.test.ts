// Service Bus under kills and storage faults: ledger.ts has the laws.
import { afterEach, expect, it } from "vitest";
import { releaseAll } from "../../../harness/owned.ts";
import { PATIENCE } from "../../../harness/patience.ts";
import { argumentsOf, type RunOptions } from "../schedule.ts";
import { SERVICE_BUS_CI_SEEDS } from "../seeds.ts";
import { drawSetup, SERVICE_BUS_DIMENSIONS } from "../setup.ts";
import { whyUnsupported } from "../storage.ts";
import { tortureServiceBus } from "./run.ts";

afterEach(releaseAll);

it.for(SERVICE_BUS_CI_SEEDS)("keeps every law with seed %i", { timeout: 4 * PATIENCE }, async (seed, { skip }) => {
  const setup = drawSetup(SERVICE_BUS_DIMENSIONS, { seed });
  const reason = await whyUnsupported(setup);
  skip(reason !== undefined, reason);
  const options: RunOptions = { seed, seconds: setup.storage === "none" ? 30 : 12, faults: ["kill", "restart", "bus"] };
  const { violations, summary } = await tortureServiceBus(options);
  expect(
    violations.slice(0, 20),
    `${summary}\nnode e2e/random/torture/servicebus/main.ts ${argumentsOf(options)}`,
  ).toEqual([]);
});
