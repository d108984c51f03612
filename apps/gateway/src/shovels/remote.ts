/** Connections to other AMQP 0-9-1 brokers, by amqplib. It is imported on demand. */
import { readFile } from "node:fs/promises";
import type { JsonObject, OutgoingMessage, RelayConsumeOptions, RelayReceiver } from "@amqp/broker/internal";
import amqplib, { type ChannelModel, type ConfirmChannel } from "amqplib";
import type { Endpoint } from "./endpoint.ts";
import { keepRawProperties, publishRaw, rawPropertiesOf } from "./raw-properties.ts";
import { type AmqpUri, FILE_PARAMETERS } from "./uri.ts";

const CONNECT_TIMEOUT_MS = 10_000;
const CLOSE_TIMEOUT_MS = 2_000;
const HEARTBEAT_S = 10;
const NOT_FOUND = 404;

export class RemoteConnection {
  /** Set when the connection has ended. */
  failure: Error | undefined;
  readonly #model: ChannelModel;
  readonly #socket: AbortController;

  private constructor(model: ChannelModel, socket: AbortController) {
    this.#model = model;
    this.#socket = socket;
    keepRawProperties(model);
    const ended = (error?: Error): void => {
      this.failure ??= error ?? new Error("the connection was closed");
    };
    model.on("error", ended).on("close", (error?: Error) => {
      ended(error);
      // amqplib only half-closes the socket, which a dead peer never completes.
      setTimeout(() => socket.abort(), CLOSE_TIMEOUT_MS).unref();
    });
  }

  /** `name` is shown by the other broker. `signal` ends only the attempt to connect. */
  static async open(uri: AmqpUri, name: string, signal: AbortSignal): Promise<RemoteConnection> {
    const { isTls, host, port, user = "guest", password = "guest", vhost, query } = uri;
    const socket = new AbortController();
    const abort = (): void => socket.abort();
    const timer = setTimeout(abort, Number(query.connection_timeout) || CONNECT_TIMEOUT_MS);
    signal.addEventListener("abort", abort);
    try {
      const [ca, cert, key] = await Promise.all(FILE_PARAMETERS.map((file) => query[file] && readFile(query[file])));
      const { plain, amqplain, external } = amqplib.credentials;
      const mechanism = query.auth_mechanism?.toLowerCase();
      const address = {
        ...{ protocol: isTls ? "amqps" : "amqp", hostname: host, port, vhost: encodeURIComponent(vhost) },
        heartbeat: Number(query.heartbeat ?? HEARTBEAT_S),
        ...(query.channel_max && { channelMax: Number(query.channel_max) }),
        ...(query.frame_max && { frameMax: Number(query.frame_max) }),
      };
      const options = {
        ...{ ca, cert, key, servername: query.server_name_indication?.replace(/^disable$/, "") },
        rejectUnauthorized: query.verify !== "verify_none",
        credentials:
          mechanism === "external" ? external() : (mechanism === "amqplain" ? amqplain : plain)(user, password),
        clientProperties: { connection_name: name },
        noDelay: true,
        signal: socket.signal,
      };
      signal.throwIfAborted();
      return new RemoteConnection(await amqplib.connect(address, options as object), socket);
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      const reason = socket.signal.aborted ? "no answer in time" : message || code;
      abort();
      throw new Error(`cannot connect to ${uri.shown}: ${reason}`);
    } finally {
      clearTimeout(timer);
      signal.removeEventListener("abort", abort);
    }
  }

  get clusterName(): unknown {
    return this.#model.connection.serverProperties.cluster_name;
  }

