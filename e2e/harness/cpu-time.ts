// The cost of a test file, which scripts/totals.ts reports. On few cores, CPU time decides how long a run takes.
import { existsSync, readFileSync } from "node:fs";

const STAT = "/proc/self/stat";
const TICKS_PER_SECOND = 100;

/** The CPU seconds of this process, and on Linux those of the child processes that have ended. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  // proc(5): cutime and cstime are the 14th and 15th field after the command's name.
  const ticks = existsSync(STAT) ? readFileSync(STAT, "utf8").replace(/.*\) /s, "").split(" ").slice(13, 15) : [];
  return ticks.reduce((sum, each) => sum + Number(each) / TICKS_PER_SECOND, (user + system) / 1e6);
}
