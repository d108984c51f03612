/** The room for messages, which monitors know as RabbitMQ's free disk space. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ManagedBroker } from "@amqp/broker/managed";
import { roomOf } from "@amqp/jetstream/internal";

export interface FreeStorage {
  /** The bytes until the message stream meets its nearest limit. */
  readonly freeBytes: number;
  /** A message that would leave fewer bytes free is refused. */
  readonly reserveBytes: number;
}

type Broker = Pick<ManagedBroker, "storage" | "streams">;

/** A reading lists every stream. */
const MAX_AGE_MS = 10_000;
/** A monitor must not wait for a JetStream that does not answer. */
const TIMEOUT_MS = 1_000;

const latest: WeakMap<Broker, { readonly at: number; readonly reading: Promise<FreeStorage | undefined> }> =
  new WeakMap();

/** Reads how much storage is free. Undefined if no limit is known. Never rejects. */
export function readFreeStorage(broker: Broker): Promise<FreeStorage | undefined> {
  const at = performance.now();
  let known = latest.get(broker);
  if (known === undefined || at - known.at > MAX_AGE_MS) {
    known = { at, reading: read(broker).catch(() => undefined) };
    latest.set(broker, known);
  }
  return Promise.race([known.reading, sleep(TIMEOUT_MS, undefined, { ref: false })]);
}

async function read(broker: Broker): Promise<FreeStorage | undefined> {
  const [streams, stored] = await Promise.all([broker.streams(), broker.storage("/")]);
  const name = streams.find(({ vhost, hasTopology }) => vhost === "/" && hasTopology)?.stream;
  const { maxBytes = Number.NaN, bytes = Number.NaN, limitedBy } = stored.find((stream) => stream.name === name) ?? {};
  const freeBytes = Math.max(0, maxBytes - bytes);
  if (Number.isNaN(freeBytes)) return undefined;
  const accountBytes = stored.reduce((sum, stream) => sum + (stream.bytes || 0), 0);
  const { reserveBytes } = roomOf({
    streamBytes: bytes,
    accountBytes,
    streamLimit: limitedBy === "stream" ? maxBytes : Number.POSITIVE_INFINITY,
    accountLimit: limitedBy === "account" ? accountBytes + freeBytes : Number.POSITIVE_INFINITY,
    diskFree: limitedBy === "disk" ? freeBytes : Number.POSITIVE_INFINITY,
  });
  return { freeBytes, reserveBytes };
}
