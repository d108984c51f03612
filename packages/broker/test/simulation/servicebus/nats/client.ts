// The NATS client's interface on the model. This is the port below Service Bus's `Store`: all code above it is the
// product's.
import { createInbox, MsgHdrsImpl, type NatsConnection } from "@nats-io/nats-core";
import type { ModelServer, Subscriber } from "./server.ts";
import type { Published } from "./stream.ts";

/** The way between a client and the server. It keeps its order, and loses everything while it is broken. */
export interface Pipe {
  isUp(): boolean;
  up(task: () => void): void;
  down(task: () => void): void;
}

// The first inbox draws random numbers, which must not come from a seed.
createInbox();

class Received {
  readonly subject: string;
  readonly reply: string;
  readonly data: Buffer;
  readonly #head: string;
  readonly #client: ModelClient;

  constructor({ subject, head, data }: Published, reply: string, client: ModelClient) {
    this.subject = subject;
    this.reply = reply;
    this.data = data;
    this.#head = head;
    this.#client = client;
  }

  get headers() {
    return this.#head === "" ? undefined : MsgHdrsImpl.decode(Buffer.from(this.#head));
  }

  get _rdata() {
    return Buffer.concat([Buffer.from(this.#head), this.data]);
  }

  size() {
    return this.subject.length + this.reply.length + this.#head.length + this.data.length;
  }

  json() {
    return JSON.parse(this.data.toString());
  }

  respond(text: string) {
    if (this.reply !== "") this.#client.publish(this.reply, text);
  }
}

interface StatusEntry {
  readonly type: string;
  readonly next: Promise<StatusEntry>;
}

export class ModelClient {
  readonly info = { server_id: "model", version: "2.15.1", max_payload: 2 ** 20, headers: true, jetstream: true };
  readonly #server: ModelServer;
  readonly #pipe: Pipe;
  readonly #flushes = new Set<(error: Error) => void>();
  /** The subjects of the open subscriptions, and of those that the server knows. */
  readonly #open = new Map<Subscriber, string>();
  readonly #known = new Set<Subscriber>();
  #status = Promise.withResolvers<StatusEntry>();

  constructor(server: ModelServer, pipe: Pipe) {
    this.#server = server;
    this.#pipe = pipe;
    this.info.server_id = server.id;
  }

  get connection() {
    // Cast: a partial model; the simulation runs outside vitest, which checks fakes.
    return this as unknown as NatsConnection;
  }

  disconnected() {
    this.#known.clear();
    for (const reject of this.#flushes) reject(new Error("disconnected"));
    this.#flushes.clear();
    this.#report("disconnect");
  }

  reconnected() {
    this.info.server_id = this.#server.id;
    for (const [subscriber, subject] of this.#open) this.#register(subscriber, subject);
    this.#report("reconnect");
  }

  publish(
    subject: string,
    payload: Uint8Array | string,
    options: { reply?: string; headers?: { encode(): Uint8Array } } = {},
  ) {
    const head = options.headers === undefined ? "" : Buffer.from(options.headers.encode()).toString();
    const message = { subject, head, data: Buffer.from(payload) };
    this.#pipe.up(() => this.#server.publish(message, options.reply ?? ""));
  }

  subscribe(subject: string, { callback }: { callback(error: null, message: Received): void }) {
    const subscriber: Subscriber = {
      isConnected: () => this.#pipe.isUp() && this.#known.has(subscriber),
      receive: (message, reply) =>
        this.#pipe.down(() => this.#open.has(subscriber) && callback(null, new Received(message, reply, this))),
    };
    this.#open.set(subscriber, subject);
    this.#register(subscriber, subject);
    const leave = () => this.#pipe.up(() => this.#known.delete(subscriber));
    return {
      unsubscribe: () => {
        leave();
        this.#open.delete(subscriber);
      },
      drain: async () => {
        leave();
        await this.flush().finally(() => this.#open.delete(subscriber));
      },
    };
  }

  /** Resolves to the answers up to the first status, at which every caller stops reading. */
  requestMany(subject: string, payload: string, { maxMessages, maxWait }: { maxMessages: number; maxWait: number }) {
    return new Promise<Received[]>((resolve) => {
      const [reply, answers] = [createInbox(), [] as Received[]];
      const end = () => {
        clearTimeout(timer);
        subscription.unsubscribe();
        resolve(answers);
      };
      const timer = setTimeout(end, maxWait);
      const isStatus = (answer: Received) => answer.data.length === 0 && Boolean(answer.headers?.code);
      const subscription = this.subscribe(reply, {
        callback: (_, answer) => (answers.push(answer) === maxMessages || isStatus(answer)) && end(),
      });
      this.publish(subject, payload, { reply });
    });
  }

  flush() {
    return new Promise<void>((resolve, reject) => {
      if (!this.#pipe.isUp()) return reject(new Error("disconnected"));
      this.#flushes.add(reject);
      this.#pipe.up(() => this.#pipe.down(() => this.#flushes.delete(reject) && resolve()));
    });
  }

  async *status() {
    for (let entry = await this.#status.promise; ; entry = await entry.next) yield entry;
  }

  getServers() {
    return [];
  }

  /** A connection ends only with its process. */
  isClosed() {
    return false;
  }

  isDraining() {
    return false;
  }

  closed() {
    return new Promise(() => undefined);
  }

  #register(subscriber: Subscriber, subject: string) {
    this.#pipe.up(() => {
      this.#known.add(subscriber);
      this.#server.subscribersOf(subject).add(subscriber);
    });
  }

  #report(type: string) {
    const { resolve } = this.#status;
    this.#status = Promise.withResolvers();
    resolve({ type, next: this.#status.promise });
  }
}
