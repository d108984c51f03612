// A requeued backlog on nats-server alone, as the limit of what the gateway can reach.
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const BATCH_MESSAGES = 1_000;

/** Stores and requeues so many messages. Resolves to the function that drains them. */
export async function requeueOnNats(url: string, size: number): Promise<() => Promise<void>> {
  const nats = await connect({ servers: url });
  const { streams, consumers } = await jetstreamManager(nats);
  await streams.add({ name: "ALONE", subjects: ["alone"] });
  await consumers.add("ALONE", {
    durable_name: "q",
    ack_policy: AckPolicy.Explicit,
    max_ack_pending: -1,
    ack_wait: 300e9,
  });
  const client = jetstream(nats);
  const consumer = await client.consumers.get("ALONE", "q");
  const batches = Array.from({ length: Math.ceil(size / BATCH_MESSAGES) }, (_, at) =>
    Math.min(BATCH_MESSAGES, size - at * BATCH_MESSAGES),
  );
  const held = [];
  for (const length of batches) {
    await Promise.all(Array.from({ length }, () => client.publish("alone", Buffer.alloc(100))));
    for await (const message of await consumer.fetch({ max_messages: length })) held.push(message);
  }
  for (const message of held) message.nak();
  // Answered after the naks.
  await nats.request(`$JS.ACK.ALONE.q.1.${size + 1}.1.0.0`, "+WPI", { timeout: 60_000 });
  return async () => {
    for (const length of batches)
      for await (const message of await consumer.fetch({ max_messages: length })) message.ack();
    await nats.drain();
  };
}
