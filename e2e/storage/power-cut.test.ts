// Power cuts under the embedded server, one after the other on the same disk, with publishers of all three protocols.
// AMQP_POWER_CUTS sets their number.
import { once } from "node:events";
import { statSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusClient } from "@azure/service-bus";
import amqplib from "amqplib";
import rhea from "rhea";
import { afterEach, expect, it } from "vitest";
import { mountDisk, whyNoDisk } from "../harness/faults/power-cut.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { inLongRun } from "../harness/long-run.ts";
import { openNats } from "../harness/nats/client.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { connectionString, entityFile } from "../harness/servicebus/entity-file.ts";

const CUTS = Number(process.env.AMQP_POWER_CUTS ?? 2);
const SERVICE_BUS_QUEUE = "invoices";
const BATCH_MESSAGES = 25;
/** Short, so that cuts fall before, during and after the move of a message. */
const MOVE_DELAY_MS = 50;
/** The method ids of `tx.select` and `tx.commit`, for which amqplib has no function. */
const [TX_SELECT, TX_COMMIT] = [0x5a_000a, 0x5a_0014];

interface Rpc {
  rpc(method: number, fields: object, answer: number): Promise<unknown>;
}

afterEach(releaseAll);

it.for([
  { keeps: "every confirmed message by default", sync: undefined },
  ...inLongRun(
    { keeps: "messages confirmed after the restart with AMQP_SYNC=interval", sync: "interval" },
    { keeps: "every confirmed message with AMQP_SYNC=always", sync: "always" },
  ),
])("delivers $keeps", async ({ sync }, { skip }) => {
  expect(CUTS, "AMQP_POWER_CUTS").toBeGreaterThan(0);
  const reason = await whyNoDisk();
  skip(reason !== undefined, reason);
  const disk = await mountDisk(sync === undefined ? ["noauto_da_alloc"] : []);
  const env = {
    AMQP_SYNC: sync,
    AMQP_PROFILE: "rabbitmq",
    AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: SERVICE_BUS_QUEUE }]),
  };
  let gateway = await startGateway({ dataDir: disk.path, env });
  // Each queue is created late in the stream, so its bindings begin at a sequence that a cut can undo.
  await pass(gateway, "warm-up", 10);
  for (let cut = 1; cut <= CUTS; cut++) {
    const queue = `orders-${cut}`;
    // By default, a queue that was declared just before the cut survives too.
    if (sync !== undefined || cut % 3 !== 0) {
      await pass(gateway, queue, 1);
      await disk.sync();
      // A trim replaces the synced message block with one that is only in the page cache.
      await pass(gateway, queue, 1);
    }
    if (cut % 3 !== 0) await untilTrimmed(gateway, cut);

    const before = await connect(gateway, queue);
    await before.publish();
    if (cut % 3 !== 2) await disk.commitJournal();
    // The cut comes while publishes are in flight.
    const { length } = before.confirmed;
    void before.publish().catch(() => undefined);
    await until(() => before.confirmed.length > length);
    await gateway.crash();
    await disk.cutPower();
    void before.close();

    gateway = await startGateway({ dataDir: disk.path, env });
    const after = await connect(gateway, queue);
    await after.publish();
    await after.receive([...(sync === "interval" ? [] : before.confirmed), ...after.confirmed]);
    await after.close();
  }
  await gateway.stop();
});

