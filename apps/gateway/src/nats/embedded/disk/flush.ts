/** Writes files and folders from the page cache to the disk, off the event loop. */
import { closeSync, fdatasync, fsync, openSync } from "node:fs";
import { promisify } from "node:util";
import { codeOf } from "../../../listen-error.ts";

const syncData: (fd: number) => Promise<void> = promisify(fdatasync);
const syncAll: (fd: number) => Promise<void> = promisify(fsync);

/** Returns false if the file does not exist. */
export function flushFile(path: string): Promise<boolean> {
  return flush(path, syncData);
}

/** Makes the folder's entries durable. Returns false if it does not exist. */
export function flushFolder(path: string): Promise<boolean> {
  return flush(path, syncAll);
}

async function flush(path: string, sync: (fd: number) => Promise<void>): Promise<boolean> {
  let fd: number;
  try {
    // Not asynchronous: a confirm would wait for two more turns of the thread pool.
    fd = openSync(path, "r");
  } catch (error) {
    if (codeOf(error) === "ENOENT") return false;
    throw error;
  }
  try {
    await sync(fd);
    return true;
  } finally {
    closeSync(fd);
  }
}
