/**
 * Decides when the server is restarted after a write error. nats-server keeps a stream's first write error until then,
 * and stores nothing more in that stream. Only its log counts as evidence, so a limit or a slow disk causes no restart.
 */

import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { diskSpace } from "@amqp/util";

export const DISK_FULL: RegExp = /no space left on device|dis[ck] quota exceeded|not enough space on the disk/i;
/**
 * The lines of `setWriteErr` in nats-server's filestore.go and stream.go. Other lines can quote text that a client has
 * chosen.
 */
const CRITICAL = /^(Filestore \[\S+\] Critical|JetStream stream '\S+ > \S+' critical) write error: /;
/** Room to rewrite a block of the store. */
const RESTART_FREE_BYTES = 8 * 1024 * 1024;
const FIRST_DELAY_MS = 250;
const MAX_DELAY_MS = 60_000;
/** A run of this length without a write error resets the backoff. */
const STABLE_RUN_MS = 300_000;

/** Whether a warning or error in the server's log reports a failed write. */
export function isWriteError(text: string): boolean {
  return CRITICAL.test(text) || DISK_FULL.test(text);
}

/** How long the server keeps serving reads and its other streams. `previousMs` is 0 before the first restart. */
export function restartDelayMs(previousMs: number, healthyMs: number): number {
  return previousMs === 0 || healthyMs > STABLE_RUN_MS ? FIRST_DELAY_MS : Math.min(2 * previousMs, MAX_DELAY_MS);
}

/** On a full or read-only disk the server could neither save its state nor start again. */
export async function acceptsWrites(dataDir: string): Promise<boolean> {
  const file = join(dataDir, "write-check");
  try {
    if ((await diskSpace(dataDir)).freeBytes < RESTART_FREE_BYTES) return false;
    await writeFile(file, "\n", { flush: true }).finally(() => rm(file, { force: true }));
    return true;
  } catch {
    return false;
  }
}