it("repeats only the latest messages of a busy queue whose old ones another queue keeps", async ({ skip }) => {
  const reason = await whyNoDisk();
  skip(reason !== undefined, reason);
  const disk = await mountDisk(["noauto_da_alloc"]);
  const open = async () => {
    const gateway = await startGateway({ dataDir: disk.path });
    const channel = await (await amqplib.connect(gateway.url)).on("error", () => undefined).createConfirmChannel();
    const received: string[] = [];
    for (const queue of ["fast", "audit"])
      await channel.bindQueue((await channel.assertQueue(queue)).queue, "amq.fanout", "");
    await channel.consume("fast", (message) => message && received.push(`${message.content}`) && channel.ack(message));
    const send = async (text: string): Promise<void> => {
      channel.publish("amq.fanout", "", Buffer.from(text), { persistent: true });
      await Promise.all([channel.waitForConfirms(), until(() => received.includes(text))]);
    };
    return { gateway, channel, received, send };
  };
  const before = await open();
  for (let n = 0; n < 200; n++) before.channel.publish("amq.fanout", "", Buffer.from("old"), { persistent: true });
  await before.send("recent");
  await disk.sync();
  // Of three versions of the copy, the last one was begun well after the old messages were acknowledged.
  const copies = new Set<number | undefined>();
  for (let n = 0; copies.size < 3 && n < 1_000; n++) {
    await before.send(`recent ${n}`);
    copies.add(statSync(join(disk.path, "consumers.json"), { throwIfNoEntry: false })?.mtimeMs);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  await before.gateway.crash();
  await disk.commitJournal();
  await disk.cutPower();
  const after = await open();
  await after.send("new");
  expect(after.received).not.toContain("old");
  expect((await after.channel.checkQueue("audit")).messageCount).toBe(before.received.length + 1);
  await after.gateway.stop();
});

async function pass(gateway: Gateway, queue: string, batches: number): Promise<void> {
  const clients = await connect(gateway, queue);
  for (let batch = 0; batch < batches; batch++) await clients.publish();
  await clients.receive(clients.confirmed);
  await clients.close();
}

/**
 * Empties the stream. A cut undoes the latest acknowledgements, so the queues of earlier cuts may hold messages again.
 */
async function untilTrimmed({ url, natsUrl }: Gateway, cut: number): Promise<void> {
  const connection = await amqplib.connect(url);
  const channel = await connection.createChannel();
  const queues = ["warm-up", ...Array.from({ length: cut - 1 }, (_, index) => `orders-${index + 1}`)];
  for (const queue of queues) await channel.consume(queue, (message) => message !== null && channel.ack(message));
  const natsClient = await openNats(natsUrl);
  await expect.poll(() => natsClient.messages(), { message: "messages left in the stream" }).toBe(0);
  await Promise.all([natsClient.close(), connection.close()]);
}

interface Clients {
  /** The bodies that the broker has confirmed so far. */
  readonly confirmed: readonly string[];
  /** Publishes a batch on every route and waits for the confirms. */
  publish(): Promise<void>;
  /** Consumes until all these bodies have arrived. */
  receive(expected: readonly string[]): Promise<void>;
  close(): Promise<void>;
}

let published = 0;

/** Connects by all three protocols, and declares and binds the queue as an application does at its start. */
async function connect({ url, port }: Gateway, queue: string): Promise<Clients> {
  const connection = await amqplib.connect(url);
  connection.on("error", () => undefined);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(queue);
  await channel.bindQueue(queue, "amq.direct", queue);
  await channel.bindQueue(queue, "amq.headers", "", { queue });
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
  await channel.bindQueue(queue, "later", queue);
  const [expiring, stream] = [`${queue}-expiring`, `${queue}-stream`];
  await channel.assertQueue(expiring, {
    messageTtl: MOVE_DELAY_MS,
    deadLetterExchange: "",
    deadLetterRoutingKey: queue,
  });
  await channel.assertQueue(stream, { arguments: { "x-queue-type": "stream" } });
  const transactional = await connection.createChannel();
  // Cast: amqplib's types omit `rpc`.
  const call = (id: number) => (transactional as unknown as Rpc).rpc(id, {}, id + 1);
  await call(TX_SELECT);
  const connection10 = rhea.create_container().connect({ host: "127.0.0.1", port, reconnect: false });
  connection10.on("disconnected", () => undefined);
  const link = connection10.open_sender(`/queues/${queue}`);
  await once(link, "sendable");
  const unsettled = new Map<unknown, () => void>();
  link.on("accepted", ({ delivery }) => unsettled.get(delivery)?.());
  const serviceBus = new ServiceBusClient(connectionString(port), { retryOptions: { maxRetries: 0 } });
  const sender = serviceBus.createSender(SERVICE_BUS_QUEUE);

  const publishTo = (exchange: string, body: string, key = queue, headers = {}): Promise<void> =>
    new Promise((resolve, reject) => {
      channel.publish(exchange, key, Buffer.from(body), { persistent: true, headers }, (error) =>
        error ? reject(error) : resolve(),
      );
    });
  const routes: Record<string, (body: string) => Promise<void>> = {
    binding: (body) => publishTo("amq.direct", body),
    "default exchange": (body) => publishTo("", body),
    "headers exchange": (body) => publishTo("amq.headers", body, "", { queue }),
    delayed: (body) => publishTo("later", body, queue, { "x-delay": MOVE_DELAY_MS }),
    "dead-lettered": (body) => publishTo("", body, expiring),
    stream: (body) => publishTo("", body, stream),
    transaction: async (body) => {
      transactional.sendToQueue(queue, Buffer.from(body), { persistent: true });
      await call(TX_COMMIT);
    },
    "AMQP 1.0": (body) =>
      new Promise((resolve) => {
        unsettled.set(link.send({ durable: true, body: rhea.message.data_section(Buffer.from(body)) }), resolve);
      }),
    "Service Bus": (body) => sender.sendMessages({ body }),
    "Service Bus, scheduled": (body) =>
      sender.sendMessages({ body, scheduledEnqueueTimeUtc: new Date(Date.now() + MOVE_DELAY_MS) }),
  };
  const confirmed: string[] = [];
  return {
    confirmed,
    publish: async () => {
      const sends = Object.entries(routes).flatMap(([route, send]) =>
        Array.from({ length: BATCH_MESSAGES }, async () => {
          const body = `${route} ${published++}`;
          await send(body);
          confirmed.push(body);
        }),
      );
      await Promise.all(sends);
    },
    receive: async (expected) => {
      const missing = new Set(expected);
      const take = (message: amqplib.ConsumeMessage | null): void => {
        if (message === null) return;
        missing.delete(message.content.toString());
        channel.ack(message);
      };
      await channel.prefetch(1_000);
      await channel.consume(queue, take);
      await channel.consume(stream, take, { arguments: { "x-stream-offset": "first" } });
      const receiver = serviceBus.createReceiver(SERVICE_BUS_QUEUE);
      for (const end = performance.now() + PATIENCE; missing.size > 0 && performance.now() < end;) {
        const messages = await receiver.receiveMessages(BATCH_MESSAGES, { maxWaitTimeInMs: 200 });
        await Promise.all(messages.map((message) => receiver.completeMessage(message)));
        for (const { body } of messages) missing.delete(body);
      }
      expect([...missing], `confirmed and not delivered, at ${queue}`).toEqual([]);
      // The answer follows the acknowledgements.
      await channel.checkQueue(queue);
    },
    close: async () => {
      connection10.close();
      await Promise.allSettled([connection.close(), serviceBus.close()]);
    },
  };
}

it("keeps a classic queue's binding that was confirmed just before the cut", async ({ skip }) => {
  const reason = await whyNoDisk();
  skip(reason !== undefined, reason);
  const disk = await mountDisk(["noauto_da_alloc"]);
  const start = async () => {
    const gateway = await startGateway({ dataDir: disk.path, env: { AMQP_PROFILE: "rabbitmq" } });
    const connection = (await amqplib.connect(gateway.url)).on("error", () => undefined);
    return { gateway, channel: await connection.createConfirmChannel() };
  };
  const before = await start();
  await before.channel.assertQueue("bound");
  await disk.sync();
  await before.channel.bindQueue("bound", "amq.direct", "key");
  await before.gateway.crash();
  await disk.cutPower();
  const { channel } = await start();
  channel.publish("amq.direct", "key", Buffer.of());
  await channel.waitForConfirms();
  expect(await channel.checkQueue("bound")).toMatchObject({ messageCount: 1 });
});
