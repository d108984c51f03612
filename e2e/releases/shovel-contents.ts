/**
 * The sixth data directory of a release: shovels for events in both directions, a shovel from an exchange, and an inlet
 * that adds properties.
 */
import amqp from "amqplib";
import type { Running } from "./nats-contents.ts";

const SHOVELS = {
  "from-shop": {
    ...{ "nats-mode": "events", "src-protocol": "nats", "src-subject": "shop.>" },
    ...{ "dest-uri": "amqp://", "dest-exchange": "amq.topic" },
  },
  "to-billing": {
    ...{ "nats-mode": "events", "src-uri": "amqp://", "src-queue": "to-billing" },
    ...{ "src-exchange": "amq.topic", "src-exchange-key": "invoice.#" },
    ...{ "dest-protocol": "nats", "dest-subject": "billing.>" },
  },
  copy: {
    ...{ "src-uri": "amqp://", "src-exchange": "amq.topic", "src-exchange-key": "eu.#" },
    ...{ "dest-uri": "amqp://", "dest-queue": "copies" },
  },
};

/** Binds the queue `placed` to `amq.topic`, which the shovel `from-shop` and the inlet `typed` feed. */
export async function writeShovels({ port, command }: Running): Promise<void> {
  const client = await amqp.connect(`amqp://127.0.0.1:${port}`);
  const channel = await client.createChannel();
  await channel.assertQueue("copies");
  await channel.assertQueue("placed");
  await channel.bindQueue("placed", "amq.topic", "*.placed");
  await client.close();
  for (const [name, value] of Object.entries(SHOVELS)) await command("shovel", "set", name, JSON.stringify(value));
  await command("inlet", "set", "typed", "--exchange", "amq.topic", "--properties", '{"type":"Shop.Placed"}');
}
