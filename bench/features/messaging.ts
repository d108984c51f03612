// The rows for AMQP 0-9-1's queues, exchanges and dead letters.
import { equal } from "node:assert/strict";
import { AMQPClient } from "@cloudamqp/amqp-client";
import { AMQPWebSocketClient } from "@cloudamqp/amqp-client/amqp-websocket-client";
import {
  Arrivals,
  BATCH,
  BODY,
  type Consumers,
  consume,
  expectLength,
  filledQueue,
  flow,
  type Message,
  offer,
  publish,
} from "./traffic.ts";
import { type Row, type Rows, type Trial, times } from "./trial.ts";

export const QUORUM: object = { "x-queue-type": "quorum" };
const STREAM = { "x-queue-type": "stream" };
const LIMIT = { "x-max-length": 1_000_000 };
const REJECTING = { ...LIMIT, "x-overflow": "reject-publish" };
const HEADERS = Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`name-${index}`, `value ${index}`]));
const REQUEUE_ONCE: Parameters<typeof flow>[3] = {
  copies: 2,
  settle: (channel, message) => (message.fields.redelivered ? channel.ack(message) : channel.nack(message)),
};

const through =
  (args: object, message: Message = {}, options?: Consumers): Row =>
  async (trial) => {
    const key = await trial.queue(args);
    await flow(trial, [key], () => ({ key, ...message }), options);
    await expectLength(trial, key, 0);
  };

const withPriorities =
  (args: object): Row =>
  async (trial) => {
    const key = await trial.queue(args);
    await flow(trial, [key], (index) => ({ key, priority: index % 10 }));
  };

const intoQueue =
  (args: object): Row =>
  async (trial) => {
    const [key, count] = [await trial.queue(args), trial.scaled(BATCH)];
    await trial.sustain(count, () => publish(trial, count, () => ({ key })));
  };

const intoFullQueue =
  (overflow: string): Row =>
  async (trial) => {
    const [key, count] = [
      await filledQueue(trial, 100, { "x-max-length": 100, "x-overflow": overflow }),
      trial.scaled(BATCH),
    ];
    await trial.sustain(count, async () =>
      equal((await offer(trial, count, () => ({ key }))) > 0, overflow !== "drop-head"),
    );
  };

const unroutable =
  (mandatory: boolean): Row =>
  async (trial) => {
    const [exchange, count, returns] = [await trial.exchange("topic"), trial.scaled(BATCH), new Arrivals(trial)];
    trial.channel.on("return", returns.add);
    const send = (): Promise<void> => publish(trial, count, (index) => ({ exchange, key: `key.${index}`, mandatory }));
    await trial.sustain(count, () => Promise.all([returns.next(mandatory ? count : 0), send()]));
  };

/** Every queue gets every message. Each message has a routing key of its own. */
const toAll =
  (queueArgs: readonly object[], message: Message = {}, type = "fanout", pattern = ""): Row =>
  async (trial) => {
    const [exchange, queues] = [
      await trial.exchange(type),
      await times(queueArgs.length, (index) => trial.queue(queueArgs[index])),
    ];
    for (const queue of queues) await trial.channel.bindQueue(queue, exchange, pattern, message.headers);
    await flow(trial, queues, (index) => ({ exchange, key: `order.${index}.paid`, ...message }), {
      copies: queues.length,
    });
  };

/** Each message matches one of many bindings of ten queues. */
const toOne =
  (type: string, usualBindings: number, binding: (id: number) => [key: string, args?: object]): Row =>
  async (trial) => {
    const [exchange, queues, count] = [
      await trial.exchange(type),
      await times(10, () => trial.queue()),
      trial.scaled(usualBindings),
    ];
    await times(count, (id) => trial.channel.bindQueue(queues[id % 10] ?? "", exchange, ...binding(id)));
    await flow(trial, queues, (index) => ({
      exchange,
      key: `${index % count}.paid`,
      headers: { id: `${index % count}` },
    }));
  };

