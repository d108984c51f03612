/**
 * Checks that the gateway can sync the store itself: the file system must have hard links and sync folders, and the
 * embedded server must store a message where layout.ts expects it, before its PubAck.
 */
import { randomUUID } from "node:crypto";
import { existsSync, linkSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { clientRequests, StreamRequests } from "@amqp/jetstream";
import { codeOf } from "@amqp/util";
import type { NatsConnection } from "@nats-io/nats-core";
import { flushFile, flushFolder } from "./flush.ts";
import { blockPath, CONFIG_FILES, hasTestedLayout, listBlocks, readMessages, streamsFolder } from "./layout.ts";

const STREAM = "amqp-gateway-probe";

/** Faults of the disk, which say nothing about its file system's features. */
const DISK_FAULTS: readonly unknown[] = ["ENOSPC", "EDQUOT", "EIO"];

/** Returns why the gateway cannot link and sync files in this folder, or undefined if it can. */
export async function findFileSystemObstacle(dataDir: string): Promise<string | undefined> {
  if (process.platform === "win32") return "Windows cannot sync the files of another process";
  const [file, link] = [join(dataDir, STREAM), join(dataDir, `${STREAM}.link`)];
  const inodeOf = (path: string): bigint => statSync(path, { bigint: true }).ino;
  try {
    rmSync(link, { force: true });
    writeFileSync(file, "");
    linkSync(file, link);
    if (inodeOf(file) !== inodeOf(link)) return "the file system gives a hard link another inode number";
    await Promise.all([flushFile(link), flushFolder(dataDir)]);
    return undefined;
  } catch (error) {
    return DISK_FAULTS.includes(codeOf(error)) ? undefined : `the file system cannot link or sync (${String(error)})`;
  } finally {
    for (const path of [file, link]) rmSync(path, { force: true });
  }
}

/** Returns why the gateway cannot sync this server's files itself, or undefined if it can. */
export async function findSyncObstacle(connection: NatsConnection, dataDir: string): Promise<string | undefined> {
  const version = connection.info?.version ?? "";
  if (!hasTestedLayout(version)) return `the files of nats-server ${version} are not tested`;
  try {
    return (await probe(connection, dataDir)) ? undefined : "a probe message did not reach the expected file";
  } catch (error) {
    return `a probe message was not stored (${error instanceof Error ? error.message : String(error)})`;
  }
}

async function probe(connection: NatsConnection, dataDir: string): Promise<boolean> {
  const stream = new StreamRequests(clientRequests(connection), STREAM);
  const folder = join(streamsFolder(dataDir), STREAM);
  const token = randomUUID();
  await stream.create({ subjects: [STREAM] });
  try {
    const seq = await stream.requests.publish(STREAM, new Uint8Array(), { headers: { Probe: token } });
    const last = listBlocks(folder).at(-1);
    const message = last === undefined ? undefined : readMessages(readFileSync(blockPath(folder, last))).at(-1);
    const hasConfig = CONFIG_FILES.every((name) => existsSync(join(folder, name)));
    return hasConfig && message?.sequence === BigInt(seq) && message.headers.includes(token);
  } finally {
    await stream.delete();
  }
}
