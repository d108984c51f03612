// The backlogs beside which a neighbour acts: one for each way in which the gateway stores messages.
import { ServiceBusClient, type ServiceBusReceiver } from "@azure/service-bus";
import { type ConfirmChannel, connect, type GetMessage, type Options } from "amqplib";
import { PATIENCE, until } from "../../harness/patience.ts";
import { connectionString } from "../../harness/servicebus/entity-file.ts";

/** Each drain ends at this message, so that a loss shows at once. */
export const END = "end";
const DELAY_MS = 5_000;

export interface Clients {
  readonly channel: ConfirmChannel;
  readonly serviceBus: ServiceBusClient;
  close(): Promise<void>;
}

export async function openClients({ url, port }: { url: string; port: number }): Promise<Clients> {
  const connection = await connect(url);
  connection.on("error", () => undefined);
  const serviceBus = new ServiceBusClient(connectionString(port), { retryOptions: { maxRetries: 0 } });
  const close = async () => void (await Promise.allSettled([connection.close(), serviceBus.close()]));
  return { channel: await connection.createConfirmChannel(), serviceBus, close };
}

export interface Backlog {
  readonly name: string;
  /** The Service Bus properties of its entity. */
  readonly entity?: Record<string, unknown>;
  readonly isUnordered?: boolean;
  declare?(clients: Clients): Promise<void>;
  /** In AMQP, each body is also the routing key. */
  send(clients: Clients, bodies: readonly string[]): Promise<void>;
  /** Receives the first messages. The result acknowledges the last of them, and leaves the others unsettled. */
  hold?(clients: Clients, count: number): Promise<() => void>;
  drain(clients: Clients, expected: number): Promise<string[]>;
}

function queue(name: string, args: object, exchange: Options.AssertExchange = {}, headers: object = {}): Backlog {
  return {
    name,
    async declare({ channel }) {
      await channel.assertExchange(name, exchange.arguments ? "x-delayed-message" : "topic", exchange);
      await channel.assertQueue(name, { arguments: args });
      for (const key of ["kept.*", "doomed.*", END]) await channel.bindQueue(name, name, key);
    },
    async send({ channel }, bodies) {
      for (const body of bodies) channel.publish(name, body, Buffer.from(body), { persistent: true, headers });
      await channel.waitForConfirms();
    },
    async drain({ channel }) {
      const bodies: string[] = [];
      const offset = Object.values(args).includes("stream") ? { "x-stream-offset": "first" } : {};
      await channel.prefetch(1);
      await channel.consume(
        name,
        (message) => {
          if (message === null) return;
          bodies.push(`${message.content}`);
          channel.ack(message);
        },
        { arguments: offset },
      );
      await until(() => bodies.includes(END));
      return bodies;
    },
  };
}

function heldQueue(name: string, args: object = {}): Backlog {
  return {
    ...queue(name, args),
    async hold({ channel }, count) {
      let last: GetMessage | false = false;
      for (let held = 0; held < count; held++) last = await channel.get(name);
      return () => channel.ack(last as GetMessage);
    },
  };
}

async function receiveAll(
  receiver: Pick<ServiceBusReceiver, "receiveMessages" | "completeMessage" | "close">,
  expected: number,
) {
  const bodies: string[] = [];
  while (!bodies.includes(END) || bodies.filter((body) => /^kept\.\d/.test(body)).length < expected) {
    const messages = await receiver.receiveMessages(100, { maxWaitTimeInMs: PATIENCE });
    if (messages.length === 0) break;
    bodies.push(...messages.map(({ body }) => `${body}`));
    await Promise.all(messages.map((message) => receiver.completeMessage(message)));
  }
  await receiver.close();
  return bodies;
}

function entity(name: string, { sessionId, delayMs }: { sessionId?: string; delayMs?: number } = {}): Backlog {
  return {
    name,
    entity: { RequiresSession: sessionId !== undefined },
    isUnordered: delayMs !== undefined,
    async send({ serviceBus }, bodies) {
      const fields = {
        ...(sessionId !== undefined && { sessionId }),
        ...(delayMs !== undefined && { scheduledEnqueueTimeUtc: new Date(Date.now() + delayMs) }),
      };
      await serviceBus.createSender(name).sendMessages(bodies.map((body) => ({ body, ...fields })));
    },
    drain: async ({ serviceBus }, expected) =>
      await receiveAll(
        sessionId === undefined ? serviceBus.createReceiver(name) : await serviceBus.acceptNextSession(name),
        expected,
      ),
  };
}

/** By profile. The names end with the suffix. */
export const BACKLOGS: Record<string, (suffix: string) => readonly Backlog[]> = {
  hip: (suffix) => [heldQueue(`plain-${suffix}`)],
  rabbitmq: (suffix) => [
    heldQueue(`quorum-${suffix}`, { "x-queue-type": "quorum" }),
    heldQueue(`classic-${suffix}`),
    queue(`log-${suffix}`, { "x-queue-type": "stream" }),
    queue(`delayed-${suffix}`, {}, { arguments: { "x-delayed-type": "topic" } }, { "x-delay": DELAY_MS }),
    entity(`jobs-${suffix}`),
    entity(`sessions-${suffix}`, { sessionId: "s" }),
    entity(`scheduled-${suffix}`, { delayMs: DELAY_MS }),
  ],
};
