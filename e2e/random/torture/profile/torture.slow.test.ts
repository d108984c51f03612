// The RabbitMQ profile under kills: ledger.ts has the laws.
import { afterEach, expect, it } from "vitest";
import { releaseAll } from "../../../harness/owned.ts";
import { PATIENCE } from "../../../harness/patience.ts";
import { whyNoDisk } from "../../../harness/power-cut.ts";
import { argumentsOf, type RunOptions } from "../schedule.ts";
import { tortureProfile } from "./run.ts";

afterEach(releaseAll);

it("keeps every law of the RabbitMQ profile", { timeout: 4 * PATIENCE }, async () => {
  const options: RunOptions = {
    seed: 1,
    seconds: 35,
    faults: ["kill", "restart", "bus"],
    set: "singleServerFault=kill",
  };
  const { violations, summary } = await tortureProfile(options);
  expect(
    violations.slice(0, 20),
    `${summary}\nnode e2e/random/torture/profile/main.ts ${argumentsOf(options)}`,
  ).toEqual([]);
});

it("keeps the laws of stream queues and delayed messages through partitions", { timeout: 4 * PATIENCE }, async () => {
  const options: RunOptions = {
    seed: 1,
    seconds: 25,
    servers: 3,
    faults: ["bus"],
    set: "serverFault=partition,spareServers=0",
  };
  const scenarios = ["stream", "delayed-exchange", "delivery-delay", "delayed-retry"];
  const { violations, summary } = await tortureProfile(options, scenarios);
  expect(
    violations.slice(0, 20),
    `${summary}\nnode e2e/random/torture/profile/main.ts ${argumentsOf(options)}`,
  ).toEqual([]);
});

it.for(["power-cut", "full"])(
  "loses no message that is moved at a fault of kind %s",
  { timeout: 4 * PATIENCE },
  async (fault, { skip }) => {
    const reason = fault === "power-cut" ? await whyNoDisk() : undefined;
    skip(reason !== undefined, reason);
    const options: RunOptions = { seed: 1, seconds: 15, faults: ["bus"], set: `singleServerFault=${fault}` };
    const scenarios = ["drop-head", "transactions", "expiry", "delayed-exchange", "delivery-delay", "delayed-retry"];
    const { violations, summary } = await tortureProfile(options, scenarios);
    expect(
      violations.slice(0, 20),
      `${summary}\nnode e2e/random/torture/profile/main.ts ${argumentsOf(options)}`,
    ).toEqual([]);
  },
);
