/** A real NATS server and a broker on it, for tests of the verbs; several brokers in turn on one NATS server. */

import { checkLogged } from "@amqp/harness/fake.ts";
import { type Bucket, openBucket } from "@amqp/topology";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { GatewayRpc } from "../src/gateways/rpc.ts";
import { streamParts } from "../src/host/gateway-options.ts";
import { Health } from "../src/host/health.ts";
import { LocalVirtualHost } from "../src/host/local-virtual-host.ts";
import type { Log } from "../src/logger.ts";
import { openJetStream } from "../src/nats/jetstream.ts";
import { NatsReplies } from "../src/nats/peers/replies.ts";
import { NatsRpc } from "../src/nats/peers/rpc.ts";
import { Credit } from "../src/ports/credit.ts";
import type { JetStream, TrimmedStream } from "../src/ports/jetstream.ts";
import type { Delivery } from "../src/ports/message.ts";
import type { Client, ExchangeSpec, QueueSpec, Subscription } from "../src/ports/virtual-host.ts";
import { isRefusal } from "../src/refusals.ts";
import type { Keep } from "../src/retention/trim-pace.ts";
import { silentCodec } from "./codec.ts";

const line = (level: string) => (fields: object, text: string) => {
  checkLogged(fields, text);
  if (process.env.AMQP_TEST_LOG !== undefined) console.log(level, text, fields);
};
const silent: Log = { debug: line("debug"), info: line("info"), warn: line("warn"), error: line("error") };
const NO_PROPERTIES = new Uint8Array(2);

export interface Rig {
  readonly broker: LocalVirtualHost;
  readonly js: JetStream;
  /** As a clean stop. */
  close(): Promise<void>;
  /** As kill -9 does: the connections go and nothing is said. */
  drop(): Promise<void>;
}

/** What stands between a broker and its NATS server, for tests that delay it or end it. */
export interface Between {
  /** `amqp` unless said: a tenant's own. */
  readonly root?: string;
  /** How long the gateway waits for NATS or for a leader, in milliseconds. */
  readonly natsTimeout?: number;
  js?(js: JetStream): JetStream;
  trims?(stream: TrimmedStream): TrimmedStream;
  readonly keep?: Keep;
  bucket?(bucket: Bucket): Bucket;
  rpc?(rpc: GatewayRpc): GatewayRpc;
}

export async function openRig(url: string, between: Between = {}): Promise<Rig> {
  const connections: NatsConnection[] = [];
  for (let n = 0; n < 2; n++)
    connections.push(await connect({ servers: url, reconnectTimeWait: 50, maxReconnectAttempts: -1 }));
  const [publishing, delivering] = connections as [NatsConnection, NatsConnection];
  const { root = "amqp", natsTimeout = 30_000 } = between;
  const health = new Health(silent, natsTimeout);
  const js = await openJetStream({
    publishing,
    delivering,
    stream: "AMQP",
    root: "amqp",
    listener: health,
    log: silent,
    natsTimeout,
  });
  const bucket = await openBucket(publishing, { name: "amqp" });
  const rpc = new NatsRpc(publishing, "amqp");
  const jetstream = between.js?.(js) ?? js;
  const broker = await LocalVirtualHost.open({
    root,
    jetstream,
    ...streamParts(jetstream, silent),
    trim: root === "amqp" ? { stream: between.trims?.(js) ?? js, keep: between.keep } : undefined,
    bucket: between.bucket?.(bucket) ?? bucket,
    rpc: between.rpc?.(rpc) ?? rpc,
    replies: new NatsReplies(publishing, "amqp"),
    health,
    log: silent,
    lost: () => undefined,
    codec: silentCodec,
  });
  const end = async (): Promise<void> => {
    await js.close();
    await Promise.all(connections.map((connection) => connection.close()));
  };
  return {
    broker,
    js,
    close: async () => {
      await broker.close();
      await end();
    },
    drop: async () => {
      await Promise.all(connections.map((connection) => connection.close()));
    },
  };
}

export const queueSpec = (name: string, more: Partial<QueueSpec> = {}): QueueSpec => ({
  name,
  durable: true,
  exclusive: false,
  autoDelete: false,
  type: "classic",
  arguments: "",
  ...more,
});

export const exchangeSpec = (name: string, kind: string, more: Partial<ExchangeSpec> = {}): ExchangeSpec => ({
  name,
  kind,
  durable: true,
  autoDelete: false,
  internal: false,
  arguments: "",
  ...more,
});

/** Publishes and waits for NATS's answer. */
export async function publish(broker: LocalVirtualHost, exchange: string, key: string, text: string): Promise<void> {
  const route = broker.route(exchange, key);
  if (isRefusal(route)) throw new Error(route.text);
  await new Promise<void>((resolve, reject) => {
    const sink = {
      published: (_: number, outcome: string) => (outcome === "stored" ? resolve() : reject(new Error(outcome))),
    };
    broker.publish(route, NO_PROPERTIES, [Buffer.from(text)], sink, 0);
  });
}

/** Takes and acknowledges everything ready. */
export async function drain(broker: LocalVirtualHost, session: Client, queue: string): Promise<string[]> {
  const texts: string[] = [];
  for (;;) {
    const got = await broker.get(session, queue, { acknowledge: true });
    if (isRefusal(got)) throw new Error(got.text);
    if (got.delivery === undefined) return texts;
    texts.push(Buffer.from(got.delivery.body).toString());
    got.delivery.settle("complete");
  }
}

/** A consumer that keeps what it was given. */
export class Taker {
  readonly deliveries: Delivery[] = [];
  cancels = 0;
  subscription: Subscription | undefined;

  static async on(
    broker: LocalVirtualHost,
    session: Client,
    queue: string,
    prefetch = 100,
    exclusive = false,
  ): Promise<Taker> {
    const taker = new this();
    const subscription = await broker.subscribe(session, queue, taker, {
      acknowledge: true,
      exclusive,
      credits: [new Credit(prefetch)],
    });
    if (isRefusal(subscription)) throw new Error(subscription.text);
    taker.subscription = subscription;
    return taker;
  }

  deliver(delivery: Delivery): void {
    this.deliveries.push(delivery);
  }

  cancelled(): void {
    this.cancels++;
  }
}
