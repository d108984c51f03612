// amqplib connections and names for one test: opened by it, closed and deleted after it.
// Every amqplib test uses these, so that a shared reference broker is left as it was found.
import { randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { type Channel, type ChannelModel, type ConfirmChannel, connect as connectTo, type Message } from "amqplib";
import { target } from "../gateways/target.ts";
import { afterTest } from "../owned.ts";
import { until } from "../patience.ts";

export { until };

const connections: Set<ChannelModel> = new Set();
const queues: Set<string> = new Set();
const exchanges: Set<string> = new Set();

/** A connection to the target, closed after the test. */
export async function connect(): Promise<ChannelModel> {
  const { url } = target();
  const connection = await connectTo(url, { noDelay: true });
  connection.on("error", () => undefined); // tests that expect one listen too
  connection.on("close", () => connections.delete(connection));
  connections.add(connection);
  return connection;
}

/** Drops the connection's socket without a word, as a crashed client does. */
export function dropSocket(connection: ChannelModel): void {
  connections.delete(connection);
  // Cast: amqplib's types omit the socket.
  (connection.connection as unknown as { readonly stream: Socket }).stream.resetAndDestroy();
}

/** A channel on that connection, else on one of its own. */
export async function openChannel(connection?: ChannelModel): Promise<Channel> {
  return quiet(await (connection ?? (await connect())).createChannel());
}

/** A channel with publisher confirms. */
export async function openConfirmChannel(connection?: ChannelModel): Promise<ConfirmChannel> {
  return quiet(await (connection ?? (await connect())).createConfirmChannel());
}

function quiet<C extends Channel>(channel: C): C {
  channel.on("error", () => undefined);
  return channel;
}

/** An unused name for a queue; whatever queue has it is deleted after the test. */
export function queueName(): string {
  const name = `test-q-${randomBytes(8).toString("hex")}`;
  queues.add(name);
  return name;
}

/** An unused name for an exchange; whatever exchange has it is deleted after the test. */
export function exchangeName(): string {
  const name = `test-x-${randomBytes(8).toString("hex")}`;
  exchanges.add(name);
  return name;
}

/** Declares a durable, shared queue of a fresh name. */
export async function newQueue(channel: Channel): Promise<string> {
  const { queue } = await channel.assertQueue(queueName());
  return queue;
}

/** Declares a durable exchange of a fresh name. */
export async function newExchange(channel: Channel, kind: "direct" | "fanout" | "topic"): Promise<string> {
  const { exchange } = await channel.assertExchange(exchangeName(), kind);
  return exchange;
}

/** Publishes texts to a queue by its name and waits for the confirms. */
export async function send(channel: ConfirmChannel, queue: string, ...texts: string[]): Promise<void> {
  await publish(channel, "", queue, ...texts);
}

/** Publishes texts to an exchange and waits for the confirms. */
export async function publish(
  channel: ConfirmChannel,
  exchange: string,
  key: string,
  ...texts: string[]
): Promise<void> {
  for (const text of texts) channel.publish(exchange, key, Buffer.from(text));
  await channel.waitForConfirms();
}

/** One message by basic.get, which must be there. */
export async function get(channel: Channel, queue: string): Promise<Message> {
  const message = await channel.get(queue);
  if (message === false) throw new Error(`queue ${queue} is empty`);
  return message;
}

/** Long enough for what must not come. */
export async function pause(milliseconds = 150): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, milliseconds));
}

afterTest(async () => {
  await Promise.all([...connections].map((connection) => connection.close().catch(() => undefined)));
  if (queues.size + exchanges.size === 0) return;
  const connection = await connectTo(target().url, { noDelay: true });
  for (const queue of queues) await until(() => isDeleted(connection, queue));
  const channel = await connection.createChannel();
  for (const exchange of exchanges) await channel.deleteExchange(exchange);
  queues.clear();
  exchanges.clear();
  await connection.close();
});

/** False while it is locked: RabbitMQ answers the connection of an exclusive queue before it deletes the queue. */
async function isDeleted(connection: ChannelModel, queue: string): Promise<boolean> {
  const channel = quiet(await connection.createChannel());
  try {
    await channel.deleteQueue(queue);
  } catch {
    return false;
  }
  await channel.close();
  return true;
}