const deadLetters =
  (args: object, message: Message = {}, isRejected = false): Row =>
  async (trial) => {
    const target = await trial.queue();
    const key = await trial.queue({ "x-dead-letter-exchange": "", "x-dead-letter-routing-key": target, ...args });
    if (isRejected) {
      const worker = await (await trial.connect()).createChannel();
      await worker.prefetch(100);
      await worker.consume(key, (delivery) => delivery && worker.reject(delivery, /* requeue */ false));
    }
    await flow(trial, [target], () => ({ key, ...message }));
  };

/** Uses another client, because amqplib has no transactions. */
const transactions =
  (size: number): Row =>
  async (trial) => {
    const [queue, client] = [await trial.queue(), new AMQPClient(`amqp://guest:guest@127.0.0.1:${trial.broker.port}`)];
    await client.connect();
    trial.defer(() => client.close());
    client.socket?.setNoDelay(true);
    const channel = await client.channel();
    await channel.txSelect();
    const commits = await trial.sustain(1, async () => {
      await times(size, () => channel.basicPublish("", queue, BODY, { deliveryMode: 2 }));
      await channel.txCommit();
    });
    await expectLength(trial, queue, commits * size);
  };

export const MESSAGING: Rows = {
  "flow: 1 KiB": through({}),
  "flow: 16 KiB": through({}, { body: Buffer.alloc(16 * 1_024, "x") }),
  "flow: transient": through({}, { persistent: false }),
  "flow: quorum queue": through(QUORUM),
  "flow: TLS": through({}, {}, { isTls: true }),
  "flow: 30 headers": through({}, { headers: HEADERS }),
  "flow: mandatory": through({}, { mandatory: true }),
  "flow: a message's time to live": through({}, { expiration: 600_000 }),
  "flow: a queue's time to live": through({ "x-message-ttl": 600_000 }),
  "flow: limit with drop-head": through(LIMIT),
  "flow: limit with reject-publish": through(REJECTING),
  "flow: quorum queue with a limit in bytes": through({ ...QUORUM, ...REJECTING, "x-max-length-bytes": 1e9 }),
  "flow: single active consumer": through({ "x-single-active-consumer": true }),
  "flow: ten priorities": withPriorities({ "x-max-priority": 10 }),
  "flow: quorum queue with priorities": withPriorities(QUORUM),
  "flow: requeue each message": through({}, {}, REQUEUE_ONCE),
  "flow: quorum queue, requeue each message": through(QUORUM, {}, REQUEUE_ONCE),
  "flow: 200 consumers with prefetch 1": async (trial) => {
    const key = await trial.queue();
    await flow(trial, Array(trial.scaled(200)).fill(key), () => ({ key }), { prefetch: 1 });
  },
  "flow: CC key": async (trial) => {
    const [key, CC] = [await trial.queue(), await trial.queue()];
    await flow(trial, [key, CC], () => ({ key, CC }), { copies: 2 });
  },
  "publish: persistent with confirms": intoQueue({}),
  "publish: stream queue": intoQueue(STREAM),
  "publish: full queue with drop-head": intoFullQueue("drop-head"),
  "publish: full queue with reject-publish": intoFullQueue("reject-publish"),
  "publish: unroutable": unroutable(/* mandatory */ false),
  "publish: unroutable and mandatory": unroutable(/* mandatory */ true),
  "route: fanout to 3 queues": toAll([{}, {}, {}]),
  "route: fanout, one queue with priorities": toAll([{}, {}, { "x-max-priority": 5 }], { priority: 3 }),
  "route: fanout, one queue with reject-publish": toAll([{}, {}, REJECTING]),
  "route: fanout, one stream queue": toAll([{}, {}, STREAM]),
  "route: fanout to 3 quorum queues, with a priority": toAll([QUORUM, QUORUM, QUORUM], { priority: 7 }),
  "route: headers to 3 queues": toAll([{}, {}, {}], { headers: { kind: "order" } }, "headers"),
  "route: topic with an inner # to 3 queues": toAll([{}, {}, {}], {}, "topic", "order.#.paid"),
  "route: topic with 100 bindings": toOne("topic", 100, (id) => [`${id}.*`]),
  "route: headers with 100 bindings": toOne("headers", 100, (id) => ["", { id: `${id}` }]),
  "route: consistent hash": toOne("x-consistent-hash", 100, () => ["1"]),
  "route: chain of 3 exchanges, with a queue on each": async (trial) => {
    const [exchanges, queues] = [await times(3, () => trial.exchange("topic")), await times(3, () => trial.queue())];
    for (const [index, exchange] of exchanges.entries()) {
      await trial.channel.bindQueue(queues[index] ?? "", exchange, "*.paid");
      if (index > 0) await trial.channel.bindExchange(exchange, exchanges[index - 1] ?? "", "order.#");
    }
    await flow(trial, queues, () => ({ exchange: exchanges[0] ?? "", key: "order.paid" }), { copies: 3 });
  },
  "route: alternate exchange": async (trial) => {
    const [alternate, queue] = [await trial.exchange("fanout"), await trial.queue()];
    const exchange = await trial.exchange("topic", { "alternate-exchange": alternate });
    await trial.channel.bindQueue(queue, alternate, "");
    await flow(trial, [queue], (index) => ({ exchange, key: `key.${index}` }));
  },
  "dead letters: rejected": deadLetters({}, {}, /* isRejected */ true),
  "dead letters: expired": deadLetters({ "x-message-ttl": 1 }),
  "dead letters: a message's time to live": deadLetters({}, { expiration: 1 }),
  "dead letters: overflow": deadLetters({ "x-max-length-bytes": 1 }),
  "transactions: 1 message": transactions(1),
  "transactions: 100 messages": transactions(100),
  "replay of a stream queue": async (trial) => {
    const count = trial.scaled(20_000);
    const [queue, args] = [await filledQueue(trial, count, STREAM), { "x-stream-offset": "first" }];
    await trial.once(count, async () => (await consume(trial, [queue], { prefetch: 500, args })).next(count));
  },
};

