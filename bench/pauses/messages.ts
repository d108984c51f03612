// The scenarios whose size is a number of messages in one queue.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { type AMQPChannel, AMQPClient } from "@cloudamqp/amqp-client";
import rhea, { type Delivery, type EventContext, type Receiver } from "rhea";
import { type Stage, waitUntil } from "./stage.ts";

const QUEUE = "work";
const BODY: Buffer = Buffer.alloc(64, "x");
const TTL_MS = 5_000;
const CONFIRM_BATCH = 5_000;
/** Long enough for a round of the trim. */
const REPORTS_MS = 3_000;

async function openChannel(stage: Stage): Promise<AMQPChannel> {
  const client = new AMQPClient(stage.url);
  client.onerror = () => undefined;
  return await (await client.connect()).channel();
}

/** With `received`, the publisher stays at most two batches ahead of the consumer. */
async function fill(stage: Stage, count: number, received: () => number = () => count): Promise<void> {
  const channel = await (await stage.connect()).createConfirmChannel();
  await channel.assertQueue(QUEUE);
  for (let sent = 1; sent <= count; sent++) {
    channel.sendToQueue(QUEUE, BODY, { persistent: true, messageId: `${sent}` });
    if (sent % CONFIRM_BATCH !== 0 && sent < count) continue;
    await channel.waitForConfirms();
    await waitUntil(() => received() >= sent - CONFIRM_BATCH);
  }
}

/** Consumes without a prefetch, checks the order, and returns the channel that holds the deliveries. */
async function receive(stage: Stage, count: number, publish?: typeof fill): Promise<AMQPChannel> {
  const channel = await openChannel(stage);
  await channel.queueDeclare(QUEUE);
  let received = 0;
  let misplaced = 0;
  const consumer = await channel.basicConsume(QUEUE, { noAck: false }, ({ properties }) => {
    if (properties.messageId !== `${++received}`) misplaced++;
  });
  await publish?.(stage, count, () => received);
  await waitUntil(() => received >= count);
  if (misplaced > 0) throw new Error(`${misplaced} messages arrived out of order`);
  await consumer.cancel();
  return channel;
}

function hold(stage: Stage, count: number): Promise<AMQPChannel> {
  return receive(stage, count, fill);
}

async function untilReady(channel: AMQPChannel, count: number, queue: string = QUEUE): Promise<void> {
  await waitUntil(async () => (await channel.queueDeclare(queue, { passive: true })).messageCount === count);
}

function setPolicy(stage: Stage, definition: object): Promise<void> {
  return stage.http("PUT", "/api/policies/%2F/work", { pattern: `^${QUEUE}$`, definition });
}

export async function close(stage: Stage, count: number): Promise<void> {
  const worker = await stage.row("publish, and deliver without a prefetch", () => hold(stage, count));
  const next = await openChannel(stage);
  await stage.row("close a connection, until the queue delivers again", async () => {
    await worker.connection.close();
    await waitUntil(async () => (await next.basicGet(QUEUE)) !== null);
  });
  await stage.row("purge requeued messages", () => next.queuePurge(QUEUE));
}

export async function requeue(stage: Stage, count: number): Promise<void> {
  const first = await hold(stage, count);
  await stage.row("multiple nack", async () => {
    await first.basicNack(count, /* requeue */ true, /* multiple */ true);
    await untilReady(first, count);
  });
  const second = await stage.row("deliver requeued messages", () => receive(stage, count));
  await stage.row("recover", async () => {
    await second.basicRecover(/* requeue */ true);
    await untilReady(second, count);
  });
  await stage.row("a policy's length limit drops requeued messages", async () => {
    await setPolicy(stage, { "max-length": 1 });
    await untilReady(second, 1);
  });
}

export async function expiry(stage: Stage, count: number): Promise<void> {
  await setPolicy(stage, { "message-ttl": TTL_MS });
  const worker = await hold(stage, count);
  await sleep(TTL_MS);
  await stage.row("requeued messages expire", async () => {
    await worker.basicRecover(/* requeue */ true);
    await untilReady(worker, 0);
  });
}

