// The steps of a random program, as data, and how a client performs each. A step's result is what two brokers must
// agree on.
import type { Channel, ChannelModel, ConfirmChannel, Message as Delivery, Options } from "amqplib";
import type { Http } from "../../harness/gateways/http.ts";
import { until } from "../../harness/patience.ts";

export interface Message {
  readonly exchange: string;
  readonly key: string;
  readonly body: string;
  readonly options: Options.Publish;
}

export type Outcome = "ack" | "requeue" | "discard" | "nack" | "recover" | "close";

/** The name of a method of {@link Client}, and its arguments. */
export type Step = {
  [Name in Exclude<keyof Client, "run">]: readonly [Name, ...Parameters<Client[Name]>];
}[Exclude<keyof Client, "run">];

const REPLY_TO = "amq.rabbitmq.reply-to";
/** Method ids of the class tx, for which amqplib has no functions. Each is answered by the next one. */
const TX = { select: (90 << 16) | 10, commit: (90 << 16) | 20, rollback: (90 << 16) | 30 };

/** Without the times and generated names that differ between runs. */
function describe({ content, fields: { exchange, routingKey, redelivered }, properties }: Delivery): object {
  // RabbitMQ 4.3 added this header.
  const { "x-acquired-count": _, ...headers } = properties.headers ?? {};
  // On a dead letter, RabbitMQ keeps CC even under another routing key, and before 4.3 it counts no earlier failure.
  if (headers["x-death"] !== undefined) for (const name of ["CC", "x-delivery-count"]) delete headers[name];
  const text = JSON.stringify(
    { body: `${content}`, exchange, routingKey, redelivered, ...properties, headers },
    (name, value) =>
      name === "time" ? undefined : typeof value === "string" && value.startsWith(REPLY_TO) ? REPLY_TO : value,
  );
  return JSON.parse(text);
}

export class Client {
  readonly #connection: ChannelModel;
  readonly #http: Http;
  readonly #vhost: string;
  readonly #open = new Set<Channel>();
  #code: number | undefined;

  constructor(connection: ChannelModel, http: Http, vhost: string) {
    this.#connection = connection;
    this.#http = http;
    this.#vhost = vhost;
  }

