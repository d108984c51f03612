// The rows for calls and shovels, between AMQP clients and to or from NATS applications.
import { ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection, nkeyAuthenticator } from "@nats-io/transport-node";
import { Arrivals, addShovel, BATCH, BODY, consume, flow, publish } from "./traffic.ts";
import { type Rows, type Trial, uniqueName } from "./trial.ts";

const REPLY_TO = "amq.rabbitmq.reply-to";
const EVENTS = { "nats-mode": "events" };
const fromQueue = (queue: string): object => ({ "src-uri": "amqp://", "src-queue": queue });
const toQueue = (queue: string): object => ({ "dest-uri": "amqp://", "dest-queue": queue });
const fromNats = (subject: string): object => ({ "src-protocol": "nats", "src-subject": subject });
const toNats = (subject: string): object => ({ "dest-protocol": "nats", "dest-subject": subject });

/** Starts a worker that returns each request, and resolves to its queue. */
async function startWorker(trial: Trial): Promise<string> {
  const [queue, channel] = [await trial.queue(), await (await trial.connect()).createChannel()];
  await channel.consume(queue, (request) => {
    if (request === null) return;
    const { replyTo, correlationId } = request.properties;
    channel.sendToQueue(replyTo, request.content, { correlationId });
    channel.ack(request);
  });
  return queue;
}

async function timeCalls(trial: Trial, queue: string): Promise<void> {
  const [replies, channel] = [new Arrivals(trial), await (await trial.connect()).createChannel()];
  await channel.consume(REPLY_TO, replies.add, { noAck: true });
  await trial.sustain(1, () => {
    channel.sendToQueue(queue, BODY, { replyTo: REPLY_TO, correlationId: "1" });
    return replies.next(1);
  });
}

/** Resolves to a NATS client, and to a queue whose name is also a free subject. */
async function openNats(trial: Trial): Promise<[NatsConnection, string]> {
  ok(trial.broker.gateway);
  const { natsUrl, natsSeedFile } = trial.broker.gateway;
  const authenticator = nkeyAuthenticator(Buffer.from(readFileSync(natsSeedFile, "utf8").trim()));
  const nats = await connect({ servers: natsUrl, authenticator, noAsyncTraces: true });
  trial.defer(() => nats.close());
  return [nats, await trial.queue()];
}

export const SHOVELS: Rows = {
  "call: AMQP to AMQP, by direct reply-to": async (trial) => timeCalls(trial, await startWorker(trial)),
  "shovel: queue to queue": async (trial) => {
    const [key, target] = [await trial.queue(), await trial.queue()];
    await addShovel(trial, { ...fromQueue(key), ...toQueue(target) });
    await flow(trial, [target], () => ({ key }));
  },
};

export const NATS_SHOVELS: Rows = {
  "call: NATS to AMQP": async (trial) => {
    const [nats, subject] = await openNats(trial);
    await addShovel(trial, { ...fromNats(subject), ...toQueue(await startWorker(trial)) });
    await trial.sustain(1, async () => ok(BODY.equals((await nats.request(subject, BODY, { timeout: 30_000 })).data)));
  },
  "call: AMQP to NATS": async (trial) => {
    const [nats, name] = await openNats(trial);
    nats.subscribe(name, { callback: (_, request) => void request.respond(request.data) });
    await addShovel(trial, { ...fromQueue(name), ...toNats(name) });
    await timeCalls(trial, name);
  },
  "shovel: events from NATS": async (trial) => {
    const [nats, name] = await openNats(trial);
    // This shovel drops the events that it cannot hold, so a batch does not grow beyond its buffer.
    const [count, arrivals] = [Math.min(trial.scaled(BATCH), 40_000), await consume(trial, [name])];
    await addShovel(trial, { ...EVENTS, ...fromNats(name), ...toQueue(name) });
    await trial.sustain(count, () => {
      for (let sent = 0; sent < count; sent++) nats.publish(name, BODY);
      return arrivals.next(count);
    });
  },
  "shovel: events to NATS": async (trial) => {
    const [[nats, key], count, arrivals] = [await openNats(trial), trial.scaled(BATCH), new Arrivals(trial)];
    nats.subscribe(key, { callback: arrivals.add });
    await addShovel(trial, { ...EVENTS, ...fromQueue(key), ...toNats(key) });
    await trial.sustain(count, () => Promise.all([arrivals.next(count), publish(trial, count, () => ({ key }))]));
  },
  "shovel: events from a JetStream stream": async (trial) => {
    const [[nats, queue], name, count] = [await openNats(trial), uniqueName(), trial.scaled(BATCH)];
    const [{ streams }, client] = [await jetstreamManager(nats), jetstream(nats, { timeout: 60_000 })];
    await streams.add({ name, subjects: [name] });
    trial.defer(() => streams.delete(name));
    const arrivals = await consume(trial, [queue]);
    await addShovel(trial, {
      ...EVENTS,
      ...fromNats(name),
      "src-stream": name,
      "src-consumer": name,
      ...toQueue(queue),
    });
    await trial.sustain(count, async () => {
      for (let left = count; left > 0; left -= 500)
        await Promise.all(Array.from({ length: Math.min(left, 500) }, () => client.publish(name, BODY)));
      await arrivals.next(count);
    });
  },
};