export async function commit(stage: Stage, count: number): Promise<void> {
  const worker = await hold(stage, count);
  await stage.row("checkpoints, with every tenth message acknowledged", async () => {
    for (let tag = 5; tag < count; tag += 10) await worker.basicAck(tag);
    await untilReady(worker, 0);
  });
  await stage.row("the trim's reports and a listing of held messages", async () => {
    await stage.http("GET", `/api/queues/%2F/${QUEUE}`);
    await stage.http("GET", "/api/status");
    await sleep(REPORTS_MS);
  });
  await worker.txSelect();
  await stage.row("commit acknowledgements", async () => {
    await worker.basicAck(count, /* multiple */ true);
    await worker.txCommit();
    await untilReady(worker, 0);
  });
  await stage.row("commit a tenth as many publishes", async () => {
    for (let sent = 0; sent < count / 10; sent++) await worker.basicPublish("", QUEUE, BODY);
    await worker.txCommit();
  });
}

export async function reject(stage: Stage, count: number): Promise<void> {
  await setPolicy(stage, { "dead-letter-exchange": "", "dead-letter-routing-key": "dead" });
  const worker = await hold(stage, count);
  await worker.queueDeclare("dead");
  await stage.row("multiple nack into a dead-letter queue", async () => {
    await worker.basicNack(count, /* requeue */ false, /* multiple */ true);
    await untilReady(worker, count, "dead");
  });
}

/** A consumer keeps the queue on that gateway. Its one message fills its prefetch. */
async function pinQueue(stage: Stage, url: string): Promise<void> {
  const channel = await (await stage.connect(url)).createChannel();
  await channel.assertQueue(QUEUE);
  await channel.prefetch(1);
  channel.sendToQueue(QUEUE, BODY);
  await new Promise((resolve) => void channel.consume(QUEUE, resolve));
}

/** The measured gateway owns the queue, and the worker is connected to another one. */
export async function remote(stage: Stage, count: number): Promise<void> {
  await pinQueue(stage, stage.url);
  stage.url = (await stage.addGateway()).url;
  const first = await hold(stage, count);
  await stage.row("multiple nack through another gateway", async () => {
    await first.basicNack(count, /* requeue */ true, /* multiple */ true);
    await untilReady(first, count);
  });
  const second = await receive(stage, count);
  await stage.row("multiple ack through another gateway", async () => {
    await second.basicAck(count, /* multiple */ true);
    await untilReady(second, 0);
  });
}

export async function evict(stage: Stage, count: number): Promise<void> {
  await pinQueue(stage, stage.url);
  const observer = await openChannel(stage);
  const other = await stage.addGateway();
  stage.url = other.url;
  await hold(stage, count);
  await stage.row("requeue the deliveries of a killed gateway", async () => {
    await other.crash();
    await untilReady(observer, count);
  });
}

export async function takeover(stage: Stage, count: number): Promise<void> {
  const owner = await stage.addGateway();
  await pinQueue(stage, owner.url);
  const worker = await hold(stage, count);
  await stage.row("take over from a killed gateway", async () => {
    await owner.crash();
    await untilReady(worker, 1);
  });
  await stage.row("multiple ack", async () => {
    await worker.basicAck(count, /* multiple */ true);
    await untilReady(worker, 1);
  });
}

/** Receives so many deliveries, and settles none. */
async function receiveOnLink(receiver: Receiver, count: number): Promise<readonly Delivery[]> {
  const deliveries: Delivery[] = [];
  receiver.on("message", ({ delivery }: EventContext) => deliveries.push(delivery as Delivery));
  receiver.add_credit(count);
  await waitUntil(() => deliveries.length >= count);
  return deliveries;
}

export async function amqp10(stage: Stage, count: number): Promise<void> {
  await fill(stage, count);
  const channel = await openChannel(stage);
  const login = { host: "127.0.0.1", port: stage.port, username: "guest", password: "guest", reconnect: false };
  const connection = rhea.connect({ ...login, session_buffer_size: count + 1 }).on("disconnected", () => undefined);
  const receiver = connection.open_receiver({ source: `/queues/${QUEUE}`, credit_window: 0, autoaccept: false });
  const deliveries = await receiveOnLink(receiver, count);
  await stage.row("AMQP 1.0: release half in one disposition", async () => {
    for (const delivery of deliveries.slice(0, count / 2)) delivery.release();
    await untilReady(channel, count / 2);
  });
  await stage.row("AMQP 1.0: detach with the other half", async () => {
    receiver.close();
    await once(receiver, "receiver_close");
    await untilReady(channel, count);
  });
}
