// Defines one test for each seed. AMQP_TORTURE_SEED is added to every seed, and AMQP_TORTURE_SECONDS replaces the duration.
import { afterEach, expect, it } from "vitest";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missingWork } from "./coverage.ts";
import { report, type TortureOptions, torture } from "./run.ts";
import { DIMENSIONS, drawSetup } from "./setup.ts";
import { whyUnsupported } from "./storage.ts";

export function testSeeds(seeds: readonly number[], defaultSeconds: number, more: Partial<TortureOptions> = {}): void {
  const seconds = Number(process.env.AMQP_TORTURE_SECONDS ?? defaultSeconds);
  const offset = Number(process.env.AMQP_TORTURE_SEED ?? 0);
  const timeout = 2 * seconds * 1_000 + 4 * PATIENCE;
  afterEach(releaseAll);

  it.for(seeds.map((seed) => seed + offset))("keeps every law with seed %i", { timeout }, async (seed, { skip }) => {
    const options: TortureOptions = { seed, seconds, faults: ["kill", "stop", "restart", "bus"], ...more };
    const setup = drawSetup(DIMENSIONS, options);
    const reason = await whyUnsupported(setup);
    skip(reason !== undefined, reason);
    const result = await torture(options);
    expect(result.violations.length, report(options, result)).toBe(0);

    // A run in which nothing happened says nothing.
    const { history } = result;
    expect(missingWork(history, setup, seconds)).toEqual([]);
    expect(history.storageFailure !== undefined).toBe(setup.storage !== "none");
    expect(history.drained.size).toBeGreaterThan(setup.parkedQueues);
    expect(history.faults.length).toBeGreaterThan(0);
    if (setup.nativeReader) expect(history.reading?.trims).toBeGreaterThan(0);
  });
}
