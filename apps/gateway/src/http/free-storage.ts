/** The room for messages, which monitors know as RabbitMQ's free disk space. */
import { setTimeout as sleep } from "node:timers/promises";
import type { RunningBroker } from "@amqp/broker";

type Broker = Pick<RunningBroker, "storage" | "streams">;

/** A reading lists every stream. */
const MAX_AGE_MS = 10_000;
/** A monitor must not wait for a JetStream that does not answer. */
const TIMEOUT_MS = 1_000;

const latest: WeakMap<Broker, { readonly at: number; readonly reading: Promise<number | undefined> }> = new WeakMap();

/** The bytes until the message stream meets its nearest limit; undefined if none is known. Never rejects. */
export function readFreeBytes(broker: Broker): Promise<number | undefined> {
  const at = performance.now();
  let known = latest.get(broker);
  if (known === undefined || at - known.at > MAX_AGE_MS) {
    known = { at, reading: read(broker).catch(() => undefined) };
    latest.set(broker, known);
  }
  return Promise.race([known.reading, sleep(TIMEOUT_MS, undefined, { ref: false })]);
}

async function read(broker: Broker): Promise<number | undefined> {
  const [streams, stored] = await Promise.all([broker.streams(), broker.storage("/")]);
  const name = streams.find(({ vhost, hasTopology }) => vhost === "/" && hasTopology)?.stream;
  const { maxBytes = Number.NaN, bytes = Number.NaN } = stored.find((stream) => stream.name === name) ?? {};
  return Number.isNaN(maxBytes - bytes) ? undefined : Math.max(0, maxBytes - bytes);
}
