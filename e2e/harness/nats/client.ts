// The gateway's NATS server seen by a program that knows NATS and nothing of AMQP: its stream, its bucket, its
// consumers.
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ConsumerConfig,
  type JetStreamClient,
  type JetStreamManager,
  jetstream,
  jetstreamManager,
  type StreamConfig,
} from "@nats-io/jetstream";
import { type KV, Kvm } from "@nats-io/kv";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { PATIENCE, until } from "../patience.ts";

const BUCKET = "amqp";

/** A native client of NATS. */
export interface NatsClient {
  readonly nats: NatsConnection;
  readonly streamName: string;
  readonly stream: JetStreamClient;
  readonly manager: JetStreamManager;
  streamConfig(): Promise<StreamConfig>;
  /** Messages in the stream: what queues hold, and what the next trim takes. */
  messages(): Promise<number>;
  /** The consumer of a queue. */
  consumer(queue: string): Promise<ConsumerConfig>;
  /** The consumer's filters, sorted, in whichever of the two fields they stand. */
  filters(queue: string): Promise<readonly string[]>;
  /** Names of all queues' consumers. */
  consumers(): Promise<readonly string[]>;
  bucket(): Promise<KV>;
  /** The topology's keys that contain this text, sorted. */
  keys(containing: string): Promise<readonly string[]>;
  close(): Promise<void>;
}

/** Connects to NATS. */
export async function openNats(
  url: string,
  login?: { readonly user: string; readonly pass: string },
  streamName = "AMQP",
): Promise<NatsClient> {
  const nats = await connect({ ...login, servers: url.split(","), maxReconnectAttempts: -1 });
  holdRequestsWhileDisconnected(nats);
  const stream = jetstream(nats, { timeout: PATIENCE });
  const manager = await jetstreamManager(nats, { timeout: PATIENCE });
  const consumer = async (queue: string): Promise<ConsumerConfig> =>
    (await manager.consumers.info(streamName, queue)).config;
  const bucket = (): Promise<KV> => new Kvm(stream).open(BUCKET);
  return {
    nats,
    streamName,
    stream,
    manager,
    consumer,
    bucket,
    streamConfig: async () => (await manager.streams.info(streamName)).config,
    messages: async () => (await manager.streams.info(streamName)).state.messages,
    filters: async (queue) => {
      const { filter_subject, filter_subjects } = await consumer(queue);
      return [...(filter_subjects ?? (filter_subject === undefined ? [] : [filter_subject]))].sort();
    },
    consumers: async () => {
      const names: string[] = [];
      for await (const { name } of manager.consumers.list(streamName)) if (!name.startsWith("$")) names.push(name);
      return names.sort(ascending);
    },
    keys: async (containing) => {
      const keys: string[] = [];
      for await (const key of await (await bucket()).keys()) if (key.includes(containing)) keys.push(key);
      return keys.sort(ascending);
    },
    close: async () => await nats.close(),
  };
}

/**
 * nats.js discards its unsent data each time it dials, so a request between a server's restart and the reconnect would
 * time out.
 */
function holdRequestsWhileDisconnected(nats: NatsConnection): void {
  let isConnected = true;
  void (async () => {
    for await (const { type } of nats.status())
      if (type === "disconnect" || type === "reconnect") isConnected = type === "reconnect";
  })();
  const request = nats.request.bind(nats);
  nats.request = async (...args) => {
    if (!isConnected) await until(() => isConnected || nats.isClosed());
    return await request(...args);
  };
}

/** Waits until the stream holds no message; throws with their number where it never does. */
export async function untilStreamEmpty(url: string): Promise<void> {
  const natsClient = await openNats(url);
  try {
    const end = Date.now() + PATIENCE;
    for (;;) {
      const messages = await natsClient.messages();
      if (messages === 0) return;
      if (Date.now() > end) throw new Error(`${messages} messages are left in the stream after ${PATIENCE} ms`);
      await sleep(50);
    }
  } finally {
    await natsClient.close();
  }
}

function ascending(a: string, b: string): number {
  return a < b ? -1 : 1;
}
