/** The repair of the embedded server's files after a power cut, on stores that a real nats-server wrote. */

import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { PATIENCE, until } from "@amqp/harness/patience.ts";
import { needs } from "@amqp/harness/platform.ts";
import { jetstreamManager } from "@nats-io/jetstream";
import { headers } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import * as fc from "fast-check";
import { pino } from "pino";
import { expect, it, onTestFinished } from "vitest";
import { createStreamSync } from "../src/disk/confirm-sync.ts";
import { flushFile } from "../src/disk/flush.ts";
import { blockPath, listBlocks, listLinks, readMessages, streamsFolder } from "../src/disk/layout.ts";
import { findSyncObstacle } from "../src/disk/probe.ts";
import { recoverStream } from "../src/disk/recovery.ts";
import { findNatsServer } from "../src/install/nats-server.ts";
import { EmbeddedServer } from "../src/server/embedded.ts";

const { path: binary } = await findNatsServer();
const log = pino({ level: "silent" });

async function start(dataDir = temporaryFolder("disk")) {
  needs("the gateway's own sync of the store");
  const server = await EmbeddedServer.start({ binary, port: 0, dataDir, log, sync: "confirm" });
  const connection = await connect({ servers: server.url });
  const stop = async (): Promise<void> => {
    await connection.close();
    await server.stop();
  };
  onTestFinished(stop);
  const manager = await jetstreamManager(connection);
  await manager.streams.add({ name: "S", subjects: ["s"], allow_atomic: true });
  const batch = async (id: string, count: number): Promise<void> => {
    for (let sequence = 1; sequence <= count; sequence++) {
      const fields = headers();
      fields.set("Nats-Batch-Id", id);
      fields.set("Nats-Batch-Sequence", `${sequence}`);
      if (sequence === count) fields.set("Nats-Batch-Commit", "1");
      await connection.request("s", "body", { headers: fields, timeout: PATIENCE });
    }
  };
  return { server, connection, manager, dataDir, folder: join(streamsFolder(dataDir), "S"), batch, stop };
}

function sequencesIn(folder: string): number[] {
  const messages = listBlocks(folder).flatMap((index) => readMessages(readFileSync(blockPath(folder, index))));
  return messages.map(({ sequence }) => Number(sequence));
}

it("keeps whole batches and no part of one, wherever a power cut ends the block", async () => {
  const { batch, folder, stop } = await start();
  for (const id of ["first", "second"]) await batch(id, 3);
  await stop();
  const block = readFileSync(blockPath(folder, 1));
  const secondBegins = readMessages(block)[3]?.offset ?? 0;
  await fc.assert(
    fc.property(fc.nat(block.length), fc.boolean(), (length, isZeroFilled) => {
      // A file system may have extended the file without its data. It does so by whole pages, never inside a checksum.
      const kept = isZeroFilled
        ? (readMessages(block).findLast(({ offset }) => offset <= length)?.offset ?? 0)
        : length;
      writeFileSync(blockPath(folder, 1), block.subarray(0, kept));
      if (isZeroFilled) truncateSync(blockPath(folder, 1), block.length);
      recoverStream(folder);
      expect(sequencesIn(folder)).toHaveLength(kept === block.length ? 6 : kept >= secondBegins ? 3 : 0);
    }),
  );
});

it("keeps the start of a whole batch whose end was deleted", async () => {
  const { batch, manager, folder, stop } = await start();
  await batch("whole", 3);
  for (const sequence of [2, 3]) await manager.streams.deleteMessage("S", sequence, false);
  await stop();
  // As a compaction leaves it: the first message, and the tombstones.
  const block = readFileSync(blockPath(folder, 1));
  const [, second, third] = readMessages(block).map(({ offset }) => offset) as [number, number, number];
  const tombstones = third + block.readUInt16LE(third);
  writeFileSync(blockPath(folder, 1), Buffer.concat([block.subarray(0, second), block.subarray(tombstones)]));
  expect(recoverStream(folder).droppedMessages).toBe(0);
  expect(sequencesIn(folder)).toEqual([1]);
});

it("restores an empty configuration, and no block that has later messages than its link", async () => {
  const { connection, dataDir, folder } = await start();
  await connection.request("s", "one");
  await createStreamSync(dataDir, log)("S");
  const copy = join(temporaryFolder("copy"), "S");
  cpSync(folder, copy, { recursive: true });
  await connection.request("s", "two");
  cpSync(blockPath(folder, 1), blockPath(copy, 1));
  truncateSync(join(copy, "meta.inf"));
  recoverStream(copy);
  expect(sequencesIn(copy)).toEqual([1, 2]);
  expect(readFileSync(join(copy, "meta.inf"), "utf8")).toBe(readFileSync(join(folder, "meta.inf"), "utf8"));
});

it("frees the space of deleted blocks, and leaves no link at a stop", async () => {
  const { connection, manager, dataDir, folder, stop } = await start();
  const sync = createStreamSync(dataDir, log);
  await connection.request("s", "one");
  await sync("S");
  const [first] = listLinks(folder);
  await manager.streams.purge("S");
  await until(() => !existsSync(first?.path ?? "."));
  await connection.request("s", "two");
  await sync("S");
  expect(listLinks(folder)).toHaveLength(1);
  await stop();
  expect(listLinks(folder)).toEqual([]);
});

it("rejects when the system refuses the sync, and logs that once", async () => {
  needs("Linux's /dev and /proc");
  const dataDir = temporaryFolder("disk");
  const folder = join(streamsFolder(dataDir), "S");
  mkdirSync(join(folder, "msgs"), { recursive: true });
  symlinkSync("/dev/null", blockPath(folder, 1));
  const lines: string[] = [];
  const sync = createStreamSync(dataDir, pino({ level: "error" }, { write: (line) => lines.push(line) }));
  for (const _ of [1, 2]) await expect(sync("S")).rejects.toThrow("fdatasync");
  expect(lines).toEqual([expect.stringContaining("persistent messages are refused")]);
  rmSync(folder, { recursive: true });
  await sync("S");
});

it("only a missing file counts as deleted, not one that cannot be opened", async () => {
  needs("Linux's /dev and /proc");
  const path = join(temporaryFolder("disk"), "block");
  expect(await flushFile(path)).toBe(false);
  symlinkSync(path, path);
  await expect(flushFile(path)).rejects.toThrow("ELOOP");
});

it("does not trust a server whose messages do not reach the expected files", async () => {
  const { server, connection, manager, dataDir } = await start();
  expect(server.sync).toBe("confirm");
  expect(await findSyncObstacle(connection, dataDir)).toBeUndefined();
  expect(await findSyncObstacle(connection, temporaryFolder("other"))).toContain("did not reach the expected file");
  expect(await manager.streams.names().next()).toEqual(["S"]);
});

it("falls back to sync_interval: always if the probe fails", async () => {
  const dataDir = temporaryFolder("disk");
  const { manager, stop } = await start(dataDir);
  await manager.streams.add({ name: "OTHER", subjects: ["amqp-gateway-probe"] });
  await stop();
  expect((await start(dataDir)).server.sync).toBe("always");
  expect(readFileSync(join(dataDir, "nats-server.conf"), "utf8")).toContain('sync_interval: "always"');
});
