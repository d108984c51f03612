// A random program of declarations, bindings, publishes and reads. Its seed alone decides it, so two brokers run the same one.
// Left out, as documented differences: hash exchanges, priorities beside length limits, and reject-publish on quorum queues.
// A stream queue is read by offset, since RabbitMQ counts it late and takes `last` and times by chunk.
// Priorities of quorum queues changed after RabbitMQ 4.2.
import type { ConfirmChannel, ConsumeMessage, Options } from "amqplib";
import { until } from "../../harness/patience.ts";
import { type Random, randomOf } from "../../random/torture/random.ts";

export interface Step {
  readonly name: string;
  run(channel: ConfirmChannel): Promise<unknown>;
}

export interface Program {
  readonly steps: readonly Step[];
  /** Receives all dead letters, which arrive in the background. */
  readonly deadLetters: string;
}

const KINDS = ["direct", "fanout", "topic", "topic", "headers"];
const CLASSIC_ARGUMENTS = [
  {},
  { "x-ha-policy": "all" },
  { "x-max-length": 2 },
  { "x-max-length-bytes": 30 },
  { "x-max-length": 3, "x-overflow": "reject-publish" },
  { "x-max-length": 2, "x-overflow": "reject-publish-dlx" },
  { "x-max-priority": 3 },
  { "x-max-priority": 10 },
];
const QUORUM_ARGUMENTS = [{}, { "x-max-length": 3 }, { "x-delivery-limit": 1 }].map((more) => ({
  "x-queue-type": "quorum",
  ...more,
}));

const STREAM_ARGUMENTS = [
  {},
  { "x-max-age": "1h" },
  { "x-max-length-bytes": 1_000_000, "x-stream-max-segment-size-bytes": 100_000 },
  // Refused.
  { "x-max-age": "1w" },
  { "x-message-ttl": 1_000 },
].map((more) => ({ "x-queue-type": "stream", ...more }));

/** A call of amqplib whose result is only success or an error. */
function call<M extends keyof ConfirmChannel>(
  method: M,
  ...args: ConfirmChannel[M] extends (...args: infer A) => unknown ? A : never
): Step {
  const run = async (channel: ConfirmChannel) =>
    void (await Reflect.apply(channel[method] as () => unknown, channel, args));
  return { name: `${String(method)} ${JSON.stringify(args)}`, run };
}

function publishing(exchange: string, key: string, body: string, options: Options.Publish): Step {
  return {
    name: `publish ${JSON.stringify([exchange, key, body, options])}`,
    run: async (channel) => {
      let isReturned = false;
      channel.removeAllListeners("return").on("return", () => {
        isReturned = true;
      });
      const error = await new Promise((resolve) => channel.publish(exchange, key, Buffer.from(body), options, resolve));
      // A channel error arrives here at the latest.
      await channel.checkExchange("amq.direct");
      return { isConfirmed: error === null, isReturned };
    },
  };
}

function getting(queue: string, outcome: string): Step {
  return {
    name: `get ${queue} and ${outcome}`,
    run: async (channel) => {
      const message = await channel.get(queue);
      if (message === false) return "empty";
      if (outcome === "ack") channel.ack(message);
      else channel.reject(message, outcome === "requeue");
      // The next step may use another connection.
      await channel.checkQueue(queue);
      const { exchange, routingKey, redelivered } = message.fields;
      return { body: `${message.content}`, exchange, routingKey, redelivered };
    },
  };
}

function draining(queue: string): Step {
  const get = getting(queue, "ack");
  return {
    name: `drain ${queue}`,
    run: async (channel) => {
      const messages = [await get.run(channel)];
      while (messages.at(-1) !== "empty") messages.push(await get.run(channel));
      return messages;
    },
  };
}

/** Reads a stream queue up to the `marker`, which this step publishes. */
function reading(queue: string, offset: unknown, marker: string): Step {
  return {
    name: `read ${queue} from ${offset}`,
    run: async (channel) => {
      const entries: object[] = [];
      let isAtMarker = false;
      const received = (message: ConsumeMessage | null) => {
        if (message === null) return;
        const { exchange, routingKey, redelivered } = message.fields;
        const { headers, priority } = message.properties;
        entries.push({ body: `${message.content}`, exchange, routingKey, redelivered, headers, priority });
        channel.nack(message, false, true);
        isAtMarker ||= `${message.content}` === marker;
      };
      await channel.prefetch(3);
      const args = offset === undefined ? {} : { "x-stream-offset": offset };
      const { consumerTag } = await channel.consume(queue, received, { arguments: args });
      channel.sendToQueue(queue, Buffer.from(marker));
      await channel.waitForConfirms();
      await until(() => isAtMarker);
      await channel.cancel(consumerTag);
      return entries;
    },
  };
}

