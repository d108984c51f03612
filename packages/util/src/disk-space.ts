/** The size and the free space of a file system. */
import { statfs } from "node:fs/promises";

/** Measures the file system of that folder. `freeBytes` leaves out the reserve for root. */
export async function diskSpace(folder: string): Promise<{ readonly totalBytes: number; readonly freeBytes: number }> {
  // On Docker Desktop's bind mounts, `bsize` is a transfer size, and only `frsize` is the unit of the counts.
  const { blocks, bavail, bsize, frsize } = await statfs(folder);
  const blockBytes = frsize || bsize;
  return { totalBytes: blocks * blockBytes, freeBytes: bavail * blockBytes };
}
