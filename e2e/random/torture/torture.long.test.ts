// All torture runs, one at a time: their clients do not slow down with the broker, so two runs at once starve each
// other. AMQP_TORTURE_SEED is added to every seed, and AMQP_TORTURE_SECONDS replaces the durations.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { afterEach, expect, it } from "vitest";
import { whyNoDisk } from "../../harness/faults/power-cut.ts";
import { own, releaseAll } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missingWork } from "./coverage.ts";
import { argumentsOf, type RunOptions } from "./faults/schedule.ts";
import { whyUnsupported } from "./faults/storage.ts";
import { tortureProfile } from "./profile/run.ts";
import { report, torture } from "./run.ts";
import { AMQP_RUNS, PROFILE_RUNS, SERVICE_BUS_RUNS } from "./seeds.ts";
import { tortureServiceBus } from "./servicebus/run.ts";
import { DIMENSIONS, drawSetup, SERVICE_BUS_DIMENSIONS } from "./setup.ts";

const { AMQP_TORTURE_SEED: offset, AMQP_TORTURE_SECONDS: seconds } = process.env;

afterEach(releaseAll);

function testRuns<Run extends RunOptions>(
  name: string,
  runs: readonly Run[],
  whySkipped: (options: Run) => Promise<string | undefined>,
  test: (options: Run) => Promise<void>,
): void {
  for (const run of runs) {
    const options = { ...run, seed: run.seed + Number(offset ?? 0), seconds: Number(seconds ?? run.seconds) };
    const timeout = 2 * options.seconds * 1_000 + 10 * PATIENCE;
    it(`keeps every law of ${name} with ${argumentsOf(options)}`, { timeout }, async ({ skip }) => {
      const reason = await whySkipped(options);
      skip(reason !== undefined, reason);
      await test(options);
    });
  }
}

testRuns(
  "AMQP",
  AMQP_RUNS,
  (options) => whyUnsupported(drawSetup(DIMENSIONS, options)),
  async (options) => {
    const setup = drawSetup(DIMENSIONS, options);
    const result = await torture(options);
    expect(result.violations.length, report(options, result)).toBe(0);

    // A run in which nothing happened says nothing.
    const { history } = result;
    expect(missingWork(history, setup, options.seconds)).toEqual([]);
    expect(history.storageFailure !== undefined).toBe(setup.storage !== "none");
    expect(history.drained.size).toBeGreaterThan(setup.parkedQueues);
    expect(history.faults.length).toBeGreaterThan(0);
    if (setup.nativeReader) expect(history.reading?.trims).toBeGreaterThan(0);
  },
);

testRuns(
  "Service Bus",
  SERVICE_BUS_RUNS,
  (options) => whyUnsupported(drawSetup(SERVICE_BUS_DIMENSIONS, options)),
  async (options) => {
    const { violations, summary } = await tortureServiceBus(options);
    const command = `node e2e/random/torture/servicebus/main.ts ${argumentsOf(options)}`;
    expect(violations.slice(0, 20), `${summary}\n${command}`).toEqual([]);
  },
);

testRuns(
  "the RabbitMQ profile",
  PROFILE_RUNS,
  async ({ set }) => (set?.includes("power-cut") ? await whyNoDisk() : undefined),
  async (options) => {
    const { violations, summary } = await tortureProfile(options, options.scenarios);
    const command = `node e2e/random/torture/profile/main.ts ${argumentsOf(options)}`;
    expect(violations.slice(0, 20), `${summary}\n${command}`).toEqual([]);
  },
);

// In a process of its own, since it changes the certificates that Node.js trusts.
const productionSeconds = Number(seconds ?? 60);
it("loses nothing and never stalls on the reference deployment", {
  timeout: productionSeconds * 1_000 + 10 * PATIENCE,
}, async () => {
  const main = fileURLToPath(new URL("production/main.ts", import.meta.url));
  const run = spawn(process.execPath, [main, "--seconds", `${productionSeconds}`], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  own(run);
  const [output, [code]] = await Promise.all([text(run.stdout), once(run, "exit")]);
  expect(code, output).toBe(0);
  expect(output).toContain("no law was broken");
});
