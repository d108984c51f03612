// Many scheduled messages of one topic that are due together, beside one of another topic.
import { ServiceBusClient } from "@azure/service-bus";
import { connectionString, entityFile } from "../../e2e/harness/servicebus/entity-file.ts";
import type { Finding, OwnRow } from "../row.ts";
import { startOurs } from "../targets.ts";

const COUNT = 10_000;
const BATCH_MESSAGES = 500;
/** The time for sending the messages before they are due. */
const LEAD_MS = 15_000;
const OTHER_AFTER_MS = 500;
const MAX_ALL_MS = 10_000;
const MAX_OTHER_MS = 1_000;

export const SERVICE_BUS_DUE: OwnRow = {
  name: "Service Bus: 10,000 messages due together on one topic",
  must: "all are delivered within 10 s, and delay another topic's message by under 1 s",
  measure: async (): Promise<Finding> => {
    const topics = ["busy", "other"].map((Name) => ({ Name, Subscriptions: [{ Name: "all" }] }));
    const target = await startOurs({ env: { AMQP_SERVICEBUS_CONFIG: entityFile([], topics) } });
    const client = new ServiceBusClient(connectionString(target.port));
    try {
      const dueAt = Date.now() + LEAD_MS;
      const [all, other] = await Promise.all([
        lateness(client, "busy", COUNT, dueAt),
        lateness(client, "other", 1, dueAt + OTHER_AFTER_MS),
      ]);
      return {
        lines: [`the last after ${all} ms, the other topic's after ${other} ms`],
        met: all <= MAX_ALL_MS && other < MAX_OTHER_MS,
      };
    } finally {
      await client.close();
      await target.stop();
    }
  },
};

/** Schedules messages, and resolves to the milliseconds by which the last one arrives late. */
async function lateness(client: ServiceBusClient, topic: string, count: number, dueAt: number): Promise<number> {
  const sender = client.createSender(topic);
  const message = { body: Buffer.alloc(300), scheduledEnqueueTimeUtc: new Date(dueAt) };
  for (let left = count; left > 0; left -= BATCH_MESSAGES)
    await sender.sendMessages(Array(Math.min(left, BATCH_MESSAGES)).fill(message));
  if (Date.now() >= dueAt) throw new Error("the messages were due before all were sent");
  const receiver = client.createReceiver(topic, "all", {
    receiveMode: "receiveAndDelete",
    skipParsingBodyAsJson: true,
  });
  for (let left = count; left > 0; ) left -= (await receiver.receiveMessages(Math.min(left, BATCH_MESSAGES))).length;
  return Date.now() - dueAt;
}
