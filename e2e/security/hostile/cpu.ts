// How much processor time a process has used, asked of the system. The hostile tests hold what a command costs to a
// bound with it, which time on the clock cannot on a busy machine.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";

/**
 * Milliseconds that the main thread of a process has run for, or the whole process where the system does not tell
 * threads apart.
 */
export function cpuMilliseconds(pid: number): number {
  const schedstat = `/proc/${pid}/schedstat`;
  if (existsSync(schedstat)) return Number(readFileSync(schedstat, "utf8").split(" ")[0]) / 1e6;
  const time = execFileSync("ps", ["-o", "time=", "-p", `${pid}`], { encoding: "utf8" }); // [hours:]minutes:seconds.hundredths
  return time.split(":").reduce((sum, part) => 60 * sum + Number(part), 0) * 1_000;
}
