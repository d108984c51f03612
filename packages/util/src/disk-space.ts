/** The size and the free space of a file system. */
import { execFile } from "node:child_process";
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";

/** A larger `bsize` is probably a transfer size, as on Docker Desktop's bind mounts. */
const MAX_USUAL_BLOCK_BYTES = 4096;
const blockSizes: Map<string, number> = new Map();

/** Measures the file system of that folder. `freeBytes` leaves out the reserve for root. */
export async function diskSpace(folder: string): Promise<{ readonly totalBytes: number; readonly freeBytes: number }> {
  const { blocks, bavail, bsize, frsize }: StatsFs & { frsize?: number } = await statfs(folder);
  const blockBytes = frsize || (await readBlockSize(folder, bsize));
  return { totalBytes: blocks * blockBytes, freeBytes: bavail * blockBytes };
}

/** Linux counts blocks in units of `frsize`, which older versions of Node.js do not report. */
async function readBlockSize(folder: string, bsize: number): Promise<number> {
  if (process.platform !== "linux" || bsize <= MAX_USUAL_BLOCK_BYTES) return bsize;
  const bytes =
    blockSizes.get(folder) ??
    (await new Promise<number>((resolve) => {
      execFile("stat", ["-f", "-c", "%S", "--", folder], (_, output) => resolve(Number(output) || bsize));
    }));
  blockSizes.set(folder, bytes);
  return bytes;
}
