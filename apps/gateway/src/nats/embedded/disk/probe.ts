/** Checks that the embedded server stores a message where layout.ts expects it, before its PubAck. */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { jetstreamManager } from "@nats-io/jetstream";
import { headers, type NatsConnection } from "@nats-io/nats-core";
import { blockPath, CONFIG_FILES, hasTestedLayout, listBlocks, readMessages, streamsFolder } from "./layout.ts";

const STREAM = "amqp-gateway-probe";

/** Returns why the gateway cannot sync this server's files itself, or undefined if it can. */
export async function findSyncObstacle(connection: NatsConnection, dataDir: string): Promise<string | undefined> {
  const version = connection.info?.version ?? "";
  if (process.platform === "win32") return "Windows cannot sync the files of another process";
  if (!hasTestedLayout(version)) return `the files of nats-server ${version} are not tested`;
  try {
    return (await probe(connection, dataDir)) ? undefined : "a probe message did not reach the expected file";
  } catch (error) {
    return `a probe message was not stored (${error instanceof Error ? error.message : String(error)})`;
  }
}

async function probe(connection: NatsConnection, dataDir: string): Promise<boolean> {
  const manager = await jetstreamManager(connection, { checkAPI: false });
  const folder = join(streamsFolder(dataDir), STREAM);
  const token = randomUUID();
  const fields = headers();
  fields.set("Probe", token);
  await manager.streams.add({ name: STREAM, subjects: [STREAM] });
  try {
    const { seq } = await manager.jetstream().publish(STREAM, "", { headers: fields });
    const last = listBlocks(folder).at(-1);
    const message = last === undefined ? undefined : readMessages(readFileSync(blockPath(folder, last))).at(-1);
    const hasConfig = CONFIG_FILES.every((name) => existsSync(join(folder, name)));
    return hasConfig && message?.sequence === BigInt(seq) && message.headers.includes(token);
  } finally {
    await manager.streams.delete(STREAM);
  }
}
