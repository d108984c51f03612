/** Looks for stored users before a broker is open. */

import { SnapshotApi } from "@amqp/admin";
import type { Logger } from "../telemetry/log.ts";
import { connectNats, type NatsAddress } from "./nats.ts";

const CONNECT_TIMEOUT_MS = 30_000;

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
