// One end-to-end scenario for every environment that the gateway has to work in. With a real client of each protocol it
// declares, sends three messages, accepts one, rejects one, lets one expire, receives both dead letters, and deletes.
import { ServiceBusAdministrationClient, ServiceBusClient, type ServiceBusReceivedMessage } from "@azure/service-bus";
import { type ConfirmChannel, type ConsumeMessage, connect } from "amqplib";
import { expect } from "vitest";
import { PATIENCE, until } from "../patience.ts";
import { connectTo, openReceiver, openSender, send } from "../rhea/links.ts";
import { connectionString } from "../servicebus/entity-file.ts";

export const PROTOCOLS = ["amqp091", "amqp10", "servicebus"] as const;
export type Protocol = (typeof PROTOCOLS)[number];

export interface ScenarioLogin {
  readonly user: string;
  readonly password: string;
}

export interface ScenarioOptions {
  /** The gateway's port on 127.0.0.1. */
  readonly port: number;
  /** Starts every name. Runs with different prefixes do not affect each other. */
  readonly prefix?: string;
  /** They run one after the other. Service Bus needs `AMQP_SERVICEBUS_CONFIG`; `entityFile([])` is enough. */
  readonly protocols?: readonly Protocol[];
  /** `admin` declares and deletes, and is guest by default. The others default to `admin`. Not for Service Bus. */
  readonly logins?: Partial<Readonly<Record<"admin" | "publisher" | "consumer", ScenarioLogin>>>;
  /** Message bodies are padded to this size. */
  readonly bodyBytes?: number;
}

/**
 * The topic exchange and the queue `name` are bound with the key `work`. The fanout exchange and the queue `name-dead`
 * receive the dead letters. The queue `name-idle`, bound with `idle`, has no consumer, so its message expires.
 */
interface Run {
  readonly port: number;
  readonly name: string;
  readonly logins: Required<NonNullable<ScenarioOptions["logins"]>>;
  body(text: string): string;
  /** Registers a cleanup, which also runs after a failure. */
  defer(cleanup: () => unknown): void;
  /** Fails the run at once, instead of letting it wait for a message on a closed connection. */
  fail(error: unknown): void;
}

const TTL_MS = 100;
const MESSAGES = [
  { text: "accept", key: "work" },
  { text: "reject", key: "work" },
  { text: "expire", key: "idle" },
] as const;
const DEAD_LETTERS: readonly string[] = ["expire: expired", "reject: rejected"];

/** Rejects at the first error, disconnect or wrong message; no client retries. */
export async function runScenario(options: ScenarioOptions): Promise<void> {
  const { port, prefix = "scenario", protocols = PROTOCOLS, bodyBytes = 0 } = options;
  const { admin = { user: "guest", password: "guest" }, publisher = admin, consumer = admin } = options.logins ?? {};
  for (const protocol of protocols) {
    const cleanups: (() => unknown)[] = [];
    try {
      await new Promise<void>((resolve, fail) => {
        const run: Run = {
          port,
          name: `${prefix}-${protocol}`,
          logins: { admin, publisher, consumer },
          body: (text) => text.padEnd(bodyBytes),
          defer: (cleanup) => void cleanups.push(cleanup),
          fail,
        };
        const running =
          protocol === "servicebus" ? overServiceBus(run) : withQueues(run, protocol === "amqp10" ? over10 : over091);
        running.then(resolve, fail);
      });
    } finally {
      await Promise.allSettled(cleanups.map(async (cleanup) => await cleanup()));
    }
  }
}

async function openChannel({ port, defer, fail }: Run, { user, password }: ScenarioLogin): Promise<ConfirmChannel> {
  const connection = await connect({ hostname: "127.0.0.1", port, username: user, password });
  connection.on("error", fail).on("close", (error) => fail(error ?? new Error("the connection was closed")));
  defer(() => connection.close());
  return (await connection.createConfirmChannel()).on("error", fail);
}

async function withQueues(run: Run, exchangeMessages: (run: Run) => Promise<void>): Promise<void> {
  const { name } = run;
  const [dead, idle] = [`${name}-dead`, `${name}-idle`];
  const channel = await openChannel(run, run.logins.admin);
  await channel.assertExchange(name, "topic");
  await channel.assertExchange(dead, "fanout");
  await channel.assertQueue(dead);
  await channel.bindQueue(dead, dead, "");
  await channel.assertQueue(name, { deadLetterExchange: dead });
  await channel.bindQueue(name, name, "work");
  await channel.assertQueue(idle, { deadLetterExchange: dead, messageTtl: TTL_MS });
  await channel.bindQueue(idle, name, "idle");
  await exchangeMessages(run);
  for (const queue of [name, idle, dead]) {
    await until(async () => (await channel.checkQueue(queue)).messageCount === 0);
    await channel.deleteQueue(queue);
  }
  for (const exchange of [name, dead]) await channel.deleteExchange(exchange);
}

