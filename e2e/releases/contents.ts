/** The contents of the releases' data directories: record.ts writes them, and data.test.ts expects them. */
import { ServiceBusClient, type ServiceBusMessage } from "@azure/service-bus";
import amqp from "amqplib";
import { connectionString, entityFile } from "../harness/servicebus/entity-file.ts";

/** Every property except `expiration`: nothing in a data directory may expire. */
export const PROPERTIES = {
  contentType: "text/plain",
  contentEncoding: "utf-8",
  headers: { city: "Zürich", count: 3, nested: { list: [1, "two", true] } },
  deliveryMode: 2,
  priority: 4,
  correlationId: "request",
  replyTo: "replies",
  messageId: "id",
  timestamp: 1_700_000_000,
  type: "order",
  userId: "guest",
  appId: "shop",
};

/** Spans several frames and contains every byte value. */
export const LARGE_BODY: Buffer = Buffer.from(Array.from({ length: 300_000 }, (_, index) => index % 256));

export const SCHEDULED_TIME: Date = new Date("2200-01-01T00:00:00Z");

/** Leaves its connection open, so that the gateway stops with an unacknowledged delivery. */
export async function writeAmqp(port: number): Promise<void> {
  const client = await amqp.connect(`amqp://127.0.0.1:${port}`);
  client.on("error", () => undefined);
  const channel = await client.createConfirmChannel();
  const publish = (number: number): Promise<void> => {
    channel.publish("orders", `eu.${number}`, Buffer.from(`order ${number}`), PROPERTIES);
    return channel.waitForConfirms();
  };
  await channel.assertExchange("orders", "topic");
  for (const queue of ["backlog", "unbound", "purged", "consumed", "late", "sizes"]) await channel.assertQueue(queue);
  for (const queue of ["backlog", "unbound", "purged", "consumed"]) await channel.bindQueue(queue, "orders", "eu.*");
  await publish(1);
  await channel.bindQueue("late", "orders", "#");
  await publish(2);
  await channel.unbindQueue("unbound", "orders", "eu.*");
  await channel.purgeQueue("purged");
  await publish(3);
  await channel.get("consumed");
  await channel.get("consumed", { noAck: true });
  for (const body of [Buffer.alloc(0), LARGE_BODY]) channel.sendToQueue("sizes", body, PROPERTIES);
  await channel.waitForConfirms();
}

/** The environment that enables Service Bus. */
export function serviceBusEnv(): Record<string, string> {
  const queues = [{ Name: "jobs" }, { Name: "reminders" }, { Name: "carts", Properties: { RequiresSession: true } }];
  const topics = [{ Name: "events", Subscriptions: [{ Name: "audit" }, { Name: "billing" }] }];
  return { AMQP_SERVICEBUS_CONFIG: entityFile(queues, topics), AMQP_SERVICEBUS_ADMIN_PORT: "none" };
}

export function serviceBusMessage(name: string): ServiceBusMessage {
  return {
    body: { name },
    messageId: name,
    subject: "order",
    correlationId: "request",
    applicationProperties: { city: "Zürich", count: 3 },
  };
}

export async function writeServiceBus(port: number): Promise<void> {
  const client = new ServiceBusClient(connectionString(port));
  await client
    .createSender("jobs")
    .sendMessages(["completed", "deferred", "dead", "abandoned", "waiting"].map(serviceBusMessage));
  const jobs = client.createReceiver("jobs");
  const next = async (receiver = jobs) => {
    const [message] = await receiver.receiveMessages(1);
    if (message === undefined) throw new Error(`${receiver.entityPath} delivered no message`);
    return message;
  };
  await jobs.completeMessage(await next());
  await jobs.deferMessage(await next());
  await jobs.deadLetterMessage(await next(), { deadLetterReason: "invalid", deadLetterErrorDescription: "no address" });
  await jobs.abandonMessage(await next());
  await client.createSender("reminders").scheduleMessages(serviceBusMessage("scheduled"), SCHEDULED_TIME);
  await client
    .createSender("carts")
    .sendMessages(["first", "second"].map((name) => ({ ...serviceBusMessage(name), sessionId: "ada" })));
  await (await client.acceptSession("carts", "ada")).setSessionState({ step: 2 });
  await client.createSender("events").sendMessages(["first", "second"].map(serviceBusMessage));
  const billing = client.createReceiver("events", "billing");
  await billing.completeMessage(await next(billing));
  await client.close();
}
