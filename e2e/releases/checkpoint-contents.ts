/**
 * The third data directory of a release: a quorum queue with checkpoints, a former time to live, and an entity's last
 * use.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusClient } from "@azure/service-bus";
import amqp from "amqplib";
import { temporaryFolder } from "../harness/owned.ts";
import { connectionString, entityFile } from "../harness/servicebus/entity-file.ts";

export function checkpointEnv(): Record<string, string> {
  const entities = entityFile([{ Name: "used", Properties: { AutoDeleteOnIdle: "P36500D" } }]);
  return { AMQP_PROFILE: "rabbitmq", AMQP_QUORUM_QUEUES: "checkpoints", AMQP_SERVICEBUS_CONFIG: entities };
}

/** Writes definitions for a second start, whose policy gives only later messages a time to live. */
export function laterPolicyFile(): string {
  const file = join(temporaryFolder("definitions"), "definitions.json");
  const policy = { vhost: "/", name: "brief", pattern: "^work$", definition: { "message-ttl": 1 } };
  writeFileSync(file, JSON.stringify({ policies: [policy] }));
  return file;
}

/** Leaves the messages 1 and 3 in the queue `work`, and one in the entity `used`. */
export async function writeCheckpoints(port: number): Promise<void> {
  const client = await amqp.connect(`amqp://127.0.0.1:${port}`);
  const channel = await client.createConfirmChannel();
  await channel.assertQueue("work", { arguments: { "x-queue-type": "quorum" } });
  for (const text of ["1", "2", "3"]) channel.sendToQueue("work", Buffer.from(text));
  await channel.waitForConfirms();
  await channel.get("work");
  await channel.get("work", { noAck: true });
  await client.close();
  const serviceBus = new ServiceBusClient(connectionString(port));
  await serviceBus.createSender("used").sendMessages({ body: "kept" });
  await serviceBus.close();
}
