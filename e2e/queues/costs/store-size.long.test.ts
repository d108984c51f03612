// An operation costs the same beside ten times the queues, bindings and backlog. Costs are NATS messages and the bytes
// that NATS reads.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "@nats-io/transport-node";
import type { ConfirmChannel } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { consume, declareBound, EXCHANGE, openChannel, publish } from "../../harness/amqplib/traffic.ts";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { opsPort, scrape } from "../../harness/gateways/ops.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { Peer } from "../../harness/peer.ts";
import { connectionString, connect as connectSdk, entityFile } from "../../harness/servicebus/namespace.ts";

afterAll(releaseAll);

/** The second cheapest round counts, since background work falls into some. */
const ROUNDS = 9;
const QUEUE_MESSAGES = 20;
const ROUND_MESSAGES = 100;
/** NATS messages that the small store may save, and whose number does not depend on a store's size. */
const UNCACHED: Readonly<Record<string, number>> = {
  // A request and an answer for each message. The whole small store is among the reader's recent messages.
  "purge: messages": 2 * QUEUE_MESSAGES,
  // The scan of sizes lists the round's publishes, unless the trim was faster.
  "HTTP queue: messages": ROUND_MESSAGES,
};
/** An AMQP 1.0 message with one byte of data. */
const MESSAGE = Buffer.from([0, 0x53, 0x75, 0xa0, 1, 0]);
const range = (length: number) => Array.from({ length }, (_, index) => index);

function operations(gateway: Gateway, channel: ConfirmChannel): Record<string, (round: number) => Promise<unknown>> {
  const http = new Http(managementUrl(gateway));
  const ask = async (method: string, path: string, body: object) =>
    expect((await http.ask(method, path, body)).status).toBeLessThan(300);
  const sdk = connectSdk(connectionString(gateway.port));
  const [sender, receiver] = [sdk.createSender("entity0"), sdk.createReceiver("entity0")];
  return {
    "publish and consume": () =>
      publish(channel, ROUND_MESSAGES, () => "work").then(() => consume(gateway.url, "work", ROUND_MESSAGES, "ack")),
    "get from a backlog": async (round) => expect(await channel.get(`q${round}`, { noAck: true })).not.toBe(false),
    "count a backlog": () => publish(channel, 1, () => "q6.new").then(() => channel.checkQueue("q6")),
    purge: (round) => channel.purgeQueue(`q${10 + round}`),
    "delete a backlog": (round) => channel.deleteQueue(`q${20 + round}`),
    "bind and unbind": (round) =>
      channel
        .bindQueue("chat", "amq.direct", `new${round}`)
        .then(() => channel.unbindQueue("chat", "amq.direct", `user${round}`)),
    "count a queue with many bindings": () => channel.checkQueue("chat"),
    "temporary subscription": async () => {
      const { queue } = await channel.assertQueue("", { exclusive: true });
      await channel.bindQueue(queue, EXCHANGE, "*.paid");
      await channel.consume(queue, () => undefined);
      await channel.deleteQueue(queue);
    },
    "AMQP 1.0 send and receive": async () => {
      const peer = new Peer(gateway.port);
      await peer.outcome(peer.transfer(await peer.sender("/queues/work"), MESSAGE));
      peer.flow(await peer.receiver({ type: "source", address: "/queues/work" }, true), 1);
      await until(() => peer.types.includes("transfer"));
      await once(peer.socket.end(), "close");
    },
    "Service Bus send and complete": async () => {
      await sender.sendMessages({ body: "new" });
      for (const message of await receiver.receiveMessages(1)) await receiver.completeMessage(message);
    },
    "Service Bus peek": () => receiver.peekMessages(5),
    "Service Bus schedule and cancel": async () =>
      sender.cancelScheduledMessages(await sender.scheduleMessages({ body: "later" }, new Date(Date.now() + 60_000))),
    "HTTP queue": (round) => http.get(`queues/%2F/q${30 + round}`),
    "HTTP page of queues": () => http.get("queues?page=1&page_size=10"),
    "HTTP overview": () => http.get("overview"),
    "HTTP get": (round) =>
      ask("POST", `queues/%2F/q${40 + round}/get`, { count: 1, ackmode: "ack_requeue_true", encoding: "auto" }),
    "HTTP policy": (round) =>
      ask("PUT", `policies/%2F/p${round}`, { pattern: `^q${50 + round}$`, definition: { expires: 1e9 } }),
    metrics: () => scrape(opsPort(gateway)),
  };
}

async function measure(scale: number) {
  const server = await startNats();
  const entities = range(3 * scale).map((index) => ({ Name: `entity${index}` }));
  const env = { NATS_URL: server.url, AMQP_PROFILE: "rabbitmq", AMQP_SERVICEBUS_CONFIG: entityFile(entities) };
  const gateway = await startGateway({ env, args: ["--management-port", "0", "--ops-port", "0"] });
  const channel = await openChannel(gateway.url);
  const queues = 100 * scale;
  for (const index of range(queues)) await declareBound(channel, `q${index}`, `q${index}.*`);
  await declareBound(channel, "work", "work");
  await channel.assertQueue("chat");
  for (const index of range(200 * scale)) await channel.bindQueue("chat", "amq.direct", `user${index}`);
  await publish(channel, QUEUE_MESSAGES * queues, (index) => `q${index % queues}.old`);
  const sdk = connectSdk(connectionString(gateway.port));
  for (const { Name } of entities) await sdk.createSender(Name).sendMessages(range(50).map((body) => ({ body })));

  const nats = await connect({ servers: server.url });
  const all = nats.subscribe(">", { callback: () => undefined });
  const read = async () => {
    await nats.flush();
    return {
      messages: all.getReceived(),
      bytes: Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${server.pid}/io`, "utf8"))?.[1]),
    };
  };
  const costs = new Map<string, number[]>();
  const steps = Object.entries(operations(gateway, channel));
  for (const round of range(ROUNDS))
    for (const [name, operation] of steps) {
      const before = await read();
      await operation(round);
      const after = await read();
      for (const unit of ["messages", "bytes"] as const)
        costs.set(`${name}: ${unit}`, [...(costs.get(`${name}: ${unit}`) ?? []), after[unit] - before[unit]]);
    }
  await nats.close();
  return new Map([...costs].map(([name, rounds]) => [name, rounds.toSorted((a, b) => a - b)[1] ?? Number.NaN]));
}

it.runIf(process.platform === "linux")("common operations cost the same in a store of ten times the size", async () => {
  const [small, large] = [await measure(1), await measure(10)];
  // The large queue is widened; the small one must not pay for each binding either.
  expect(small.get("count a queue with many bindings: messages")).toBeLessThan(100);
  for (const [name, cost] of small)
    expect
      .soft(large.get(name), name)
      .toBeLessThan(2 * (cost + (UNCACHED[name] ?? 0)) + (name.endsWith("bytes") ? 20_000 : 30));
});
