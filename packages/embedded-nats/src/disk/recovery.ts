/**
 * Repairs a stream's files after the page cache was lost, before nats-server reads them. Every step errs towards a
 * duplicate: it never removes a message that was synced.
 */
import { existsSync, linkSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import {
  BLOCKS_FOLDER,
  blockPath,
  CONFIG_FILES,
  LINKS_FOLDER,
  listBlocks,
  listFolder,
  listLinks,
  readMessages,
  readRecords,
  type StoredRecord,
} from "./layout.ts";

/** An unfinished purge, and atomic batches that were being staged. */
const UNFINISHED_FOLDERS: readonly string[] = ["__new_msgs__", "batches"];

export interface Repairs {
  readonly restoredFiles: number;
  /** The dropped messages of an atomic batch that was only partly written, and so was not confirmed. */
  readonly droppedMessages: number;
}

export function recoverStream(folder: string): Repairs {
  const blocks = join(folder, BLOCKS_FOLDER);
  for (const name of UNFINISHED_FOLDERS) rmSync(join(folder, name), { recursive: true, force: true });
  mkdirSync(blocks, { recursive: true });
  // The indexes of blocks, schedules and times to live can be newer than the blocks. nats-server rebuilds them.
  for (const name of listFolder(blocks)) if (name.endsWith(".db")) rmSync(join(blocks, name));
  return { restoredFiles: restoreConfig(folder) + restoreBlocks(folder), droppedMessages: dropPartialBatch(folder) };
}

function restoreConfig(folder: string): number {
  const hasContent = (path: string): boolean => existsSync(path) && (readFileSync(path)[0] ?? 0) !== 0;
  const isWhole = (parent: string): boolean => CONFIG_FILES.every((name) => hasContent(join(parent, name)));
  if (isWhole(folder) || !isWhole(join(folder, LINKS_FOLDER))) return 0;
  for (const name of CONFIG_FILES) restore(join(folder, LINKS_FOLDER, name), join(folder, name));
  return CONFIG_FILES.length;
}

function restoreBlocks(folder: string): number {
  let restored = 0;
  for (const { index, path } of listLinks(folder)) {
    const block = blockPath(folder, index);
    const stats = statSync(block, { bigint: true, throwIfNoEntry: false });
    if (stats?.ino === statSync(path, { bigint: true }).ino) continue;
    if (stats !== undefined && !holdsMore(readMessages(readFileSync(path)), readMessages(readFileSync(block))))
      continue;
    restore(path, block);
    restored++;
  }
  return restored;
}

/**
 * A compaction only removes messages. So a version with a later message was written completely before that one was
 * appended.
 */
function holdsMore(version: readonly StoredRecord[], other: readonly StoredRecord[]): boolean {
  const [last, otherLast] = [version.at(-1)?.sequence ?? 0n, other.at(-1)?.sequence ?? 0n];
  return last === otherLast ? version.length > other.length : last > otherLast;
}

/** Keeps the link, in case the power fails again. */
function restore(link: string, path: string): void {
  const temporary = `${link}.restoring`;
  rmSync(temporary, { force: true });
  linkSync(link, temporary);
  renameSync(temporary, path);
}

/**
 * A transaction is stored as one batch. Its first half alone could acknowledge a message whose copy is in the second.
 */
function dropPartialBatch(folder: string): number {
  const cuts: { readonly path: string; readonly offset: number }[] = [];
  let batch: string | undefined;
  let lastDeleted = 0n;
  for (const index of listBlocks(folder).toReversed()) {
    const path = blockPath(folder, index);
    for (const { offset, sequence, isTombstone, headers } of readRecords(readFileSync(path)).toReversed()) {
      if (isTombstone && sequence > lastDeleted) lastDeleted = sequence;
      if (isTombstone) continue;
      // The stream went on beyond this message: the rest of its batch was stored, and has been deleted since.
      if (batch === undefined && lastDeleted > sequence) return 0;
      const text = headers.toString("latin1");
      const id = /\r\nNats-Batch-Id: *(\S+)/.exec(text)?.[1];
      batch ??= id;
      if (id === undefined || id !== batch || text.includes("\r\nNats-Batch-Commit:")) return 0;
      cuts.push({ path, offset });
      if (!/\r\nNats-Batch-Sequence: *1\r\n/.test(text)) continue;
      for (const [file, length] of new Map(cuts.map((cut) => [cut.path, cut.offset]))) truncateSync(file, length);
      return cuts.length;
    }
  }
  return 0;
}