  /** Resolves to the step's result, or to the reply code that closed one of its channels. */
  async run([name, ...args]: Step): Promise<unknown> {
    this.#code = undefined;
    // Cast: a table gives the method's name and arguments.
    const result = await Reflect.apply(this[name], this, args).catch(
      (error: unknown) => this.#code ?? Promise.reject(error),
    );
    for (const channel of this.#open) await channel.close().catch(() => undefined);
    return this.#code ?? result;
  }

  /** A method of amqplib's channel whose result is only success or an error. */
  async call(method: keyof Channel, ...args: unknown[]): Promise<void> {
    const channel = await this.#channel();
    // Cast: a table gives the method's name and arguments.
    await Reflect.apply(channel[method] as () => unknown, channel, args);
  }

  async http(method: string, path: string, body?: object): Promise<number> {
    const type = { "content-type": "application/json" };
    return (await this.#http.ask(method, path.replace("VHOST", this.#vhost), body, type)).status;
  }

  async publish(message: Message): Promise<object> {
    return await this.#publish(await this.#channel(), message);
  }

  async count(queue: string): Promise<object> {
    return await (await this.#channel()).checkQueue(queue);
  }

  async purge(queue: string): Promise<object> {
    return await (await this.#channel()).purgeQueue(queue);
  }

  async get(queue: string, outcome: Outcome): Promise<unknown> {
    const channel = await this.#channel();
    const message = await channel.get(queue);
    if (message === false) return "empty";
    await this.#settle(channel, queue, [message], outcome);
    return describe(message);
  }

  async drain(queue: string): Promise<object[]> {
    const [channel, messages] = [await this.#channel(), [] as object[]];
    for (let got = await channel.get(queue, { noAck: true }); got; got = await channel.get(queue, { noAck: true }))
      messages.push(describe(got));
    return messages;
  }

  /** Takes what the prefetch allows, cancels, and then settles. */
  async consume(queue: string, prefetch: number, outcome: Outcome, options: Options.Consume): Promise<object[]> {
    const channel = await this.#channel();
    const { received, cancel } = await this.#subscribe(channel, queue, prefetch, options);
    const isFull = () => !options.noAck && received.length >= prefetch;
    await until(async () => isFull() || (await channel.checkQueue(queue)).messageCount === 0);
    await cancel();
    await this.#settle(channel, queue, options.noAck ? [] : received, outcome);
    return received.map(describe);
  }

  /** Which of two consumers with these priorities gets each of three messages. */
  async compete(queue: string, priorities: readonly number[]): Promise<unknown> {
    const [publisher, consumers] = [await this.#channel(), []] as [ConfirmChannel, Subscribed[]];
    await publisher.purgeQueue(queue);
    for (const priority of priorities)
      consumers.push(await this.#subscribe(await this.#channel(), queue, 1, { priority }));
    for (const body of "abc") {
      await this.#publish(publisher, { exchange: "", key: queue, body, options: {} });
      await publisher.checkQueue(queue);
    }
    for (const { cancel } of consumers.toReversed()) await cancel();
    return consumers.map(({ received }) => received.map(({ content }) => `${content}`));
  }

  /** Deletes a queue under its consumer. */
  async cancel(queue: string): Promise<void> {
    const channel = await this.#channel();
    await channel.purgeQueue(queue);
    const consumer = await this.#subscribe(channel, queue, 1, {});
    await (await this.#channel()).deleteQueue(queue);
    await until(() => consumer.isCancelled());
  }

  /** Routes a message to a server-named queue, which then ends. */
  async own(exchange: string, key: string, options: Options.AssertQueue, message: Message): Promise<unknown> {
    const channel = await this.#channel();
    const { queue } = await channel.assertQueue("", options);
    try {
      await channel.bindQueue(queue, exchange, key);
      return [await this.#publish(channel, message), await this.drain(queue)];
    } finally {
      await (await this.#channel()).deleteQueue(queue);
    }
  }

  /** Sends the message as a direct reply, with the caller's address as its routing key or in one of these headers. */
  async reply(place: "key" | "CC" | "BCC", { key, body, options }: Message): Promise<unknown> {
    const [caller, server] = [await this.#channel(), await this.#channel()];
    const { received } = await this.#subscribe(caller, REPLY_TO, 0, { noAck: true });
    const { queue } = await server.assertQueue("", { exclusive: true });
    await this.#publish(caller, { exchange: "", key: queue, body: "request", options: { replyTo: REPLY_TO } });
    const address: string = (await until(() => server.get(queue, { noAck: true }))).properties.replyTo;
    await server.deleteQueue(queue);
    const reply = place === "key" ? { key: address, options } : { key, options: { ...options, [place]: [address] } };
    const answer = await this.#publish(server, { exchange: "", body, ...reply });
    server.sendToQueue(address, Buffer.from("end"));
    await until(() => `${received.at(-1)?.content}` === "end");
    return [answer, received.map(describe)];
  }

  /** Gets a message of the queue and publishes others, in a transaction. */
  async transact(messages: readonly Message[], queue: string, acks: boolean, commits: boolean): Promise<unknown> {
    const channel = this.#watch(await this.#connection.createChannel());
    const tx = (method: number) =>
      // Cast: amqplib's types omit `rpc`.
      (channel as never as { rpc(...args: unknown[]): Promise<void> }).rpc(method, {}, method + 1);
    const returned: object[] = [];
    channel.on("return", (message) => returned.push(describe(message)));
    await tx(TX.select);
    const got = await channel.get(queue);
    if (got && acks) channel.ack(got);
    for (const { exchange, key, body, options } of messages) channel.publish(exchange, key, Buffer.from(body), options);
    await tx(commits ? TX.commit : TX.rollback);
    await this.#settle(channel, queue, [], "close");
    return [got && describe(got), returned];
  }

  /** Reads the stream queue up to the `marker`, which this step publishes. */
  async read(offset: unknown, marker: string): Promise<object[]> {
    const channel = await this.#channel();
    const { received } = await this.#subscribe(channel, "stream", 1_000, { arguments: { "x-stream-offset": offset } });
    await this.#publish(channel, { exchange: "", key: "stream", body: marker, options: {} });
    await until(() => `${received.at(-1)?.content}` === marker);
    // RabbitMQ adds the default delivery mode, and keeps a dead letter's expiration. The manual lists both.
    return received.map((each) => ({
      deliveryMode: 1,
      ...describe(each),
      ...(each.properties.headers?.["x-death"] && { expiration: undefined }),
    }));
  }

  async #channel(): Promise<ConfirmChannel> {
    return this.#watch(await this.#connection.createConfirmChannel());
  }

  #watch<C extends Channel>(channel: C): C {
    this.#open.add(channel);
    channel.on("close", () => this.#open.delete(channel));
    return channel.on("error", ({ code }: { code?: number }) => (this.#code ??= code));
  }

  async #publish(channel: ConfirmChannel, { exchange, key, body, options }: Message): Promise<object> {
    let returned: object | undefined;
    channel.once("return", (message) => (returned = describe(message)));
    const error = await new Promise((resolve) => channel.publish(exchange, key, Buffer.from(body), options, resolve));
    // A channel error arrives here at the latest.
    await channel.checkExchange("amq.direct");
    return { isConfirmed: error === null, returned };
  }

  async #subscribe(channel: Channel, queue: string, prefetch: number, options: Options.Consume): Promise<Subscribed> {
    const received: Delivery[] = [];
    let isCancelled = false;
    await channel.prefetch(prefetch);
    const take = (message: Delivery | null): void => {
      if (message === null) isCancelled = true;
      else received.push(message);
    };
    const { consumerTag } = await channel.consume(queue, take, options);
    return { received, isCancelled: () => isCancelled, cancel: () => channel.cancel(consumerTag) };
  }

  /** The next step may use another gateway, so this waits until the queue has the outcome. */
  async #settle(channel: Channel, queue: string, messages: readonly Delivery[], outcome: Outcome): Promise<void> {
    if (outcome === "ack" && messages.length > 0) channel.ackAll();
    if (outcome === "nack" && messages.length > 0) channel.nackAll(true);
    if (outcome === "requeue" || outcome === "discard")
      for (const each of messages) channel.reject(each, outcome === "requeue");
    if (outcome === "recover") await channel.recover();
    if (outcome === "close") await channel.close();
    await (outcome === "close" ? await this.#channel() : channel).checkQueue(queue);
  }
}

interface Subscribed {
  readonly received: readonly Delivery[];
  isCancelled(): boolean;
  cancel(): Promise<unknown>;
}
