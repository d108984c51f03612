/**
 * RPC between gateways as NATS requests: one subject a gateway (`_AMQP.<bucket>.[@<org>.]<gateway>`), JSON both ways.
 *
 * The frames between a queue's owner and the other gateways go to `_AMQP.<bucket>.[@<org>.]$queues.<gateway>`.
 *
 * All gateways on a stream, of every tenant, also hear the leader that trims it. It names the queues that have lost
 * their consumers on `_AMQP.<bucket>.$trimmed`, and asks for a queue's unsettled messages on `$held`.
 */
import { Buffer } from "node:buffer";
import { type Connection, isNoResponders, isTimeout, sharedBy } from "@amqp/jetstream/internal";
import type { Msg, NatsConnection, Subscription } from "@nats-io/nats-core";
import {
  type CallStamp,
  type GatewayRpc,
  NoSuchGateway,
  RemoteError,
  type RpcHandler,
  RpcTimeout,
} from "../../gateways/rpc.ts";
import type { Held, JetStreamListener } from "../../ports/jetstream.ts";
import { encodeHeld } from "./held.ts";
import { heldSubject, requestHeld } from "./held-query.ts";

interface Call {
  readonly question: string;
  readonly details: unknown;
  readonly stamp?: CallStamp | undefined;
}

interface Answer {
  readonly value?: unknown;
  readonly error?: { readonly name: string; readonly message: string };
  /** Sent instead of an answer above `max_payload`. */
  readonly paged?: { readonly id: number; readonly pages: number };
}

/** Asks for the next page of an answer. */
const NEXT_PAGE = "$page";
const PAGE_RETENTION_MS = 30_000;
const FRAMES = "$queues";
/** The default `max_payload`, which the other gateway's server may have. */
const MAX_FRAME_BYTES: number = 1024 * 1024;

export class NatsRpc implements GatewayRpc {
  readonly #connection: NatsConnection;
  readonly #prefix: string;
  readonly #delivering: NatsConnection;
  #serving: readonly Subscription[] = [];
  #isConnected: boolean = true;
  #isClosed: boolean = false;
  /** Ends the calls that have no answer yet: with the connection the question or the answer is lost. */
  readonly #unanswered: Set<(error: Error) => void> = new Set();
  /** The unread pages of large answers. */
  readonly #pages: Map<number, Buffer[]> = new Map();
  #lastPagedId = 0;

  /**
   * `within`: a tenant's part of the subject, `@acme.`; empty without a tenant. Frames take `delivering`, so that they
   * do not delay the leases.
   */
  constructor(connection: NatsConnection, bucket: string, within = "", delivering: NatsConnection = connection) {
    this.#connection = connection;
    this.#delivering = delivering;
    this.#prefix = `_AMQP.${bucket}.${within}`;
    void this.#watch();
  }

