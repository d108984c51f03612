// Work in which the application waits for each answer, with amqplib and Azure's SDK.
import { randomUUID } from "node:crypto";
import { ServiceBusClient } from "@azure/service-bus";
import { type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import { connectionString } from "../../e2e/harness/servicebus/entity-file.ts";

export const BODY: Buffer = Buffer.alloc(1024);
export const ENTITY = "everyday";

/** Runs and measures the work, after its preparation. */
export type Meter = (work: () => Promise<unknown>) => Promise<void>;

interface Session {
  readonly port: number;
  readonly connection: ChannelModel;
  readonly channel: ConfirmChannel;
  /** Declares a queue with so many messages. */
  queue(messages?: number): Promise<string>;
  readonly count: number;
  readonly meter: Meter;
}

export interface Pattern {
  readonly name: string;
  readonly count: number;
  run(session: Session): Promise<void>;
}

export function repeated(count: number, step: () => Promise<unknown>): () => Promise<void> {
  return async () => {
    for (let done = 0; done < count; done++) await step();
  };
}

export const PATTERNS = {
  worker: {
    name: "worker with prefetch 1",
    count: 2_000,
    async run({ channel, queue, count, meter }) {
      const name = await queue(count);
      await channel.prefetch(1);
      const work = (done: (value?: unknown) => void): unknown =>
        channel.consume(name, (message) => {
          if (message !== null) channel.ack(message);
          if (message?.fields.deliveryTag === count) done();
        });
      await meter(() => new Promise(work));
    },
  },
  rpc: {
    name: "RPC over a reply queue",
    count: 1_000,
    async run({ connection, queue, count, meter }) {
      const [channel, requests, replies] = [await connection.createChannel(), await queue(), await queue()];
      let answered = (_?: unknown): void => undefined;
      await channel.prefetch(1);
      await channel.consume(requests, (request) => {
        if (request === null) return;
        channel.sendToQueue(replies, request.content);
        channel.ack(request);
      });
      await channel.consume(replies, () => answered(), { noAck: true });
      const call = (resolve: typeof answered): void => {
        answered = resolve;
        channel.sendToQueue(requests, BODY);
      };
      await meter(repeated(count, () => new Promise(call)));
    },
  },
  get: {
    name: "`basic.get` and ack",
    count: 1_000,
    async run({ channel, queue, count, meter }) {
      const name = await queue(count);
      const take = async (): Promise<void> => {
        const message = await channel.get(name);
        if (message === false) throw new Error("the queue is empty");
        channel.ack(message);
      };
      await meter(repeated(count, take));
    },
  },
  getEmpty: {
    name: "`basic.get` on an empty queue",
    count: 1_000,
    async run({ channel, queue, count, meter }) {
      const name = await queue();
      await meter(repeated(count, () => channel.get(name)));
    },
  },
  redeclare: {
    name: "redeclare before each publish",
    count: 500,
    async run({ channel, queue, count, meter }) {
      const name = await queue();
      await meter(
        repeated(count, () =>
          channel.assertQueue(name).then(() => channel.sendToQueue(name, BODY, { persistent: true })),
        ),
      );
    },
  },
  passive: {
    name: "passive declare with a backlog",
    count: 500,
    async run({ channel, queue, count, meter }) {
      const name = await queue(count * 40);
      await meter(repeated(count, () => channel.checkQueue(name)));
    },
  },
  subscription: {
    name: "declare, bind, consume, delete",
    count: 100,
    async run({ channel, count, meter }) {
      const subscribe = async (): Promise<void> => {
        const { queue } = await channel.assertQueue("", { exclusive: true, durable: false });
        await channel.bindQueue(queue, "amq.topic", "everyday.*");
        await channel.consume(queue, () => undefined);
        await channel.deleteQueue(queue);
      };
      await meter(repeated(count, subscribe));
    },
  },
  purge: {
    name: "purge of 30,000",
    count: 1,
    async run({ channel, queue, meter }) {
      const name = await queue(30_000);
      await meter(() => channel.purgeQueue(name));
    },
  },
  serviceBus: {
    name: "Service Bus: send, receive, complete",
    count: 100,
    async run({ port, count, meter }) {
      const client = new ServiceBusClient(connectionString(port));
      const [sender, receiver] = [client.createSender(ENTITY), client.createReceiver(ENTITY)];
      const pass = async (): Promise<void> => {
        await sender.sendMessages({ body: BODY });
        for (const message of await receiver.receiveMessages(1)) await receiver.completeMessage(message);
      };
      await pass();
      await meter(repeated(count, pass));
      await client.close();
    },
  },
} as const satisfies Record<string, Pattern>;

export async function runPattern(pattern: Pattern, port: number, count: number, meter: Meter): Promise<void> {
  const connection = await connect(`amqp://guest:guest@127.0.0.1:${port}`, { noDelay: true });
  const channel = await connection.createConfirmChannel();
  const names: string[] = [];
  const queue = async (messages = 0): Promise<string> => {
    const { queue: name } = await channel.assertQueue(`everyday-${randomUUID()}`);
    names.push(name);
    for (let sent = 0; sent < messages; sent++) channel.sendToQueue(name, BODY, { persistent: true });
    await channel.waitForConfirms();
    return name;
  };
  await pattern.run({ port, connection, channel, queue, count, meter });
  for (const name of names) await channel.deleteQueue(name);
  await connection.close();
}
