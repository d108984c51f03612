/** The commands by which start scripts prepare and stop a node. */
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { at, call } from "./api.ts";
import { type Command, command } from "./command.ts";

const POLL_INTERVAL_MS = 100;

export const NODE: readonly Command[] = [
  command("stop [pidfile]", "Stopping and halting the node ...", stop),
  command("shutdown --wait", "Shutting down the node ...", stop),
  command("enable_feature_flag <flag>", 'Enabling feature flag "$1" ...', (_, flag) =>
    // All flags are always enabled, so `all` only needs a running gateway.
    flag === "all" ? call("GET feature-flags") : call(at`PUT feature-flags/${flag}/enable`),
  ),
];

/** Stops the gateway, and waits for its exit, because a script may start the next one on the same data folder. */
async function stop({ wait }: { readonly wait?: boolean | undefined }): Promise<void> {
  const { pid } = await call<{ readonly pid: number }>("POST shutdown");
  while (wait !== false && isRunning(pid)) await sleep(POLL_INTERVAL_MS);
}

function isRunning(pid: number): boolean {
  try {
    // In a container, the exit status of a detached process may never be collected.
    return existsSync("/proc/self")
      ? !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, "utf8"))
      : process.kill(pid, 0);
  } catch {
    return false;
  }
}