function keyOf(random: Random, words: readonly string[]): string {
  return Array.from({ length: random.integer(0, 3) }, () => random.pick(words)).join(".");
}

function headersOf(random: Random): Record<string, unknown> {
  return Object.fromEntries(
    ["a", "b", "x-c"].filter(() => random.chance(0.4)).map((name) => [name, random.pick([1, 2, "1"])]),
  );
}

export function programOf(seed: number, length: number): Program {
  const random = randomOf(seed, "differential");
  const names = (kind: string) => Array.from({ length: 5 }, (_, n) => `${seed}.${kind}${n}`);
  const [exchanges, queues, deadLetters] = [names("x"), names("q"), `${seed}.dead`];
  const stream = `${seed}.stream`;
  const hasQuorum = random.chance(0.4);
  const unbinds: Step[] = [];
  const declareExchange = (name: string) =>
    call("assertExchange", name, random.pick(KINDS), {
      internal: random.chance(0.1),
      autoDelete: random.chance(0.1),
      ...(random.chance(0.3) && { alternateExchange: random.pick(exchanges) }),
    });
  const declareQueue = (name: string) =>
    call("assertQueue", name, {
      deadLetterExchange: "",
      deadLetterRoutingKey: deadLetters,
      arguments: random.pick([...CLASSIC_ARGUMENTS, ...(hasQuorum ? QUORUM_ARGUMENTS : [])]),
    });
  const declareStream = (choices = STREAM_ARGUMENTS) =>
    call("assertQueue", stream, { arguments: random.pick(choices) });
  const createStream = () => declareStream(STREAM_ARGUMENTS.slice(0, 3));
  const read = (offset: unknown = random.pick(["first", "next", undefined, 0, "1h"])) =>
    reading(stream, offset, `marker ${steps.length}`);
  const bind = () => {
    const [kind, targets] = random.chance(0.7)
      ? (["Queue", [...queues, stream, stream]] as const)
      : (["Exchange", exchanges] as const);
    const args = random.chance(0.5)
      ? {}
      : { "x-match": random.pick(["all", "any", "all-with-x", "any-with-x"]), ...headersOf(random) };
    const binding = [
      random.pick(targets),
      random.pick(exchanges),
      keyOf(random, ["a", "b", "*", "#", "#"]),
      args,
    ] as const;
    unbinds.push(call(`unbind${kind}`, ...binding));
    return call(`bind${kind}`, ...binding);
  };
  const steps: Step[] = [
    call("assertQueue", deadLetters),
    ...exchanges.map(declareExchange),
    ...queues.map(declareQueue),
    createStream(),
    ...Array.from({ length: 16 }, bind),
  ];
  const publish = () =>
    publishing(
      random.pick(exchanges),
      keyOf(random, ["a", "b"]),
      `${steps.length}`.padEnd(random.integer(3, 20), "."),
      {
        mandatory: random.chance(0.5),
        headers: headersOf(random),
        ...(random.chance(0.1) && { CC: [keyOf(random, ["a", "b"])] }),
        ...(!hasQuorum && random.chance(0.6) && { priority: random.integer(0, 5) }),
      },
    );
  const get = () => getting(random.pick(queues), random.pick(["ack", "ack", "requeue", "discard"]));
  const change = () => {
    const [queue, exchange] = [random.pick(queues), random.pick(exchanges)];
    return random.pick<readonly Step[]>([
      [random.pick(unbinds)],
      [random.pick(unbinds)],
      [declareQueue(queue)],
      [declareExchange(exchange)],
      [call("deleteExchange", exchange, { ifUnused: random.chance(0.5) }), declareExchange(exchange)],
      [call("deleteQueue", queue), declareQueue(queue)],
      [declareStream()],
      [call("deleteQueue", stream), createStream()],
      [call("consume", queue, () => undefined, { arguments: { "x-stream-offset": "first" } })],
      [{ name: `purge ${queue}`, run: (channel) => channel.purgeQueue(queue) }],
    ]);
  };
  while (steps.length < length)
    steps.push(...[random.pick([publish, publish, publish, publish, publish, get, get, read, bind, change])()].flat());
  return { steps: [...steps, ...queues.map(draining), read("first")], deadLetters };
}
