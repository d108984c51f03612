/** The disk of the embedded NATS server. It is measured without NATS, which stops answering when the disk is full. */

import { MIN_DISK_RESERVE_BYTES } from "@amqp/jetstream/internal";
import { diskSpace } from "@amqp/util";
import { type Trouble, trouble } from "./troubles.ts";

/** Undefined without a folder, or if it cannot be measured. */
export async function freeBytesIn(dataDir: string | undefined): Promise<number | undefined> {
  return dataDir === undefined ? undefined : (await diskSpace(dataDir).catch(() => undefined))?.freeBytes;
}

export function ofDisk(freeBytes: number | undefined): readonly Trouble[] {
  if (freeBytes === undefined || freeBytes >= MIN_DISK_RESERVE_BYTES) return [];
  const text = `the disk of the data folder has under ${MIN_DISK_RESERVE_BYTES / 2 ** 20} MiB free, and publishers are refused`;
  return [trouble("storage-full", text, { limit: "disk" })];
}