async function delayedExchange(trial: Trial): Promise<{ exchange: string; queue: string }> {
  const [exchange, queue] = [
    await trial.exchange("x-delayed-message", { "x-delayed-type": "fanout" }),
    await trial.queue(),
  ];
  await trial.channel.bindQueue(queue, exchange, "");
  return { exchange, queue };
}

/** RabbitMQ ships without these features. */
export const GATEWAY_MESSAGING: Rows = {
  "flow: WebSocket": async (trial) => {
    const [queue, count, arrivals] = [await trial.queue(), trial.scaled(500), new Arrivals(trial)];
    const client = await new AMQPWebSocketClient(
      `ws://127.0.0.1:${trial.broker.port}`,
      "/",
      "guest",
      "guest",
    ).connect();
    trial.defer(() => client.close());
    const channel = await client.channel();
    await channel.confirmSelect();
    await channel.basicQos(100);
    await channel.basicConsume(queue, { noAck: false }, (message) => message.ack().then(arrivals.add));
    const send = (): Promise<number> => channel.basicPublish("", queue, BODY, { deliveryMode: 2 });
    await trial.sustain(count, () => Promise.all([arrivals.next(count), ...Array.from({ length: count }, send)]));
  },
  "delayed messages: flow with a delay of 10 ms": async (trial) => {
    const { exchange, queue } = await delayedExchange(trial);
    await flow(trial, [queue], () => ({ exchange, headers: { "x-delay": 10 } }));
  },
  "delayed messages: a plain flow beside 10,000 waiting ones": async (trial) => {
    const { exchange, queue } = await delayedExchange(trial);
    await publish(trial, trial.scaled(10_000), (index) => ({ exchange, headers: { "x-delay": 86_400_000 + index } }));
    await flow(trial, [queue], () => ({ key: queue }));
  },
};
