/**
 * The files in which nats-server stores a stream. This layout is no public interface, so it is used only with the
 * versions for which it is tested, and after the probe in probe.ts.
 *
 *     jetstream/$G/streams/<stream>/meta.inf, meta.sum   the configuration and its checksum
 *                                   msgs/<n>.blk         message blocks; only the one with the highest number grows
 *                                   obs/<consumer>/      meta.inf and meta.sum, and the consumer's state in o.dat
 *                                   synced/              the gateway's hard links: see stream-sync.ts
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { codeOf, compareVersions } from "@amqp/util";

export const BLOCKS_FOLDER = "msgs";
const CONSUMERS_FOLDER = "obs";
export const LINKS_FOLDER = "synced";
export const CONFIG_FILES: readonly string[] = ["meta.inf", "meta.sum"];

export function hasTestedLayout(version: string): boolean {
  return compareVersions(version, "2.15.1") >= 0 && compareVersions(version, "2.16.0") < 0;
}

export function streamsFolder(dataDir: string): string {
  return join(dataDir, "jetstream", "$G", "streams");
}

/** nats-server renames a stream's folder to a name with a leading dot before it deletes it. */
export function listStreams(dataDir: string): readonly string[] {
  return listSubfolders(streamsFolder(dataDir));
}

export function consumerFolder(streamFolder: string, consumer: string): string {
  return join(streamFolder, CONSUMERS_FOLDER, consumer);
}

/** The folders of all streams' consumers. */
export function listConsumerFolders(dataDir: string): readonly string[] {
  return listStreams(dataDir).flatMap((stream) => {
    const parent = join(streamsFolder(dataDir), stream, CONSUMERS_FOLDER);
    return listSubfolders(parent).map((name) => join(parent, name));
  });
}

export function blockPath(streamFolder: string, index: number): string {
  return join(streamFolder, BLOCKS_FOLDER, `${index}.blk`);
}

/** The numbers of a stream's blocks, ascending. */
export function listBlocks(streamFolder: string): readonly number[] {
  return listFolder(join(streamFolder, BLOCKS_FOLDER))
    .filter((name) => /^\d+\.blk$/.test(name))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b);
}

/** A hard link to one version of a block. The inode in its name keeps processes from overwriting each other's links. */
export function linkPath(streamFolder: string, index: number, inode: bigint): string {
  return join(streamFolder, LINKS_FOLDER, `${index}.${inode}`);
}

export interface BlockLink {
  readonly index: number;
  readonly path: string;
}

export function listLinks(streamFolder: string): readonly BlockLink[] {
  const folder = join(streamFolder, LINKS_FOLDER);
  return listFolder(folder)
    .filter((name) => /^\d+\.\d+$/.test(name))
    .map((name) => ({ index: Number.parseInt(name, 10), path: join(folder, name) }));
}

/** Lists the visible subfolders. File managers leave files of their own, such as `desktop.ini`. */
function listSubfolders(folder: string): readonly string[] {
  return listFolder(folder).filter(
    (name) => !name.startsWith(".") && statSync(join(folder, name), { throwIfNoEntry: false })?.isDirectory() === true,
  );
}

/** Lists a folder's entries, and none if it does not exist. */
export function listFolder(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if (codeOf(error) === "ENOENT") return [];
    throw error;
  }
}

export interface StoredRecord {
  /** The position of the record in its block. */
  readonly offset: number;
  readonly sequence: bigint;
  /** Whether the record marks the message with that sequence as deleted. */
  readonly isTombstone: boolean;
  /** The NATS header block; empty without headers. */
  readonly headers: Buffer;
}

/** Length (4), sequence (8), time (8) and subject length (2). */
const RECORD_HEADER_BYTES = 22;
const CHECKSUM_BYTES = 8;
const HAS_HEADERS_BIT = 0x8000_0000;
const TOMBSTONE_BIT: bigint = 1n << 62n;
const ERASED_BIT: bigint = 1n << 63n;

export function readMessages(block: Buffer): readonly StoredRecord[] {
  return readRecords(block).filter(({ isTombstone }) => !isTombstone);
}

/** The messages and tombstones of a block, up to the first record that is incomplete. */
export function readRecords(block: Buffer): readonly StoredRecord[] {
  const records: StoredRecord[] = [];
  let offset = 0;
  while (offset + RECORD_HEADER_BYTES <= block.length) {
    const lengthField = block.readUInt32LE(offset);
    const hasHeaders = lengthField >= HAS_HEADERS_BIT;
    const end = offset + (lengthField % HAS_HEADERS_BIT);
    const contentStart = offset + RECORD_HEADER_BYTES + block.readUInt16LE(offset + 20) + (hasHeaders ? 4 : 0);
    if (end > block.length || contentStart + CHECKSUM_BYTES > end) break;
    // A file system can extend a file before it writes the data.
    if (block.readBigUInt64LE(end - CHECKSUM_BYTES) === 0n) break;
    const flagged = block.readBigUInt64LE(offset + 4);
    const sequence = flagged & (TOMBSTONE_BIT - 1n);
    const headers = block.subarray(
      contentStart,
      contentStart + (hasHeaders ? block.readUInt32LE(contentStart - 4) : 0),
    );
    if (sequence > 0n)
      records.push({ offset, sequence, isTombstone: (flagged & (TOMBSTONE_BIT | ERASED_BIT)) !== 0n, headers });
    offset = end;
  }
  return records;
}
