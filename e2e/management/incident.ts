// A gateway with queues that dead-letter, in AMQP 0-9-1 and in Service Bus.
import type { ServiceBusClient, ServiceBusMessage } from "@azure/service-bus";
import { type ChannelModel, type ConfirmChannel, connect, type Options } from "amqplib";
import { expect } from "vitest";
import { type Gateway, type GatewayOptions, startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";

export interface Site {
  readonly gateway: Gateway;
  readonly http: Http;
  readonly connection: ChannelModel;
  readonly channel: ConfirmChannel;
}

const LARGE = { Name: "large", Properties: { FilterType: "Sql", SqlFilter: { SqlExpression: "amount > 100" } } };

export async function startSite({ args = [], ...options }: GatewayOptions = {}, login = "guest:guest"): Promise<Site> {
  const entities = entityFile(
    [
      { Name: "payments", Properties: { RequiresDuplicateDetection: true } },
      { Name: "carts", Properties: { RequiresSession: true } },
      { Name: "bulk" },
      { Name: "parked" },
    ],
    [{ Name: "events", Subscriptions: [{ Name: "audit" }, { Name: "billing", Rules: [LARGE] }] }],
  );
  const gateway = await startGateway({
    ...options,
    args: ["--management-port", "0", "--servicebus-config", entities, ...args],
  });
  const connection = await connect(gateway.url.replace("guest:guest", login));
  connection.on("error", () => undefined);
  const channel = await connection.createConfirmChannel();
  return { gateway, http: new Http(managementUrl(gateway), login), connection, channel };
}

/** Declares a queue that gets the key `<queue>.*` of the exchange `orders`, and dead-letters to the queue `dead`. */
export async function declareWork(channel: ConfirmChannel, queue: string, dead: string): Promise<void> {
  await channel.assertExchange("orders", "topic");
  await channel.assertQueue(dead);
  await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: dead });
  await channel.bindQueue(queue, "orders", `${queue}.*`);
}

/** Rejects the next message of a queue, and waits for its dead letter. */
export async function reject(channel: ConfirmChannel, queue: string, dead: string): Promise<void> {
  const { messageCount } = await channel.checkQueue(dead);
  const message = await channel.get(queue);
  if (message === false) throw new Error(`${queue} is empty`);
  channel.reject(message, false);
  await expect.poll(async () => (await channel.checkQueue(dead)).messageCount).toBe(messageCount + 1);
}

export async function poison(
  channel: ConfirmChannel,
  [queue, dead]: readonly [queue: string, dead: string],
  body: string | Buffer,
  options?: Options.Publish,
): Promise<void> {
  channel.publish("orders", `${queue}.eu`, Buffer.from(body), options);
  await channel.waitForConfirms();
  await reject(channel, queue, dead);
}

/** Sends a message to a queue or to a topic's subscription, and dead-letters it there. */
export async function poisonEntity(
  client: ServiceBusClient,
  [entity, subscription]: readonly [entity: string, subscription?: string],
  message: ServiceBusMessage,
  deadLetterReason: string,
): Promise<void> {
  await client.createSender(entity).sendMessages(message);
  const receiver = subscription ? client.createReceiver(entity, subscription) : client.createReceiver(entity);
  const [received] = await receiver.receiveMessages(1);
  if (received === undefined) throw new Error(`${entity} is empty`);
  await receiver.deadLetterMessage(received, { deadLetterReason, deadLetterErrorDescription: "The card has expired." });
  await receiver.close();
}
