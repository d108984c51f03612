// Damages the store of a stopped nats-server as power cuts and restored backups do: files are truncated, zeroed or
// older. This works without privileges. For a power cut on a real file system, see power-cut.ts.
//
//   <store>/jetstream/<account>/streams/<stream>/msgs/<number>.blk     messages
//                                               /msgs/index.db         the stream's state
//                                               /obs/<consumer>/o.dat  a consumer's state
import { cpSync, existsSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../owned.ts";

export const DAMAGES = ["truncated", "zeroed", "older"] as const;
/**
 * `stream`: the messages of every stream except buckets. `consumers`: the state of their consumers. `bucket`: key-value
 * records.
 */
export const STORE_PARTS = ["stream", "consumers", "bucket"] as const;

export type Damage = (typeof DAMAGES)[number];
export type StorePart = (typeof STORE_PARTS)[number];

export interface StorageFault {
  readonly damage: Damage;
  readonly part: StorePart;
  /** Limits the fault to the streams or consumers whose name passes. */
  readonly only?: (name: string) => boolean;
  /** For `truncated` and `zeroed`: the fraction of each file that stays intact. Default 0. */
  readonly intact?: number;
  /** For `older`: the result of {@link snapshotStore}. */
  readonly snapshot?: string;
}

/**
 * Copies a store (or a gateway's data directory) to a temporary folder. The server must be stopped, suspended or idle.
 */
export function snapshotStore(storeDir: string): string {
  const snapshot = temporaryFolder("store-snapshot");
  cpSync(join(storeDir, "jetstream"), join(snapshot, "jetstream"), { recursive: true });
  return snapshot;
}

/**
 * Applies the fault in every account. In a stream or bucket, `truncated` and `zeroed` affect the last block and the
 * index.
 *
 * @returns the damaged paths, relative to the store
 * @throws if no file matches, because a test would then pass without a fault
 */
export function damageStore(storeDir: string, fault: StorageFault): readonly string[] {
  const { damage, part, intact = 0, snapshot } = fault;
  const folders = foldersOf(storeDir, fault);
  const damaged = damage === "older" ? folders : folders.flatMap((folder) => lastWrittenFiles(storeDir, folder));
  if (damaged.length === 0) throw new Error(`${storeDir} has no files for the fault "${damage} ${part}"`);
  for (const relative of damaged) {
    const path = join(storeDir, relative);
    if (damage === "older") {
      if (snapshot === undefined) throw new Error('the damage "older" needs a snapshot');
      rmSync(path, { recursive: true });
      if (existsSync(join(snapshot, relative))) cpSync(join(snapshot, relative), path, { recursive: true });
    } else {
      const { size } = statSync(path);
      truncateSync(path, Math.floor(size * intact));
      if (damage === "zeroed") truncateSync(path, size);
    }
  }
  return damaged;
}

function foldersOf(storeDir: string, { part, only = () => true }: StorageFault): string[] {
  return list(storeDir, "jetstream").flatMap((account) => {
    const streams = join("jetstream", account, "streams");
    const names = list(storeDir, streams).filter((name) => name.startsWith("KV_") === (part === "bucket"));
    if (part !== "consumers") return names.filter(only).map((name) => join(streams, name, "msgs"));
    return names.flatMap((name) => {
      const consumers = join(streams, name, "obs");
      return list(storeDir, consumers)
        .filter(only)
        .map((consumer) => join(consumers, consumer));
    });
  });
}

function lastWrittenFiles(storeDir: string, folder: string): string[] {
  const names = list(storeDir, folder);
  const blocks = names.filter((name) => name.endsWith(".blk")).map((name) => Number.parseInt(name, 10));
  const wanted = [`${Math.max(...blocks)}.blk`, "index.db", "o.dat"];
  return names.filter((name) => wanted.includes(name)).map((name) => join(folder, name));
}

function list(storeDir: string, folder: string): string[] {
  const path = join(storeDir, folder);
  return existsSync(path) ? readdirSync(path).sort() : [];
}
