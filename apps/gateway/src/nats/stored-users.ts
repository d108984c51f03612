/** Looks for stored users before a broker is open. */

import type { SnapshotApi } from "@amqp/admin";
import type { User } from "@amqp/broker";

export async function holdsUsers(api: SnapshotApi, bucket: string): Promise<boolean> {
  for await (const _ of userRecords(api, bucket)) return true;
  return false;
}

export async function readStoredUsers(api: SnapshotApi, bucket: string): Promise<readonly User[]> {
  const users: User[] = [];
  for await (const record of userRecords(api, bucket)) users.push(JSON.parse(Buffer.from(record).toString()));
  return users;
}

async function* userRecords(api: SnapshotApi, bucket: string): AsyncGenerator<Uint8Array> {
  if ((await api.stream(`KV_${bucket}`).find()) === undefined) return;
  for await (const { value } of api.entries(bucket, "u.*", 0)) if (value.length > 0) yield value;
}
