// A sync covers every block with new messages, and a recovery keeps the version of a block that has the most.
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { needs } from "@amqp/harness/platform.ts";
import { pino } from "pino";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createStreamSync } from "../src/disk/confirm-sync.ts";
import { BLOCKS_FOLDER, blockPath, LINKS_FOLDER, linkPath, listLinks, streamsFolder } from "../src/disk/layout.ts";
import { StreamSync } from "../src/disk/stream-sync.ts";
import { SyncedStore, syncsBeforeConfirm } from "../src/disk/synced-store.ts";

const log = pino({ level: "silent" });

function emptyStream() {
  needs("the gateway's own sync of the store");
  const dataDir = temporaryFolder("blocks");
  const folder = join(streamsFolder(dataDir), "S");
  for (const name of [BLOCKS_FOLDER, LINKS_FOLDER]) mkdirSync(join(folder, name), { recursive: true });
  return { dataDir, folder, sync: new StreamSync(folder, vi.fn()) };
}

/** Encodes empty messages in the format of nats-server. */
function blockOf(sequences: readonly number[]): Buffer {
  return Buffer.concat(
    sequences.map((sequence) => {
      const record = Buffer.alloc(30).fill(1, 22);
      record.writeUInt32LE(record.length);
      record.writeUInt32LE(sequence, 4);
      return record;
    }),
  );
}

/** Replaces a block by a file whose fdatasync fails. */
function damage(folder: string, index: number): void {
  needs("Linux's /dev and /proc");
  rmSync(blockPath(folder, index), { force: true });
  symlinkSync("/dev/null", blockPath(folder, index));
}

describe("a sync", () => {
  // Linux drops the unwritten pages after a failure, so a second fdatasync would succeed without them.
  it("repeats the failure of a block without asking the system again", async () => {
    const { folder, sync } = emptyStream();
    damage(folder, 1);
    const failure = await sync.syncMessages().catch((error) => error);
    expect(failure).toMatchObject({ syscall: "fdatasync" });
    await expect(sync.syncMessages()).rejects.toBe(failure);
  });

  it.for([1, 2, 3])("after two further blocks includes block %i", async (damaged) => {
    const { folder, sync } = emptyStream();
    // At this time, no block is old enough for nats-server to have synced it.
    vi.setSystemTime(0);
    onTestFinished(() => void vi.useRealTimers());
    writeFileSync(blockPath(folder, 1), "");
    utimesSync(join(folder, BLOCKS_FOLDER), 1, 1);
    await sync.syncMessages();
    for (const index of [2, 3]) writeFileSync(blockPath(folder, index), "");
    damage(folder, damaged);
    await expect(sync.syncMessages()).rejects.toThrow("fdatasync");
  });

  it("that is already running does not confirm a later write", async () => {
    const { dataDir, folder } = emptyStream();
    const sync = createStreamSync(dataDir, log);
    const running = sync("S");
    await Promise.resolve();
    damage(folder, 1);
    await expect(sync("S")).rejects.toThrow("fdatasync");
    await running;
  });

  it("keeps the link of a deleted block until the deletion is on disk", async () => {
    const { folder, sync } = emptyStream();
    writeFileSync(join(folder, "meta.inf"), "{}");
    writeFileSync(linkPath(folder, 1, 7n), "");
    damage(folder, 2);
    await expect(sync.releaseLinks()).rejects.toThrow("fdatasync");
    expect(listLinks(folder)).toMatchObject([{ index: 1 }]);
  });
});

it.for([
  [undefined, [1, 2]],
  [[], [1, 2]],
  [[1], [1, 2]],
  [[2], [1, 2]],
  [[3], [3]],
] as const)("after a power cut, a block with %j whose link has [1,2] gets %j", async ([present, expected]) => {
  const { dataDir, folder } = emptyStream();
  writeFileSync(join(dataDir, "synced.id"), "an earlier boot");
  writeFileSync(linkPath(folder, 1, 7n), blockOf([1, 2]));
  if (present !== undefined) writeFileSync(blockPath(folder, 1), blockOf(present));
  const outdated = ["msgs/index.db", "batches", "__new_msgs__"].map((name) => join(folder, name));
  for (const path of outdated) writeFileSync(path, "");
  await new SyncedStore(dataDir, log).recover();
  expect(readFileSync(blockPath(folder, 1))).toEqual(blockOf(expected));
  expect(outdated.filter(existsSync)).toEqual([]);
});

it("a store that cannot be synced at the stop stays marked for recovery", async () => {
  const { dataDir, folder } = emptyStream();
  const store = new SyncedStore(dataDir, log);
  onTestFinished(() => store.close());
  await store.protect();
  damage(folder, 1);
  await store.close();
  expect(syncsBeforeConfirm(dataDir)).toBe(true);
});
