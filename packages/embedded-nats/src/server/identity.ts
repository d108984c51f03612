/**
 * Identifies a process by its PID and start time. A PID alone is reused after a crash; the pair is unique while the
 * machine is up.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { codeOf } from "@amqp/util";

/** One process of this machine. */
export interface ProcessIdentity {
  readonly pid: number;
  /** The start time in this system's format; empty if the system does not report it. */
  readonly started: string;
}

/** The process that has this PID now, or undefined if there is none. */
export function identityOf(pid: number): ProcessIdentity | undefined {
  if (!exists(pid)) return undefined;
  try {
    if (process.platform === "win32") return { pid, started: startedOnWindows(pid) };
    return { pid, started: process.platform === "linux" ? startedOnLinux(pid) : startedByPs(pid) };
  } catch {
    return exists(pid) ? { pid, started: "" } : undefined;
  }
}

/** Whether that same process still runs. If the system reports no start time, only the PID is compared. */
export function stillRuns(identity: ProcessIdentity): boolean {
  const now = identityOf(identity.pid);
  return now !== undefined && now.started === identity.started;
}

function exists(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return codeOf(error) === "EPERM";
  }
}

/** Field 22 of stat counts clock ticks since the boot that boot_id names; the command before it may hold blanks. */
function startedOnLinux(pid: number): string {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  if (fields[0] === "Z") throw new Error("a zombie has ended");
  return `${readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()}/${fields[19]}`;
}

function startedOnWindows(pid: number): string {
  const args = ["-NoProfile", "-NonInteractive", "-Command", `(Get-Process -Id ${pid}).StartTime.ToFileTimeUtc()`];
  return execFileSync("powershell.exe", args, {
    encoding: "utf8",
    stdio: "pipe",
    timeout: 15_000,
    windowsHide: true,
  }).trim();
}

function startedByPs(pid: number): string {
  return execFileSync("ps", ["-o", "lstart=", "-p", String(pid)], { encoding: "utf8", timeout: 5_000 }).trim();
}