  /** Opens a channel. `lost` is called if it ends before it is closed. With `isSole`, closing it closes the connection. */
  async endpoint(lost: (error: Error) => void, isSole: boolean): Promise<RemoteEndpoint> {
    try {
      return new RemoteEndpoint(this, await this.#model.createConfirmChannel(), lost, isSole);
    } catch (error) {
      if (isSole) await this.close();
      throw error;
    }
  }

  /** The queue's ready messages; undefined if it does not exist. Uses its own channel, which a missing queue closes. */
  async probe(queue: string): Promise<number | undefined> {
    const channel = (await this.#model.createChannel()).on("error", () => undefined);
    try {
      const { messageCount } = await channel.checkQueue(queue);
      await channel.close();
      return messageCount;
    } catch (error) {
      if ((error as { code?: unknown }).code === NOT_FOUND) return undefined;
      throw error;
    }
  }

  async close(): Promise<void> {
    if (this.failure === undefined) await closeInTime(this.#model);
    this.#socket.abort();
  }
}

export class RemoteEndpoint implements Endpoint {
  readonly #connection: RemoteConnection;
  readonly #channel: ConfirmChannel;
  readonly #isSole: boolean;
  #failure: Error | undefined;
  #isOpen: boolean = true;
  #returned = 0;

  constructor(connection: RemoteConnection, channel: ConfirmChannel, lost: (error: Error) => void, isSole: boolean) {
    this.#connection = connection;
    this.#channel = channel;
    this.#isSole = isSole;
    channel.on("return", () => this.#returned++);
    channel.on("error", (error: Error) => {
      this.#failure = error;
    });
    channel.on("close", () => {
      // The connection tells its reason after it has closed its channels.
      if (this.#isOpen) queueMicrotask(() => lost(this.#reason));
      this.#isOpen = false;
    });
  }

  async ensureQueue(name: string, args: JsonObject | undefined): Promise<number> {
    if (args === undefined) return (await this.count(name)).messages;
    const messages = await this.#connection.probe(name);
    return messages ?? (await this.#channel.assertQueue(name, { arguments: args })).messageCount;
  }

  async count(queue: string): Promise<{ readonly messages: number; readonly consumers: number }> {
    const { messageCount, consumerCount } = await this.#channel.checkQueue(queue);
    return { messages: messageCount, consumers: consumerCount };
  }

  async bindTemporaryQueue(exchange: string, key: string): Promise<string> {
    const { queue } = await this.#channel.assertQueue("", { durable: false, exclusive: true });
    await this.#channel.bindQueue(queue, exchange, key);
    return queue;
  }

  async consume(queue: string, options: RelayConsumeOptions, receiver: RelayReceiver): Promise<void> {
    const channel = this.#channel;
    await channel.prefetch(options.prefetch);
    await channel.consume(
      queue,
      (message) => {
        if (message === null) return receiver.failed(new Error(`the queue '${queue}' was deleted`));
        const { exchange, routingKey } = message.fields;
        receiver.deliver({ exchange, routingKey, properties: rawPropertiesOf(message), body: message.content }, () => {
          if (this.#isOpen) channel.ack(message);
        });
      },
      { arguments: options.arguments },
    );
  }

  async store(messages: readonly OutgoingMessage[], stored: (index: number) => void): Promise<void> {
    if (!this.#isOpen) throw this.#reason;
    const returned = this.#returned;
    const errors = await Promise.all(
      messages.map((message) => new Promise<Error | null>((resolve) => publishRaw(this.#channel, message, resolve))),
    );
    // A return comes before its confirm, but does not say which message it is.
    if (this.#returned > returned) throw new Error("the destination queue does not exist");
    for (const [index, error] of errors.entries()) if (error === null) stored(index);
    if (errors.some((error) => error !== null))
      throw this.#isOpen ? new Error("the destination rejected a message") : this.#reason;
  }

  async close(): Promise<void> {
    const wasOpen = this.#isOpen;
    this.#isOpen = false;
    // Closing the connection alone could overtake the channel's last acknowledgements.
    if (wasOpen) await closeInTime(this.#channel);
    if (this.#isSole) await this.#connection.close();
  }

  get #reason(): Error {
    return this.#failure ?? this.#connection.failure ?? new Error("the channel was closed");
  }
}

/** Never rejects. amqplib's promise stays pending if the socket ends first. */
function closeInTime(closable: { close(): Promise<void> }): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, CLOSE_TIMEOUT_MS);
    const closed = (): void => {
      clearTimeout(timer);
      resolve();
    };
    Promise.resolve()
      .then(() => closable.close())
      .then(closed, closed);
  });
}
