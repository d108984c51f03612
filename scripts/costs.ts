/**
 * The committed table of the slow test files' costs. A run with AMQP_TEST_COSTS=1 updates it, and `.ci/run --quick`
 * reads it.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const TABLE = ".ci/costs.json";

export type Cost = readonly [cpuSeconds: number, durationSeconds: number];
/** By the file's path from the repository's root. */
export type Costs = Readonly<Record<string, Cost>>;

export function readCosts(root: string): Costs {
  return JSON.parse(readFileSync(join(root, TABLE), "utf8"));
}

/** Replaces the entries of the measured files, and removes those of deleted files. */
export function recordCosts(root: string, measured: Costs): void {
  const rows = Object.entries({ ...readCosts(root), ...measured })
    .filter(([file]) => existsSync(join(root, file)))
    .map(([file, cost]) => `  ${JSON.stringify(file)}: [${cost.map(Math.ceil).join(", ")}]`);
  writeFileSync(join(root, TABLE), `{\n${rows.sort().join(",\n")}\n}\n`);
}
