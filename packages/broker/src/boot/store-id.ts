/** Tells a store that has lost all its records from one that has lost only the latest. */
import { randomUUID } from "node:crypto";
import { retryUnanswered } from "@amqp/jetstream/internal";
import type { Storage } from "./open-virtual-host.ts";

const KEY = "store-id";

/**
 * Returns the bucket's random id, which the first call stores. If that fails, the id is one that no other call returns.
 */
export async function readStoreId({ virtualHost: { bucket, natsTimeout, log } }: Storage): Promise<string> {
  const id = randomUUID();
  const readOrCreate = async (): Promise<string> => {
    for (;;) {
      const { value } = await bucket.read(KEY);
      if (value !== undefined) return JSON.parse(Buffer.from(value).toString()).id;
      if ((await bucket.create(KEY, Buffer.from(JSON.stringify({ id })))) !== "conflict") return id;
    }
  };
  try {
    return await retryUnanswered(readOrCreate, natsTimeout, log);
  } catch (err) {
    // A gateway must start on a full store, so that its queues can be consumed.
    log.warn({ err }, "the store's id is not available, so the definitions are imported whenever the broker reopens");
    return id;
  }
}
