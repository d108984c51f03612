/** A connection to another AMQP 0-9-1 broker, by amqplib. It is imported on demand. */

import { addAbortListener } from "node:events";
import { readText } from "@amqp/core/ports";
import amqplib, { type Channel, type ChannelModel, type ConfirmChannel } from "amqplib";
import { keepRawProperties, makePausable } from "./raw-properties.ts";
import { NOT_FOUND } from "./remote-watch.ts";
import { type AmqpUri, FILE_PARAMETERS } from "./uri.ts";

const CONNECT_TIMEOUT_MS = 10_000;
const CLOSE_TIMEOUT_MS = 2_000;
const HEARTBEAT_S = 10;
/** A prefetch limits only the number of messages. Above this size of received messages, the connection is not read. */
const MAX_BUFFERED_BYTES = 16 * 1024 * 1024;

export class RemoteConnection {
  /** Set when the connection has ended. */
  failure: Error | undefined;
  readonly user: string;
  readonly #model: ChannelModel;
  readonly #socket: AbortController;
  readonly #pause: (isPaused: boolean) => void;
  #bufferedBytes = 0;

  private constructor(model: ChannelModel, socket: AbortController, user: string) {
    this.user = user;
    this.#model = model;
    this.#socket = socket;
    keepRawProperties(model);
    this.#pause = makePausable(model);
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
    using _timer = setTimeout(abort, Number(query.connection_timeout) || CONNECT_TIMEOUT_MS);
    using _listener = addAbortListener(signal, abort);
    try {
      const [ca, cert, key] = await Promise.all(FILE_PARAMETERS.map((file) => query[file] && readText(query[file])));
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
      return new RemoteConnection(await amqplib.connect(address, options as object), socket, user);
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      const reason = socket.signal.aborted ? "no answer in time" : message || code;
      abort();
      throw new Error(`cannot connect to ${uri.shown}: ${reason}`);
    }
  }

  get clusterName(): unknown {
    return this.#model.connection.serverProperties.cluster_name;
  }

  /** Whether the socket is not read, because too many received bytes wait. */
  get isPaused(): boolean {
    return this.#bufferedBytes > MAX_BUFFERED_BYTES;
  }

  /** Counts received bytes, and with a negative number those that are released. */
  buffered(bytes: number): void {
    this.#bufferedBytes += bytes;
    this.#pause(this.isPaused);
  }

  /** A refusal closes it, and rejects the call that was refused. */
  async openChannel(): Promise<Channel> {
    return (await this.#model.createChannel()).on("error", () => undefined);
  }

  /** Other types of queue refuse an offset. */
  async isStream(queue: string): Promise<boolean> {
    const channel = await this.openChannel();
    await channel.prefetch(1);
    const consumer = await channel
      .consume(queue, () => undefined, { arguments: { "x-stream-offset": "next" } })
      .catch(() => undefined);
    await inTime(() => channel.close());
    return consumer !== undefined;
  }

  openConfirmChannel(): Promise<ConfirmChannel> {
    return this.#model.createConfirmChannel();
  }

  /** Resolves to undefined if the object does not exist. Uses its own channel, which a missing object closes. */
  async probe<T>(check: (channel: Channel) => Promise<T>): Promise<T | undefined> {
    const channel = await this.openChannel();
    try {
      const answer = await check(channel);
      await channel.close();
      return answer;
    } catch (error) {
      if ((error as { code?: unknown }).code === NOT_FOUND) return undefined;
      throw error;
    }
  }

  async close(): Promise<void> {
    if (this.failure === undefined) await inTime(() => this.#model.close());
    this.#socket.abort();
  }
}

/** Runs a step of closing. Never rejects. amqplib's promise stays pending if the socket ends first. */
export async function inTime(step: () => Promise<unknown> | undefined): Promise<void> {
  const late = Promise.withResolvers<void>();
  // The timer keeps a command alive whose socket has ended.
  using _timer = setTimeout(late.resolve, CLOSE_TIMEOUT_MS);
  await Promise.race([Promise.try(step).catch(() => undefined), late.promise]);
}
