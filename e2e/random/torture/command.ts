// The command line of the Service Bus and profile tortures:
//   node e2e/random/torture/servicebus/main.ts --seed 1 --seconds 600 --faults gateway,nats [--servers 1|3] [--runs 1]
//     [--set NAME=VALUE,...] [--program FILE] [--out FOLDER]
// Needs the product built. Exit code 1 where a law was broken.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { releaseAll } from "../../harness/owned.ts";
import { parseFaults } from "./faults/faults.ts";
import type { RunOptions } from "./faults/schedule.ts";

export interface Verdict {
  readonly violations: readonly string[];
  /** The work and faults of the run, in one line. */
  readonly summary: string;
  /** The gateways' logs. */
  readonly log: string;
}

/** What a torture needs outside the test runner. */
export async function prepareCommand(): Promise<void> {
  // An exit takes the processes away, a signal alone would not.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));
  const { natsServer } = await import(new URL("../../../scripts/nats-server.mjs", import.meta.url).href);
  Object.assign(process.env, await natsServer(process.env));
}

export async function runCommand(name: string, torture: (options: RunOptions) => Promise<Verdict>): Promise<void> {
  const { values } = parseArgs({
    options: {
      seed: { type: "string", default: "1" },
      seconds: { type: "string", default: "60" },
      faults: { type: "string", default: "gateway,nats" },
      servers: { type: "string", default: "1" },
      set: { type: "string" },
      program: { type: "string" },
      out: { type: "string" },
      runs: { type: "string", default: "1" },
    },
  });

  await prepareCommand();

  for (let run = 0; run < Number(values.runs); run++) {
    const seed = Number(values.seed) + run;
    const [seconds, faults] = [Number(values.seconds), parseFaults(values.faults)];
    try {
      const { violations, summary, log } = await torture({
        ...{ seed, seconds, faults, servers: values.servers === "3" ? 3 : 1, set: values.set, program: values.program },
      });
      console.log(`seed ${seed}: ${summary}; ${violations.length} breaches`);
      for (const violation of violations.slice(0, 20)) console.log(`  ${violation}`);
      if (violations.length > 0) process.exitCode = 1;
      if (values.out !== undefined) {
        mkdirSync(values.out, { recursive: true });
        writeFileSync(join(values.out, `${name}-${seed}.log`), log);
      }
    } catch (error) {
      console.error(`seed ${seed}:`, error);
      process.exitCode = 1;
    } finally {
      await releaseAll();
    }
  }
}
