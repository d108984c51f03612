/** The JetStream requests of backup and restore. The NATS client has no API for snapshots. */
import {
  type AccountLimits,
  apiPrefix,
  deploymentStreams,
  findMessage,
  type StreamApi,
  type StreamLeadership,
  streamNames,
} from "@amqp/broker/internal";
import { createInbox, type Msg, type NatsConnection, type ServerInfo } from "@nats-io/nats-core";

const REQUEST_TIMEOUT_MS = 10_000;
/** The server may process the whole stream before it answers a part of a transfer. */
const TRANSFER_TIMEOUT_MS = 300_000;
const CHUNK_TIMEOUT_MS = 60_000;
const STREAM_NOT_FOUND = 10059;

export interface StreamConfig {
  readonly name: string;
  readonly subjects: readonly string[];
  readonly num_replicas: number;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly [setting: string]: unknown;
}

export interface StreamDescription {
  readonly config: StreamConfig;
  readonly state: { readonly messages: number; readonly bytes: number; readonly last_seq: number };
}

export interface Consumer extends StreamLeadership {
  readonly name: string;
  readonly config: { readonly inactive_threshold?: number; readonly mem_storage?: boolean };
}

class ApiError extends Error {
  readonly code: number;

  constructor(description: string, code: number) {
    super(description);
    this.code = code;
  }
}

export class SnapshotApi {
  readonly server: ServerInfo;
  readonly #connection: NatsConnection;
  readonly #prefix: string;
  readonly #api: StreamApi = (verb, body) => this.#request(verb, body);

  constructor(connection: NatsConnection, domain: string | undefined) {
    if (connection.info === undefined) throw new Error("the connection to NATS is closed");
    this.server = connection.info;
    this.#connection = connection;
    this.#prefix = apiPrefix(domain);
  }

  account(): Promise<AccountLimits> {
    return this.#request("INFO");
  }

  info(stream: string): Promise<(StreamDescription & StreamLeadership) | undefined> {
    return ignoring(STREAM_NOT_FOUND, this.#request(`STREAM.INFO.${stream}`, {}));
  }

  /** The names of a deployment's streams: the message stream, the bucket, and then the others. */
  async streamsOf(deployment: { readonly stream: string; readonly bucket: string }): Promise<readonly string[]> {
    const streams = await deploymentStreams<StreamDescription>(this.#api, deployment);
    const first = [deployment.stream, `KV_${deployment.bucket}`].filter((name) => streams.has(name));
    return [...new Set([...first, ...streams.keys()])];
  }

  streamsOn(subject: string): Promise<readonly string[]> {
    return streamNames(this.#api, subject);
  }

  async update(config: StreamConfig): Promise<void> {
    await this.#request(`STREAM.UPDATE.${config.name}`, config);
  }

  async delete(stream: string): Promise<void> {
    await ignoring(STREAM_NOT_FOUND, this.#request(`STREAM.DELETE.${stream}`));
  }

  async consumers(stream: string): Promise<readonly Consumer[]> {
    const all: Consumer[] = [];
    for (;;) {
      type Page = { total: number; consumers: Consumer[]; missing?: string[] };
      const page = await this.#request<Page>(`CONSUMER.LIST.${stream}`, { offset: all.length });
      if (page.missing?.length) throw new Error(`the consumer ${page.missing[0]} of ${stream} does not answer`);
      all.push(...page.consumers);
      if (all.length >= page.total || page.consumers.length === 0) return all;
    }
  }

  /** The entries of a bucket after a revision whose keys match a filter. Deleted and expired keys have no value. */
  async *entries(bucket: string, filter: string, after: number): AsyncIterable<{ readonly hasValue: boolean }> {
    for (let seq = after + 1; ; ) {
      const found = await findMessage(this.#api, `KV_${bucket}`, { seq, next_by_subj: `$KV.${bucket}.${filter}` });
      if (found === undefined) return;
      yield { hasValue: found.payload.length > 0 };
      seq = found.sequence + 1;
    }
  }

  /** Starts a snapshot of a stream. The server sends chunks only as fast as they are read. */
  async snapshot(
    stream: string,
    withConsumers: boolean,
  ): Promise<StreamDescription & { readonly chunks: AsyncIterable<Uint8Array> }> {
    const inbox = createInbox();
    const subscription = this.#connection.subscribe(inbox);
    const request = { deliver_subject: inbox, no_consumers: !withConsumers };
    const { config, state } = await this.#request<StreamDescription>(`STREAM.SNAPSHOT.${stream}`, request);
    async function* chunks(): AsyncIterable<Uint8Array> {
      const stalled = setTimeout(() => subscription.unsubscribe(), CHUNK_TIMEOUT_MS);
      let index = 0;
      try {
        for await (const message of subscription) {
          stalled.refresh();
          if (message.data.length === 0) {
            const { code = 0, description = "" } = message.headers ?? {};
            if (code < 300) return;
            const hint = code === 408 ? "; the disk is too slow, or this login may not publish to $JS.SNAPSHOT.>" : "";
            throw new Error(`NATS ended the snapshot of ${stream}: ${description}${hint}`);
          }
          // Chunks are not sent again after a reconnect. Their reply subjects end in their index.
          index += 1;
          if (message.reply && !message.reply.endsWith(`.${index}`)) break;
          yield message.data;
          message.respond();
        }
        throw new Error(`a part of the snapshot of ${stream} did not arrive`);
      } finally {
        clearTimeout(stalled);
      }
    }
    return { config, state, chunks: chunks() };
  }

  /** Creates a stream for a snapshot. Resolves to the subject for {@link upload}. */
  async beginRestore({ config, state }: StreamDescription): Promise<string> {
    const verb = `STREAM.RESTORE.${config.name}`;
    return (await this.#request<{ deliver_subject: string }>(verb, { config, state }, CHUNK_TIMEOUT_MS))
      .deliver_subject;
  }

  async upload(subject: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const send = async (data: Uint8Array, timeout: number): Promise<void> => {
      const reply = await this.#connection.request(subject, data, { timeout });
      if (reply.data.length > 0) parse(reply);
    };
    const end = new Uint8Array();
    const maxBytes = this.server.max_payload;
    try {
      for await (const chunk of chunks) {
        for (let at = 0; at < chunk.length; at += maxBytes)
          await send(chunk.subarray(at, at + maxBytes), CHUNK_TIMEOUT_MS);
      }
    } catch (error) {
      // Ends the transfer, so that the stream can be deleted.
      await send(end, REQUEST_TIMEOUT_MS).catch(() => undefined);
      throw error;
    }
    await send(end, TRANSFER_TIMEOUT_MS);
  }

  async #request<T>(verb: string, body?: object, timeout: number = REQUEST_TIMEOUT_MS): Promise<T> {
    const data = body === undefined ? "" : JSON.stringify(body);
    return parse(await this.#connection.request(`${this.#prefix}.${verb}`, data, { timeout }));
  }
}

function parse<T>(reply: Msg): T {
  if (reply.string().startsWith("-ERR")) throw new Error(reply.string());
  const answer = reply.json<T & { error?: { description: string; err_code: number } }>();
  if (answer.error !== undefined) throw new ApiError(answer.error.description, answer.error.err_code);
  return answer;
}

async function ignoring<T>(code: number, request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof ApiError && error.code === code) return undefined;
    throw error;
  }
}
