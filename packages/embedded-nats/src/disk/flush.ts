/** Writes files and folders from the page cache to the disk, off the event loop. */
import { closeSync, fdatasync, fsync, openSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { codeOf } from "@amqp/util";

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

/** Syncs a folder with everything in it. Windows syncs only files that are open for writing, and no folders. */
export async function flushTree(folder: string): Promise<void> {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  for (const entry of entries) if (entry.isFile()) await flush(join(entry.parentPath, entry.name), syncData, "r+");
  if (process.platform === "win32") return;
  try {
    for (const entry of entries) if (entry.isDirectory()) await flushFolder(join(entry.parentPath, entry.name));
    await flushFolder(folder);
  } catch (error) {
    // Some shared file systems cannot sync a folder.
    if (codeOf(error) !== "EINVAL" && codeOf(error) !== "ENOTSUP") throw error;
  }
  // The parent may be unreadable.
  await flushFolder(dirname(folder)).catch(() => false);
}

async function flush(path: string, sync: (fd: number) => Promise<void>, flags: "r" | "r+" = "r"): Promise<boolean> {
  let fd: number;
  try {
    // Not asynchronous: a confirm would wait for two more turns of the thread pool.
    fd = openSync(path, flags);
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
