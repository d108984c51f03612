// Clients of all three protocols that publish numbered messages at a steady rate, and record all that an application
// would notice.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusClient } from "@azure/service-bus";
import amqplib, { type Options } from "amqplib";
import rhea from "rhea";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { until } from "../harness/patience.ts";
import { connectionString, entityFile } from "../harness/servicebus/entity-file.ts";

const ENTITY = "orders";
const PUBLISH_INTERVAL_MS = 20;
const FANOUT = "amq.fanout";

const TRANSIENT_QUEUES = 8;

export interface Flow {
  readonly source: { sent: number };
  readonly received: number[];
  receivedAt: number;
  longestPauseMs: number;
}

/** Two gateways with the features that the clients use. */
export async function startGateways(natsUrls: string): Promise<readonly [Gateway, Gateway]> {
  const env = {
    NATS_URL: natsUrls,
    AMQP_STREAM_REPLICAS: "3",
    AMQP_PROFILE: "rabbitmq",
    AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: ENTITY }]),
  };
  return [await startGateway({ env }), await startGateway({ env })];
}

export class SteadyClients {
  /** By queue. */
  readonly flows: Map<string, Flow> = new Map();
  readonly errors: string[] = [];
  readonly #publishers: Promise<unknown>[] = [];
  readonly #closers: (() => unknown)[] = [];
  #isPublishing = true;

  /** Takes the gateways of {@link startGateways}. */
  async start(publishing: Gateway, consuming: Gateway): Promise<void> {
    const [out, into] = [await this.#connect(publishing), await this.#connect(consuming)];
    const [plain, confirming, channel] = [
      await out.createChannel(),
      await out.createConfirmChannel(),
      await into.createChannel(),
    ];
    for (const each of [plain, confirming, channel]) each.on("error", this.#failed("channel"));
    await channel.prefetch(200);
    const subscribe = async (queue: string, options: Options.AssertQueue = {}, source = { sent: 0 }) => {
      const received = this.#flow(queue, source);
      await channel.assertQueue(queue, options);
      await channel.consume(queue, (message) => {
        if (message === null) return void this.errors.push(`${queue} was cancelled`);
        received(message.content);
        channel.ack(message);
      });
      return source;
    };
    const broadcast = { sent: 0 };
    for (let index = 0; index < TRANSIENT_QUEUES; index++) {
      await subscribe(`transient-${index}`, { durable: false, exclusive: index % 2 === 0 }, broadcast);
      await channel.bindQueue(`transient-${index}`, FANOUT, "");
    }
    this.#publish(broadcast, (body) => plain.publish(FANOUT, "", body));
    this.#publish(await subscribe("unconfirmed"), (body) => plain.sendToQueue("unconfirmed", body));
    for (const type of ["classic", "stream"])
      this.#publish(await subscribe(type, { arguments: { "x-queue-type": type } }), (body) =>
        confirming.sendToQueue(type, body, {}, (error) => error && this.#failed(type)(error)),
      );

    const connection = rhea
      .create_container()
      .connect({ host: "127.0.0.1", port: publishing.port, username: "guest", password: "guest", reconnect: false });
    for (const event of ["connection_error", "sender_error", "rejected", "released"])
      connection.on(event, () => this.errors.push(`AMQP 1.0: ${event}`));
    connection.on("disconnected", () => undefined);
    this.#closers.push(() => connection.close());
    for (const [queue, mode] of [
      ["unsettled", 0],
      ["presettled", 1],
    ] as const) {
      const source = await subscribe(queue);
      const sender = connection.open_sender({ target: `/queues/${queue}`, snd_settle_mode: mode });
      await once(sender, "sendable");
      this.#publish(source, async (body) => {
        if (!sender.sendable()) await once(sender, "sendable");
        sender.send({ body: rhea.message.data_section(body) });
      });
    }
    this.#startServiceBus(publishing, consuming);
  }

  /** Stops the publishers, and waits for their messages. */
  async finish(): Promise<void> {
    this.#isPublishing = false;
    await Promise.all(this.#publishers);
    const isComplete = ({ source, received }: Flow) => received.length >= source.sent;
    await until(() => this.errors.length > 0 || [...this.flows.values()].every(isComplete));
  }

  /** Returns a test of whether each queue has delivered the last message that was published until now. */
  mark(): () => boolean {
    const marks = [...this.flows.values()].map(({ source, received }) => ({ last: source.sent - 1, received }));
    return () => this.errors.length > 0 || marks.every(({ last, received }) => (received.at(-1) ?? -1) >= last);
  }

  async close(): Promise<void> {
    this.#isPublishing = false;
    await Promise.allSettled(this.#closers.map(async (close) => await close()));
  }

  #startServiceBus(publishing: Gateway, consuming: Gateway): void {
    const open = ({ port }: Gateway) => {
      const client = new ServiceBusClient(connectionString(port), { retryOptions: { maxRetries: 0 } });
      this.#closers.push(() => client.close());
      return client;
    };
    const source = { sent: 0 };
    const received = this.#flow(ENTITY, source);
    const sequences = new Map<number, number>();
    open(consuming)
      .createReceiver(ENTITY)
      .subscribe({
        processMessage: async ({ body, sequenceNumber }) => {
          received(body);
          // A message in transit at a failure returns when its lock ends. The sequence numbers show the publisher's
          // order.
          sequences.set(Number(body), Number(sequenceNumber));
          this.flows.get(ENTITY)?.received.sort((a, b) => Number(sequences.get(a)) - Number(sequences.get(b)));
        },
        processError: async ({ error }) => this.#failed("Service Bus")(error),
      });
    const sender = open(publishing).createSender(ENTITY);
    this.#publish(source, (body) =>
      sender.sendMessages({ body: `${body}` }).then(() => sleep(2 * PUBLISH_INTERVAL_MS)),
    );
  }

  async #connect({ url }: Gateway) {
    const connection = await amqplib.connect(url, { noDelay: true });
    connection.on("error", () => undefined).on("close", (error) => error && this.#failed("connection")(error));
    this.#closers.push(() => connection.close());
    return connection;
  }

  #failed(what: string): (error: unknown) => void {
    return (error) => void this.errors.push(`${what}: ${error}`);
  }

  #flow(queue: string, source: Flow["source"]): (body: unknown) => void {
    const flow: Flow = { source, received: [], receivedAt: performance.now(), longestPauseMs: 0 };
    this.flows.set(queue, flow);
    return (body) => {
      flow.received.push(Number(`${body}`));
      flow.longestPauseMs = Math.max(flow.longestPauseMs, performance.now() - flow.receivedAt);
      flow.receivedAt = performance.now();
    };
  }

  #publish(source: Flow["source"], send: (body: Buffer) => unknown): void {
    const run = async () => {
      for (; this.#isPublishing; await sleep(PUBLISH_INTERVAL_MS)) await send(Buffer.from(`${source.sent++}`));
    };
    this.#publishers.push(run().catch(this.#failed("publisher")));
  }
}
