// One client library for each protocol, over TLS and with a restricted login. Each has a queue and a dead-letter queue.
import { type EventEmitter, once } from "node:events";
import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
import { connect } from "amqplib";
import rhea, { type Delivery, type EventContext } from "rhea";

export const PROTOCOLS = ["amqp091", "amqp10", "servicebus"] as const;
export type Protocol = (typeof PROTOCOLS)[number];

export interface Access {
  readonly port: number;
  /** Of the user `app`. */
  readonly password: string;
  /** Service Bus keys by name. */
  readonly keys: Readonly<Record<string, { readonly key: string }>>;
}

/** Called just before the client settles the message. */
export type Decide = (id: string) => "accept" | "reject";

export interface Session {
  /** Resolves when the message is confirmed. */
  send(id: string, delayMs: number): Promise<unknown>;
  consume(queue: "main" | "dead", decide: Decide): Promise<unknown>;
  /** Resolves when the session is of no more use. */
  readonly failed: Promise<unknown>;
  close(): Promise<unknown>;
}

/** The Service Bus key that can only send and receive. */
export const APP_KEY = "app";
const PREFETCH = 50;
const DELAYED_EXCHANGE = "app.later";
const ENTITY = "work";

const queueOf = (protocol: Protocol, queue: "main" | "dead"): string => `app.${protocol}.${queue}`;
const urlOf = ({ port, password }: Access): string => `amqps://app:${password}@localhost:${port}`;
const connectionString = ({ port, keys }: Access, name: string): string =>
  `Endpoint=sb://localhost:${port};SharedAccessKeyName=${name};SharedAccessKey=${keys[name]?.key}`;

export async function declare(access: Access): Promise<void> {
  const connection = await connect(urlOf(access));
  const channel = await connection.createChannel();
  for (const protocol of ["amqp091", "amqp10"] as const) {
    const deadLetterRoutingKey = queueOf(protocol, "dead");
    await channel.assertQueue(deadLetterRoutingKey);
    await channel.assertQueue(queueOf(protocol, "main"), { deadLetterExchange: "", deadLetterRoutingKey });
  }
  await channel.assertExchange(DELAYED_EXCHANGE, "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue(queueOf("amqp091", "main"), DELAYED_EXCHANGE, "");
  await connection.close();
  const administration = new ServiceBusAdministrationClient(connectionString(access, "RootManageSharedAccessKey"));
  await administration.createQueue(ENTITY, { lockDuration: "PT10S" });
}

export function open(protocol: Protocol, access: Access): Promise<Session> {
  return { amqp091: openAmqp091, amqp10: openAmqp10, servicebus: openServiceBus }[protocol](access);
}

async function openAmqp091(access: Access): Promise<Session> {
  const { promise: failed, resolve: fail } = Promise.withResolvers<unknown>();
  const connection = (await connect(urlOf(access))).on("error", fail).on("close", fail);
  const channel = (await connection.createConfirmChannel()).on("error", fail).on("close", fail);
  return {
    failed,
    send: (id, delayMs) =>
      new Promise((resolve, reject) => {
        const [exchange, key] = delayMs > 0 ? [DELAYED_EXCHANGE, ""] : ["", queueOf("amqp091", "main")];
        const options = { persistent: true, headers: { "x-delay": delayMs } };
        channel.publish(exchange, key, Buffer.from(id), options, (error) => (error ? reject(error) : resolve(id)));
      }),
    consume: async (queue, decide) => {
      await channel.prefetch(PREFETCH);
      await channel.consume(queueOf("amqp091", queue), (message) => {
        try {
          if (message === null) fail("cancelled");
          else if (decide(`${message.content}`) === "accept") channel.ack(message);
          else channel.reject(message, false);
        } catch (error) {
          fail(error);
        }
      });
    },
    close: () => connection.close(),
  };
}

/**
 * Returns a function that gives each caller its own turn of the event loop. rhea, which the Service Bus SDK uses too,
 * sends two adjacent settlements of one turn as a range with the first one's outcome: a dead letter would be accepted,
 * and so be gone.
 */
function turns(): () => Promise<unknown> {
  let latest: Promise<unknown> = Promise.resolve();
  return () => (latest = latest.then(() => new Promise(setImmediate)));
}

async function openAmqp10({ port, password }: Access): Promise<Session> {
  const { promise: failed, resolve: fail } = Promise.withResolvers<unknown>();
  const login = { host: "localhost", port, username: "app", password, reconnect: false };
  const container = rhea.create_container().on("error", fail);
  for (const event of ["connection_close", "session_close", "sender_close", "receiver_close", "disconnected"])
    container.on(event, fail);
  const connection = container.connect({ ...login, transport: "tls" });
  const sender = connection.open_sender(`/queues/${queueOf("amqp10", "main")}`);
  const waiting = new Map<Delivery | undefined, (outcome: string) => void>();
  for (const outcome of ["accepted", "rejected", "released", "modified"])
    sender.on(outcome, ({ delivery }: EventContext) => {
      waiting.get(delivery)?.(outcome);
      waiting.delete(delivery);
    });
  const ownTurn = turns();
  await Promise.race([once(sender, "sendable"), failed]);
  return {
    failed,
    send: (id, delayMs) =>
      new Promise((resolve, reject) => {
        const message_annotations = delayMs > 0 ? { "x-opt-delivery-delay": delayMs } : {};
        const delivery = sender.send({ body: id, durable: true, message_annotations });
        waiting.set(delivery, (outcome) => (outcome === "accepted" ? resolve(id) : reject(new Error(outcome))));
      }),
    consume: async (queue, decide) => {
      const source = `/queues/${queueOf("amqp10", queue)}`;
      const receiver = connection.open_receiver({ source, autoaccept: false, credit_window: PREFETCH });
      receiver.on("message", ({ message, delivery }: EventContext) =>
        ownTurn().then(() => delivery?.[decide(message?.body)]()),
      );
    },
    close: async () => connection.close(),
  };
}

async function openServiceBus(access: Access): Promise<Session> {
  const { promise: failed, resolve: fail } = Promise.withResolvers<unknown>();
  const retryOptions = { maxRetries: 0, retryDelayInMs: 100, timeoutInMs: 60_000 };
  const client = new ServiceBusClient(connectionString(access, APP_KEY), { retryOptions });
  // The SDK does not report a lost connection to a send in flight, which would wait for its timeout.
  // Cast: the SDK keeps its connection private.
  const { connection } = (client as unknown as { _connectionContext: { connection: EventEmitter } })._connectionContext;
  connection.on("disconnected", fail).on("connection_close", fail);
  const sender = client.createSender(ENTITY);
  const ownTurn = turns();
  return {
    failed,
    send: (id, delayMs) =>
      sender.sendMessages({
        body: id,
        ...(delayMs > 0 && { scheduledEnqueueTimeUtc: new Date(Date.now() + delayMs) }),
      }),
    consume: async (queue, decide) => {
      const receiver = client.createReceiver(ENTITY, queue === "dead" ? { subQueueType: "deadLetter" } : {});
      receiver.subscribe(
        {
          processMessage: async (message) => {
            await ownTurn();
            if (decide(message.body) === "accept") await receiver.completeMessage(message);
            else await receiver.deadLetterMessage(message);
          },
          processError: async ({ error }) => fail(error),
        },
        { autoCompleteMessages: false, maxConcurrentCalls: PREFETCH },
      );
    },
    close: () => client.close(),
  };
}
