/** The temporary folder of a test broker. A later start removes the folders of those that were killed. */

import { closeSync, existsSync, lstatSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { claimFolder, tryLock } from "@amqp/embedded-nats";
import { createLog } from "../../telemetry/log.ts";

const PREFIX = "amqp-test-broker-";
const DATA_FOLDER = "data";
/** The kernel releases this lock when the broker's process ends, which proves its death also from another container. */
const LOCK_FILE = "owner.lock";
/** Written once the lock is held. Without it, a free lock proves nothing. */
const LOCKED_FILE = "owner.locked";

export class ThrowawayFolder {
  readonly path: string = mkdtempSync(join(tmpdir(), PREFIX));
  readonly dataDir: string = join(this.path, DATA_FOLDER);
  readonly #lock = tryLock(join(this.path, LOCK_FILE));

  constructor() {
    if (this.#lock !== undefined && this.#lock.unavailable === undefined)
      writeFileSync(join(this.path, LOCKED_FILE), "");
  }

  removeData(): void {
    remove(this.dataDir);
  }

  remove(): void {
    // Windows cannot delete an open file.
    if (this.#lock !== undefined) closeSync(this.#lock.fd);
    remove(this.path);
  }
}

/**
 * Removes this user's folders of dead test brokers, and stops the nats-servers that have outlived them. Never rejects.
 */
export async function removeDeadFolders(): Promise<void> {
  try {
    const folders = readdirSync(tmpdir()).filter((name) => name.startsWith(PREFIX));
    await Promise.allSettled(folders.map((name) => removeIfDead(join(tmpdir(), name))));
  } catch {
    // The temporary directory need not be readable.
  }
}

async function removeIfDead(folder: string): Promise<void> {
  const stats = lstatSync(folder);
  const isOwn = stats.isDirectory() && stats.uid === (process.getuid?.() ?? stats.uid);
  const lock = isOwn && existsSync(join(folder, LOCKED_FILE)) ? tryLock(join(folder, LOCK_FILE)) : undefined;
  if (lock === undefined) return;
  try {
    if (lock.unavailable !== undefined) return;
    (await claimFolder(join(folder, DATA_FOLDER), createLog("fatal", { write: () => undefined }))).release();
  } finally {
    closeSync(lock.fd);
  }
  remove(folder);
}

function remove(path: string): void {
  rmSync(path, { recursive: true, force: true, maxRetries: 10 });
}
