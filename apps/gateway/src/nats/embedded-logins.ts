/** The keys that close the embedded server's port when the gateway has users. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nkeys } from "@nats-io/nats-core";
import { BootError } from "../boot-error.ts";
import type { Login } from "../config/nats-config.ts";
import type { Logger } from "../telemetry/log.ts";
import { connectNats, type NatsAddress } from "./nats.ts";
import { SnapshotApi } from "./snapshots.ts";

const SEED_FILE = "gateway.nk";
const CALLOUT_TIMEOUT_S = 5;
const CONNECT_TIMEOUT_MS = 30_000;

/** The key that signs users' permissions. It is never stored. */
export function createIssuerSeed(): string {
  return Buffer.from(nkeys.createAccount().getSeed()).toString();
}

/** The login of the gateway and its commands. A server without users ignores it. */
export function embeddedLogin(dataDir: string): Login {
  const file = join(dataDir, SEED_FILE);
  return existsSync(file) ? { kind: "nkey", seed: file, from: file } : { kind: "none" };
}

/** Whether the bucket on the embedded server holds a user. */
export async function hasStoredUsers(server: NatsAddress, bucket: string, log: Logger): Promise<boolean> {
  const connections = await connectNats(server, log, CONNECT_TIMEOUT_MS);
  try {
    const api = new SnapshotApi(connections.publishing, undefined);
    return (await api.stream(`KV_${bucket}`).find()) !== undefined && (await holdsUsers(api, bucket));
  } finally {
    await connections.close();
  }
}

export async function holdsUsers(api: SnapshotApi, bucket: string): Promise<boolean> {
  for await (const { value } of api.entries(bucket, "u.*", 0)) if (value.length > 0) return true;
  return false;
}

/** Lines of the server's configuration. Creates the gateway's key at the first start. @throws BootError */
export function authorization(dataDir: string, issuerSeed: string): readonly string[] {
  const gateway = gatewayKey(join(dataDir, SEED_FILE));
  return [
    "authorization {",
    `  timeout: ${CALLOUT_TIMEOUT_S}`,
    `  users: [{ nkey: "${gateway}" }]`,
    `  auth_callout { issuer: "${publicKey(issuerSeed)}", auth_users: ["${gateway}"] }`,
    "}",
  ];
}

function gatewayKey(file: string): string {
  try {
    if (!existsSync(file)) {
      writeFileSync(`${file}.new`, nkeys.createUser().getSeed(), { mode: 0o600, flush: true });
      renameSync(`${file}.new`, file);
    }
    return publicKey(readFileSync(file, "utf8").trim());
  } catch (error) {
    throw new BootError(`the key in ${file} cannot be used (${String(error)})`, "delete the file to get a new key");
  }
}

function publicKey(seed: string): string {
  return nkeys.fromSeed(Buffer.from(seed)).getPublicKey();
}
