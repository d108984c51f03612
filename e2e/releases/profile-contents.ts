/**
 * The second data directory of a release, and its backup: the RabbitMQ profile, users, and a virtual host with its own
 * stream.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import amqp from "amqplib";
import { temporaryFolder } from "../harness/owned.ts";

export const PROFILE_ENV = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:admin", AMQP_STREAM_PER_VHOST: "1" } as const;
export const VHOSTS: readonly string[] = ["/", "shop"];
/** Nothing in a data directory may become due. */
const DELAY_MS = 100 * 365 * 24 * 3_600_000;

export function definitionsFile(): string {
  const file = join(temporaryFolder("definitions"), "definitions.json");
  const each = (entries: readonly object[]): object[] =>
    VHOSTS.flatMap((vhost) => entries.map((entry) => ({ vhost, ...entry })));
  const definitions = {
    vhosts: VHOSTS.map((name) => ({ name })),
    users: [{ name: "reader", password: "reader", tags: [] }],
    permissions: each([{ user: "reader", configure: "^$", write: "^$", read: "^(by\\.header|urgent)$" }]),
    policies: each([{ name: "short", pattern: "^limited$", "apply-to": "queues", definition: { "max-length": 2 } }]),
  };
  writeFileSync(file, JSON.stringify(definitions));
  return file;
}

export function urlOf(port: number, user: string, vhost: string): string {
  return `amqp://${user}:${user}@127.0.0.1:${port}/${encodeURIComponent(vhost)}`;
}

export async function writeProfile(port: number, vhost: string): Promise<void> {
  const client = await amqp.connect(urlOf(port, "admin", vhost));
  const channel = await client.createConfirmChannel();
  for (const queue of ["by.header", "limited"]) await channel.assertQueue(queue);
  await channel.assertQueue("transient", { durable: false });
  await channel.assertQueue("urgent", { maxPriority: 5 });
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  await channel.bindQueue("by.header", "amq.headers", "", { city: "Zürich" });
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue("by.header", "later", "");
  channel.publish("amq.headers", "", Buffer.from("1"), { headers: { city: "Zürich" } });
  channel.publish("later", "", Buffer.from("delayed"), { headers: { "x-delay": DELAY_MS } });
  for (const priority of [1, 2]) {
    for (const queue of ["urgent", "log", "limited", "transient"])
      channel.sendToQueue(queue, Buffer.from(`${priority}`), { priority });
  }
  await channel.waitForConfirms();
  await channel.get("transient", { noAck: true });
  await client.close();
}
