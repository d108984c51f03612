// Does to the topology bucket at once what hours of operation do.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/nats-core";

export const BUCKET_STREAM = "KV_amqp";

/** Fills a block of the bucket's store, as the renewals of leases do. */
export async function rollBlock(nats: NatsConnection): Promise<void> {
  for (let count = 0; count < 110; count++)
    await jetstream(nats).publish("$KV.amqp.filler", JSON.stringify({ text: "x".repeat(40_000) }));
}

/** Removes the markers that have a time to live. Resolves to the keys of the other markers. */
export async function outliveMarkers(nats: NatsConnection): Promise<string[]> {
  const { streams } = await jetstreamManager(nats);
  const { subjects = {} } = (await streams.info(BUCKET_STREAM, { subjects_filter: ">" })).state;
  const lasting: string[] = [];
  for (const subject of Object.keys(subjects)) {
    const message = await streams.getMessage(BUCKET_STREAM, { last_by_subj: subject });
    if (message === null || message.data.length > 0) continue;
    if (message.header.has("Nats-TTL"))
      await streams.deleteMessage(BUCKET_STREAM, message.seq, false).catch(() => undefined);
    else lasting.push(subject);
  }
  return lasting;
}