async function over091(run: Run): Promise<void> {
  const { name, logins, body } = run;
  const publishing = await openChannel(run, logins.publisher);
  for (const { text, key } of MESSAGES) publishing.publish(name, key, Buffer.from(body(text)), { persistent: true });
  await publishing.waitForConfirms();

  const consuming = await openChannel(run, logins.consumer);
  const receiveTwo = async (queue: string): Promise<[ConsumeMessage, ConsumeMessage]> => {
    const messages: ConsumeMessage[] = [];
    await consuming.consume(queue, (message) => message && messages.push(message));
    await until(() => messages.length >= 2);
    return messages as [ConsumeMessage, ConsumeMessage];
  };
  const work = await receiveTwo(name);
  consuming.ack(work[0]);
  consuming.reject(work[1], false);
  const dead = await receiveTwo(`${name}-dead`);
  consuming.ackAll();
  await consuming.close();
  expect(work.map(({ content }) => `${content}`)).toEqual([body("accept"), body("reject")]);
  const reasons = dead.map(
    ({ content, properties }) => `${content.toString().trim()}: ${properties.headers?.["x-first-death-reason"]}`,
  );
  expect(reasons.sort()).toEqual(DEAD_LETTERS);
}

async function over10({ port, name, logins, body, defer, fail }: Run): Promise<void> {
  const open = async ({ user, password }: ScenarioLogin): ReturnType<typeof connectTo> => {
    const connection = await connectTo(port, { username: user, password });
    for (const event of ["connection_error", "disconnected"]) {
      connection.on(event, () => fail(connection.error ?? new Error("disconnected")));
    }
    defer(() => connection.close());
    return connection;
  };
  const publishing = await open(logins.publisher);
  for (const { text, key } of MESSAGES) {
    const sender = await openSender(publishing, `/exchanges/${name}/${key}`);
    expect(await send(sender, { body: body(text), durable: true })).toBe("accepted");
    sender.close();
  }

  const consuming = await open(logins.consumer);
  const work = await openReceiver(consuming, { source: `/queues/${name}`, autoaccept: false });
  await until(() => work.texts.length >= 2);
  work.deliveries[0]?.accept();
  // The round trip also keeps rhea from merging the two outcomes into one disposition.
  const dead = await openReceiver(consuming, `/queues/${name}-dead`);
  work.deliveries[1]?.reject();
  await until(() => dead.texts.length >= 2);
  for (const { receiver } of [work, dead]) {
    await new Promise((resolve) => receiver.once("receiver_close", resolve).close());
  }
  expect(work.texts).toEqual([body("accept"), body("reject")]);
  const reasons = dead.messages.map(
    ({ message_annotations }, i) => `${dead.texts[i]?.trim()}: ${message_annotations?.["x-first-death-reason"]}`,
  );
  expect(reasons.sort()).toEqual(DEAD_LETTERS);
}

async function overServiceBus({ port, name, body, defer }: Run): Promise<void> {
  const options = { retryOptions: { maxRetries: 0 } };
  const administration = new ServiceBusAdministrationClient(connectionString(port), options);
  const client = new ServiceBusClient(connectionString(port), options);
  defer(() => client.close());
  await administration.createQueue(name, { deadLetteringOnMessageExpiration: true });
  const sender = client.createSender(name);
  await sender.sendMessages({ body: body("expire"), timeToLive: TTL_MS });
  const expiry = Date.now() + TTL_MS;
  for (const text of ["accept", "reject"]) await sender.sendMessages({ body: body(text) });
  await until(() => Date.now() > expiry);

  const [work, dead] = [client.createReceiver(name), client.createReceiver(name, { subQueueType: "deadLetter" })];
  const receive = async (receiver: typeof work): Promise<ServiceBusReceivedMessage> => {
    const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: PATIENCE });
    if (message === undefined) throw new Error(`no message in ${receiver.entityPath}`);
    return message;
  };
  const [first, second] = [await receive(work), await receive(work)];
  expect([first.body, second.body]).toEqual([body("accept"), body("reject")]);
  await work.completeMessage(first);
  await work.deadLetterMessage(second, { deadLetterReason: "rejected", deadLetterErrorDescription: "by the scenario" });
  const letters = [await receive(dead), await receive(dead)];
  for (const letter of letters) await dead.completeMessage(letter);
  const reasons = letters.map((letter) => `${letter.body.trim()}: ${letter.deadLetterReason}`);
  expect(reasons.sort()).toEqual(["expire: TTLExpiredException", "reject: rejected"]);
  await client.close();
  await administration.deleteQueue(name);
}
