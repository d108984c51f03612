// How fast backlogs drain, as after an outage of the consumers. Each row fills new queues, and times only their drain.
import { setTimeout as sleep } from "node:timers/promises";
import { type Channel, type ChannelModel, connect } from "amqplib";
import { runProton } from "../../e2e/clients/amqp10/proton-c/client.ts";
import { tokenFor } from "../../e2e/harness/servicebus/entity-file.ts";
import type { Restartable, Target } from "../targets.ts";

/** The messages of all queues of a row together, at the usual size. */
const MESSAGES = 100_000;
const BODY: Buffer = Buffer.alloc(512);
const MAX_UNCONFIRMED = 500;
const PREFETCH = 50;
const PREFIX = "recovery";
/** The queues of the rows for AMQP 1.0 and Service Bus, which have a connection each. */
const LINKS = 20;
/** Consumers that start apart do so in this many groups. */
const GROUPS = 4;
/** A slow consumer's delay lets it drain its queue in about this time, at the usual size. */
const SLOW_DRAIN_MS = 4_000;
const BIND_INTERVAL_MS = 50;

/** Resolves to the messages a second. `size` multiplies the messages. */
export type Drain = (target: Restartable, size: number) => Promise<number>;

interface Shape {
  readonly queues: number;
  /** The number of different ids in each queue's routing keys. Without it, messages go to the default exchange. */
  readonly ids?: number;
  readonly type?: "quorum";
  /** Only so many of the queues are consumed, so that their messages lie far apart. */
  readonly consumed?: number;
  readonly twist?: "apart" | "slow" | "counted" | "binds" | "restart" | "peer";
}

const queuesOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `${PREFIX}-${index}`);

/** The Service Bus queues that the gateway needs. */
export const RECOVERY_ENTITIES: readonly { Name: string }[] = queuesOf(LINKS).map((name) => ({ Name: `bus-${name}` }));

async function dial({ port }: Pick<Target, "port">): Promise<ChannelModel & AsyncDisposable> {
  const connection = await connect(`amqp://127.0.0.1:${port}`, { noDelay: true });
  return Object.assign(connection, { [Symbol.asyncDispose]: () => connection.close() });
}

/** Declares the queues, and publishes to each in turn. */
async function fill(target: Target, { queues, ids, type }: Shape, count: number): Promise<void> {
  await using connection = await dial(target);
  const channel = await connection.createConfirmChannel();
  for (const [index, queue] of queuesOf(queues).entries()) {
    await channel.assertQueue(queue, { arguments: { "x-queue-type": type ?? "classic" } });
    if (ids !== undefined) await channel.bindQueue(queue, "amq.topic", `*.kind${index}`);
  }
  for (let sent = 1; sent <= count; sent++) {
    const index = sent % queues;
    if (ids === undefined) channel.sendToQueue(`${PREFIX}-${index}`, BODY, { persistent: true });
    else channel.publish("amq.topic", `id${Math.floor(sent / queues) % ids}.kind${index}`, BODY, { persistent: true });
    if (sent % MAX_UNCONFIRMED === 0 || sent === count) await channel.waitForConfirms();
  }
}

/** The queues take the channels in turn. */
async function consume(channels: readonly Channel[], shape: Shape, count: number): Promise<void> {
  const { twist, consumed: queues = shape.queues } = shape;
  const channelOf = (index: number): Channel => channels[index % channels.length] as Channel;
  const { promise: drained, resolve } = Promise.withResolvers<void>();
  const slowMs = (SLOW_DRAIN_MS * PREFETCH * queues) / MESSAGES;
  let left = count;
  for (const channel of channels) await channel.prefetch(PREFETCH);
  if (twist === "counted") for (const queue of queuesOf(queues)) await channelOf(0).checkQueue(queue);
  for (const [index, queue] of queuesOf(queues).entries()) {
    if (twist === "apart" && index > 0 && index % (queues / GROUPS) === 0) await sleep(1_000);
    const channel = channelOf(index);
    await channel.consume(queue, (message) => {
      if (message === null) return;
      const finish = (): void => {
        channel.ack(message);
        if (--left === 0) resolve();
      };
      if (twist === "slow" && index % 2 === 1) setTimeout(finish, slowMs);
      else finish();
    });
  }
  for (let round = 0; twist === "binds" && left > 0; round++) {
    await channelOf(0).bindQueue(`${PREFIX}-${round % queues}`, "amq.direct", `key${round}`);
    await sleep(BIND_INTERVAL_MS);
  }
  await drained;
}

