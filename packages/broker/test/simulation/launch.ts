// The simulation replaces the timers of its process, so the tests start one for it.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";

const MAIN = fileURLToPath(new URL("main.ts", import.meta.url));

/**
 * The first seed and the number of seeds with which the gate runs each scenario. Each planted fault has to be found
 * with exactly these. A scenario that needs more must force its order of events instead.
 */
export const SCENARIO_SEEDS = ["1", "3"] as const;

/** Resolves to the output of main.ts. */
export function simulate(...args: string[]): Promise<string> {
  const flags = ["--conditions=@amqp/source"];
  return new Promise((resolve) =>
    execFile(process.execPath, [...flags, MAIN, ...args], { maxBuffer: 2 ** 26 }, (_, out, err) => resolve(out + err)),
  );
}
