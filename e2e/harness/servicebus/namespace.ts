// A gateway with Service Bus entities, and clients of Microsoft's SDK on it, for one test file.
import { type Entries, typed, type Value } from "@amqp/codec10";
import {
  ServiceBusClient,
  type ServiceBusClientOptions,
  type ServiceBusReceivedMessage,
  type ServiceBusReceiver,
  type ServiceBusRuleManager,
} from "@azure/service-bus";
import { type BootedGateway, type BootOptions, bootGateway } from "../gateways/booted.ts";
import { afterTest } from "../owned.ts";
import { PATIENCE } from "../patience.ts";
import type { Transactor } from "../transactor.ts";
import { entityFile, type QueueEntry } from "./entity-file.ts";

export { connectionString, entityFile, putToken, type QueueEntry } from "./entity-file.ts";

const clients: Set<ServiceBusClient> = new Set();

afterTest(async () => {
  await Promise.all([...clients].map((client) => client.close()));
  clients.clear();
});

export function startNamespace(
  queues: readonly QueueEntry[],
  options: BootOptions = {},
  topics: readonly object[] = [],
): Promise<BootedGateway> {
  return bootGateway({ ...options, env: { AMQP_SERVICEBUS_CONFIG: entityFile(queues, topics), ...options.env } });
}

/** A client, closed after the test. It does not try again what fails: nothing should. */
export function connect(connection: string, options: ServiceBusClientOptions = {}): ServiceBusClient {
  const client = new ServiceBusClient(connection, { retryOptions: { maxRetries: 0 }, ...options });
  clients.add(client);
  return client;
}

/** The application properties and the body of a $management response, as one object. */
export async function manage(
  client: Transactor,
  entity: string,
  operation: string,
  body: Record<string, Value>,
  txn?: Uint8Array,
): Promise<Record<string, Value>> {
  const answers = await client.receiver(`${entity}/$management`, 1);
  const applicationProperties: Entries = [["operation", `com.microsoft:${operation}`]];
  const value = typed("map", Object.entries(body));
  await client.request(`${entity}/$management`, { applicationProperties, body: { type: "amqp-value", value } }, txn);
  const { message } = await client.take(answers);
  answers.detach();
  const { value: entries = [] } = (message.body?.value ?? {}) as { readonly value?: Entries };
  return Object.fromEntries([...(message.applicationProperties ?? []), ...entries]);
}

/** The rules of a subscription. */
export async function ruleNames(manager: ServiceBusRuleManager): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of manager.listRules()) names.push(name);
  return names;
}

export async function receiveOne(
  receiver: Pick<ServiceBusReceiver, "receiveMessages">,
): Promise<ServiceBusReceivedMessage> {
  const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: PATIENCE });
  if (message === undefined) throw new Error("no message has arrived");
  return message;
}