async function remove(target: Target, queues: number): Promise<void> {
  await using connection = await dial(target);
  const channel = await connection.createChannel();
  for (const queue of queuesOf(queues)) await channel.deleteQueue(queue);
}

const drain =
  (shape: Shape): Drain =>
  async (target, size) => {
    const count = Math.ceil(MESSAGES * size);
    await fill(target, shape, count);
    await using _queues = { [Symbol.asyncDispose]: () => remove(target, shape.queues) };
    if (shape.twist === "restart") await target.restart();
    await using stack = new AsyncDisposableStack();
    const peer = shape.twist === "peer" ? await target.startPeer?.() : undefined;
    if (peer !== undefined) stack.defer(peer.stop);
    const entries = shape.twist === "peer" ? [target, peer ?? target] : [target];
    const channels = await Array.fromAsync(entries, async (entry) => stack.use(await dial(entry)).createChannel());
    const taken = shape.consumed === undefined ? count : shape.consumed * Math.floor(count / shape.queues);
    const start = performance.now();
    await consume(channels, shape, taken);
    return (taken * 1_000) / (performance.now() - start);
  };

const throughAmqp10: Drain = async (target, size) => {
  const count = LINKS * Math.ceil((MESSAGES * size) / LINKS);
  const load = { count, size: BODY.length, connections: LINKS };
  await fill(target, { queues: LINKS }, 0);
  await using _queues = { [Symbol.asyncDispose]: () => remove(target, LINKS) };
  await runProton("send", target.port, `/queues/${PREFIX}`, load);
  return count / (await runProton("receive", target.port, `/queues/${PREFIX}`, load)).seconds;
};

/** RabbitMQ has no Service Bus, so it gets plain AMQP 1.0. */
const throughServiceBus: Drain = async (target, size) => {
  if (target.name !== "gateway") return await throughAmqp10(target, size);
  const count = LINKS * Math.ceil((MESSAGES * size) / LINKS);
  const load = { count, size: BODY.length, connections: LINKS, token: tokenFor(target.port) };
  await runProton("send", target.port, `bus-${PREFIX}`, load);
  return count / (await runProton("receive", target.port, `bus-${PREFIX}`, load)).seconds;
};

const WITH_IDS = { ids: Number.POSITIVE_INFINITY };

/** These rows are in the manual's table too. */
export const MAIN_DRAINS: Readonly<Record<string, Drain>> = {
  "drain 200 interleaved backlogs": drain({ queues: 200 }),
  "drain four backlogs, with an id in each key": drain({ queues: 4, ...WITH_IDS }),
};

export const RECOVERY: Readonly<Record<string, Drain>> = {
  ...MAIN_DRAINS,
  "one backlog": drain({ queues: 1 }),
  "4 backlogs": drain({ queues: 4 }),
  "20 backlogs": drain({ queues: 20 }),
  "2,000 backlogs": drain({ queues: 2_000 }),
  "8 of 1,000 backlogs": drain({ queues: 1_000, consumed: 8 }),
  "20 backlogs with ids": drain({ queues: 20, ...WITH_IDS }),
  "200 backlogs with ids": drain({ queues: 200, ...WITH_IDS }),
  "2,000 backlogs with ids": drain({ queues: 2_000, ...WITH_IDS }),
  "4 backlogs with 1,000 ids that repeat": drain({ queues: 4, ids: 1_000 }),
  "20 backlogs, started a second apart": drain({ queues: 20, twist: "apart" }),
  "20 backlogs with ids, started a second apart": drain({ queues: 20, ...WITH_IDS, twist: "apart" }),
  "20 backlogs, half of them slow": drain({ queues: 20, twist: "slow" }),
  "20 backlogs with ids, half of them slow": drain({ queues: 20, ...WITH_IDS, twist: "slow" }),
  "20 backlogs with ids, counted first": drain({ queues: 20, ...WITH_IDS, twist: "counted" }),
  "20 backlogs, with binds meanwhile": drain({ queues: 20, twist: "binds" }),
  "20 backlogs, after a restart": drain({ queues: 20, twist: "restart" }),
  "20 backlogs with ids, after a restart": drain({ queues: 20, ...WITH_IDS, twist: "restart" }),
  "20 backlogs, on two gateways": drain({ queues: 20, twist: "peer" }),
  "20 backlogs with ids, on two gateways": drain({ queues: 20, ...WITH_IDS, twist: "peer" }),
  "200 quorum queues": drain({ queues: 200, type: "quorum" }),
  "4 quorum queues with ids": drain({ queues: 4, ...WITH_IDS, type: "quorum" }),
  "20 backlogs through AMQP 1.0": throughAmqp10,
  "20 backlogs through Service Bus": throughServiceBus,
};
