/**
 * The fourth data directory of a release: mutes, and the Service Bus lock and waiting dead letters that a stopping
 * gateway hands over.
 */
import { ok } from "node:assert/strict";
import { ServiceBusClient } from "@azure/service-bus";
import { jetstreamManager } from "@nats-io/jetstream";
import { headers } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import amqp from "amqplib";
import { Http } from "../harness/gateways/http.ts";
import { connectionString, entityFile } from "../harness/servicebus/entity-file.ts";

export const MUTES = [
  { type: "queue", name: "work", kind: "consumers-stuck" },
  { type: "entity", name: "jobs", kind: "consumers-missing", after: 60 },
] as const;

export function handoverEnv(): Record<string, string> {
  const entities = entityFile([{ Name: "jobs", Properties: { LockDuration: "PT20S" } }]);
  return { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0", AMQP_SERVICEBUS_CONFIG: entities };
}

/** Leaves a locked message in the entity `jobs`. */
export async function writeLock(port: number): Promise<void> {
  const client = new ServiceBusClient(connectionString(port));
  await client.createSender("jobs").sendMessages({ body: "locked" });
  await client.createReceiver("jobs", { maxAutoLockRenewalDurationInMs: 0 }).receiveMessages(1);
  await client.close();
}

/** NATS removes a lock's lease a minute after the lock's end. Stores the same bytes again, without that lifetime. */
export async function preserveLease(servers: readonly string[]): Promise<void> {
  const client = await connect({ servers: [...servers] });
  const manager = await jetstreamManager(client);
  const lease = await manager.streams.getMessage("AMQP_SB", { last_by_subj: "amqp-sb.jobs.k.*" });
  ok(lease, "the stopped gateway has stored no lease");
  const rollup = headers();
  rollup.set("Nats-Rollup", "sub");
  await manager.jetstream().publish(lease.subject, lease.data, { headers: rollup });
  await client.close();
}

/** Leaves the messages 1 and 4 in the queue `work`, while 2 and 3 wait for the missing queue `dead`. */
export async function writeDeadLetters(port: number): Promise<void> {
  const client = await amqp.connect(`amqp://127.0.0.1:${port}`);
  const channel = await client.createConfirmChannel();
  await channel.assertQueue("work", {
    deadLetterExchange: "",
    deadLetterRoutingKey: "dead",
    arguments: { "x-queue-type": "quorum", "x-overflow": "reject-publish", "x-dead-letter-strategy": "at-least-once" },
  });
  for (const text of ["1", "2", "3", "4"]) channel.sendToQueue("work", Buffer.from(text));
  await channel.waitForConfirms();
  await channel.get("work");
  for (const message of [await channel.get("work"), await channel.get("work")]) {
    ok(message);
    channel.reject(message, false);
  }
  await channel.checkQueue("work");
  await client.close();
}

export async function writeMutes(managementPort: number): Promise<void> {
  const http = new Http(`http://127.0.0.1:${managementPort}`);
  for (const { type, name, kind, ...body } of MUTES)
    ok((await http.ask("PUT", `mutes/%2F/${type}/${name}/${kind}`, body)).status < 300);
}
