// Many queues under the profile. On three servers, RabbitMQ gets quorum queues, because only those have its messages on
// every node.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Channel, connect, type Options } from "amqplib";
import type { Sample } from "../amqpload.ts";
import { cpuSeconds } from "../processes.ts";
import type { Row } from "../row.ts";
import type { Target } from "../targets.ts";

const QUEUES = 1_000;
/** The work that follows a closed connection does not count. */
const SETTLING_MS = 500;
const BODY = Buffer.alloc(512);

interface Shape {
  readonly messages: number;
  /** So many publishes share one wait for confirms. */
  readonly window: number;
  readonly isBroadcast?: boolean;
  readonly isExclusive?: boolean;
  readonly type?: "classic" | "quorum";
}

/** Times work that consists of so many operations. */
async function sampleOf({ pids }: Target, operations: number, work: () => Promise<void>): Promise<Sample> {
  const processes = pids();
  const [began, before] = [performance.now(), processes.map((pid) => cpuSeconds([pid]))];
  await work();
  const perSecond = (operations * 1_000) / (performance.now() - began);
  const microsOf = processes.map((pid, index) => ((cpuSeconds([pid]) - (before[index] ?? 0)) * 1e6) / operations);
  return {
    perSecond,
    micros: microsOf.reduce((sum, each) => sum + each),
    microsOf,
    confirmP50: undefined,
    grownKib: 0,
  };
}

async function measureShape(target: Target, shape: Shape, scale: number): Promise<Sample> {
  const { window, isBroadcast = false, isExclusive = false, type = "classic" } = shape;
  const open = () => connect(`amqp://127.0.0.1:${target.port}`, { noDelay: true });
  const [sending, receiving] = [await open(), await open()];
  const [publisher, consumer] = [await sending.createConfirmChannel(), await receiving.createChannel()];
  const exchange = randomUUID();
  const queues = Array.from({ length: QUEUES }, (_, index) => `${exchange}-${index}`);
  const messages = Math.ceil(shape.messages * scale);
  const deliveries = messages * (isBroadcast ? QUEUES : 1);
  const received = Promise.withResolvers<void>();
  let left = deliveries;
  try {
    await publisher.assertExchange(exchange, "fanout");
    await consumer.prefetch(50);
    for (const queue of queues) {
      await consumer.assertQueue(queue, { exclusive: isExclusive, arguments: { "x-queue-type": type } });
      if (isBroadcast) await consumer.bindQueue(queue, exchange, "");
      const receive: Parameters<Channel["consume"]>[1] = (message) => {
        if (message !== null && !isExclusive) consumer.ack(message);
        if (--left === 0) received.resolve();
      };
      await consumer.consume(queue, receive, { noAck: isExclusive });
    }
    const options: Options.Publish = { persistent: !isExclusive };
    return await sampleOf(target, deliveries, async () => {
      for (let sent = 1; sent <= messages; sent++) {
        if (isBroadcast) publisher.publish(exchange, "", BODY, options);
        else publisher.sendToQueue(queues[(sent * 7_919) % QUEUES] ?? "", BODY, options);
        if (sent % window === 0) await publisher.waitForConfirms();
      }
      await received.promise;
    });
  } finally {
    await receiving.close();
    for (const queue of isExclusive ? [] : queues) await publisher.deleteQueue(queue);
    await publisher.deleteExchange(exchange);
    await sending.close();
  }
}

function shapeRow(name: string, throughput: number, shape: Shape): Row {
  const must = { throughput };
  return {
    name: `many queues: ${name}`,
    must,
    aim: must,
    measure: (_, target, scale) => measureShape(target, shape, scale),
  };
}

/** As a client's recovery does. Queues that `wereUsed` have had a consumer. */
function redeclareRow(name: string, wereUsed: boolean): Row {
  const must = { cpu: 3 };
  const measure = async (_: unknown, target: Target): Promise<Sample> => {
    const prefix = randomUUID();
    const forEachQueue = async (work: (channel: Channel, queue: string) => Promise<unknown>): Promise<void> => {
      const connection = await connect(`amqp://127.0.0.1:${target.port}`, { noDelay: true });
      const channel = await connection.createChannel();
      for (let index = 0; index < QUEUES; index++) await work(channel, `${prefix}-${index}`);
      await connection.close();
    };
    try {
      await forEachQueue((channel, queue) => channel.assertQueue(queue));
      if (wereUsed) await forEachQueue((channel, queue) => channel.consume(queue, () => undefined));
      await sleep(SETTLING_MS);
      return await sampleOf(target, QUEUES, () => forEachQueue((channel, queue) => channel.assertQueue(queue)));
    } finally {
      await forEachQueue((channel, queue) => channel.deleteQueue(queue));
    }
  };
  return { name: `many queues: declaring 1,000 existing ones ${name}`, must, aim: must, measure };
}

export const MANY_QUEUES: readonly Row[] = [
  redeclareRow("that had consumers", true),
  redeclareRow("that nobody has used", false),
  shapeRow("1,000 busy ones", 2.4, { messages: 30_000, window: 500 }),
  shapeRow("a broadcast to 1,000 durable ones", 2, { messages: 100, window: 1, isBroadcast: true }),
  shapeRow("a broadcast to 1,000 exclusive ones, no-ack", 0.8, {
    messages: 100,
    window: 1,
    isBroadcast: true,
    isExclusive: true,
  }),
];

/** For a gateway with `AMQP_QUORUM_QUEUES=checkpoints`. */
export const MANY_QUORUM_QUEUES: readonly Row[] = [
  shapeRow("1,000 busy quorum queues", 1.7, { messages: 30_000, window: 500, type: "quorum" }),
  shapeRow("a broadcast to 1,000 quorum queues", 2.5, { messages: 100, window: 1, isBroadcast: true, type: "quorum" }),
];

/**
 * `percentile`: the row's rate is the inverse of that delivery time, so that a ratio above 1 is in our favour here too.
 */
function clusterRow(name: string, throughput: number, call: string, count: number, percentile?: "p50" | "p99"): Row {
  const must = { throughput };
  return {
    name: `many queues, three servers: ${name}`,
    must,
    aim: must,
    measure: async (load, target, scale) => {
      const type = target.name === "rabbitmq" ? "quorum" : "classic";
      const sample = await load.run(`${call} -y ${type} -d -n ${Math.ceil(count * scale)}`, target);
      return percentile === undefined ? sample : { ...sample, perSecond: 1e6 / (sample.delivery?.[percentile] ?? 0) };
    },
  };
}

const CALM = "-m rate -r 300 -Q 100 -w 1000 -f 100 -s 1024";

export const MANY_QUEUES_ON_THREE: readonly Row[] = [
  clusterRow("100 busy ones, window 10", 4, "-m flow -Q 100 -w 10 -f 100 -s 1024", 5_000),
  clusterRow("declare and delete", 3, "-m queues", 200),
  clusterRow("300 a second, 1 / median delivery time", 1, CALM, 1_500, "p50"),
  clusterRow("300 a second, 1 / 99th percentile", 0.8, CALM, 1_500, "p99"),
];