  async call(
    gateway: string,
    question: string,
    details: unknown,
    timeoutMs: number,
    stamp?: CallStamp,
  ): Promise<unknown> {
    const payload = JSON.stringify({ question, details, stamp } satisfies Call);
    let answer: Answer;
    try {
      answer = (await this.#request(this.#prefix + gateway, payload, timeoutMs)).json<Answer>();
      if (answer.paged !== undefined) answer = await this.#readPages(gateway, answer.paged, timeoutMs);
    } catch (error) {
      throw unanswered(error, gateway, question);
    }
    if (answer.error !== undefined) throw new RemoteError(answer.error.name, answer.error.message);
    return answer.value;
  }

  get maxPayload(): number {
    return Math.min(this.#delivering.info?.max_payload ?? MAX_FRAME_BYTES, MAX_FRAME_BYTES);
  }

  send(gateway: string, frame: Uint8Array): void {
    if (this.#delivering.isClosed() || this.#delivering.isDraining()) return;
    // The frame shares one socket write with the acknowledgements and pulls of this turn.
    sharedBy(this.#delivering).wire.publish(`${this.#prefix}${FRAMES}.${gateway}`, "", frame);
  }

  serve(gateway: string, answer: RpcHandler, receive: (frame: Uint8Array) => void = () => undefined): void {
    for (const subscription of this.#serving) subscription.unsubscribe();
    const frames = this.#delivering.subscribe(`${this.#prefix}${FRAMES}.${gateway}`, {
      callback: (error, message) => {
        if (error === null) receive(message.data);
      },
    });
    const calls = this.#connection.subscribe(this.#prefix + gateway, {
      callback: (error, message) => {
        if (error !== null) return;
        const { question, details, stamp } = message.json<Call>();
        if (question === NEXT_PAGE) {
          respond(message, this.#pages.get(Number(details))?.shift() ?? "");
          return;
        }
        void answer(question, details, stamp).then(
          (value) => respond(message, this.#encode({ value })),
          (failure: unknown) => respond(message, this.#encode({ error: describe(failure) })),
        );
      },
    });
    this.#serving = [calls, frames];
  }

  close(): void {
    this.#isClosed = true;
    if (this.#serving.length > 0 && !this.#delivering.isClosed()) sharedBy(this.#delivering).wire.flush();
    for (const subscription of this.#serving) subscription.unsubscribe();
    this.#serving = [];
  }

  #encode(answer: Answer): Buffer | string {
    const whole = Buffer.from(JSON.stringify(answer));
    const limit = this.#connection.info?.max_payload ?? Number.POSITIVE_INFINITY;
    if (whole.length <= limit) return whole;
    const pages: Buffer[] = [];
    for (let at = 0; at < whole.length; at += limit) pages.push(whole.subarray(at, at + limit));
    const id = ++this.#lastPagedId;
    this.#pages.set(id, pages);
    setTimeout(() => this.#pages.delete(id), PAGE_RETENTION_MS).unref();
    return JSON.stringify({ paged: { id, pages: pages.length } } satisfies Answer);
  }

  async #readPages(gateway: string, { id, pages }: NonNullable<Answer["paged"]>, timeout: number): Promise<Answer> {
    const question = JSON.stringify({ question: NEXT_PAGE, details: id });
    const read: Uint8Array[] = [];
    while (read.length < pages) read.push((await this.#request(this.#prefix + gateway, question, timeout)).data);
    return JSON.parse(Buffer.concat(read).toString()) as Answer;
  }

  #request(subject: string, payload: string, timeout: number): Promise<Msg> {
    // The client would drop it when it reconnects.
    if (!this.#isConnected) return Promise.reject(new Error("not connected"));
    return new Promise((resolve, reject) => {
      this.#unanswered.add(reject);
      const done = (): boolean => this.#unanswered.delete(reject);
      this.#connection.request(subject, payload, { timeout }).then(resolve, reject).finally(done);
    });
  }

  async #watch(): Promise<void> {
    for await (const { type } of this.#connection.status()) {
      if (this.#isClosed) return;
      if (type === "reconnect") this.#isConnected = true;
      if (type !== "disconnect") continue;
      this.#isConnected = false;
      for (const reject of this.#unanswered) reject(new Error("disconnected"));
    }
  }
}

function respond(request: Msg, payload: Uint8Array | string): void {
  try {
    request.respond(payload);
  } catch {
    // The connection is closed or the payload too large: the caller times out.
  }
}

function describe(failure: unknown): { name: string; message: string } {
  return failure instanceof Error
    ? { name: failure.name, message: failure.message }
    : { name: "Error", message: String(failure) };
}

function unanswered(error: unknown, gateway: string, question: string): Error {
  const because = { cause: error };
  const what = `request ${question} to gateway ${gateway}`;
  if (isNoResponders(error)) return new NoSuchGateway(`${what}: no gateway with that id answers`, because);
  if (isTimeout(error)) return new RpcTimeout(`${what}: no answer in time`, because);
  return new RpcTimeout(`${what}: the connection to NATS was lost`, because);
}

/** Names in one message: a name has 200 octets at most, and a message 1 MiB by default. */
const MAX_NAMES_PER_MESSAGE = 1_000;

/** The calls of the leader that trims the stream to the leaders of all virtual hosts. */
export class TrimCalls {
  readonly #connection: Connection;
  readonly #missing: string;
  readonly #held: string;
  readonly #subscriptions: readonly Subscription[];

  constructor(
    connection: Connection,
    bucket: string,
    within: string,
    listener: Pick<JetStreamListener, "consumersMissing" | "held">,
  ) {
    this.#connection = connection;
    // No gateway or organisation has a `$` in its name.
    this.#missing = `_AMQP.${bucket}.${within}$trimmed`;
    this.#held = heldSubject(bucket, within);
    this.#subscriptions = [
      connection.client.subscribe(this.#missing, {
        callback: (error, message) => {
          if (error === null) listener.consumersMissing(message.json<readonly string[]>());
        },
      }),
      connection.client.subscribe(this.#held, {
        callback: (error, message) => {
          if (error !== null) return;
          // Only the leader of the consumer's virtual host answers.
          void listener.held(message.string()).then(
            (held) => held && respond(message, encodeHeld(held, Math.min(connection.maxPayload, MAX_FRAME_BYTES))),
            () => undefined,
          );
        },
      }),
    ];
  }

  announceMissing(names: readonly string[]): void {
    for (let at = 0; at < names.length; at += MAX_NAMES_PER_MESSAGE)
      this.#connection.client.publish(this.#missing, JSON.stringify(names.slice(at, at + MAX_NAMES_PER_MESSAGE)));
  }

  /** Asks which messages of a consumer are held. Undefined if nobody answers. */
  held(consumer: string): Promise<Held | undefined> {
    return requestHeld(this.#connection.client, this.#held, consumer);
  }

  close(): void {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
  }
}
