// The client of one round. Each operation goes to a random gateway and is recorded in the round's ledger.
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Channel,
  type ChannelModel,
  type ConfirmChannel,
  connect,
  type Options,
  type Message as Received,
} from "amqplib";
import type { Gateway } from "../../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../../harness/gateways/http.ts";
import { PATIENCE, until } from "../../../harness/patience.ts";
import type { Random } from "../../../harness/random.ts";
import { Ledger, type Message } from "./ledger.ts";

export const BODY_BYTES = 10;
const RETRY_DELAY_MS = 100;
const POLL_INTERVAL_MS = 20;

interface Session {
  readonly connection: ChannelModel;
  readonly channel: ConfirmChannel;
  isOpen: boolean;
}

/** Who empties a queue at the end of the round. */
type Readers = "anybody" | "consumers" | "nobody";

type Publish = Parameters<Ledger["publishing"]>[0] & { readonly key?: string; readonly options?: Options.Publish };

export function bodyOf({ id }: Message): Buffer {
  return Buffer.from(`${id}`.padEnd(BODY_BYTES));
}

export class Client {
  readonly ledger: Ledger = new Ledger();
  readonly errors: string[] = [];
  /** Names the round's exchange and policy, and prefixes its queues. */
  readonly name: string;
  readonly #random: Random;
  readonly #gateways: () => readonly Gateway[];
  readonly #sessions: Map<Gateway, Session> = new Map();
  readonly #connections: ChannelModel[] = [];
  readonly #queues: Map<string, Readers> = new Map();
  /** The round's stream queue, the number of its messages that were read, and the session that reads on. */
  #stream: { readonly queue: string; next: number; reader?: Session } | undefined;
  readonly #policies: Set<string> = new Set();

  constructor(name: string, random: Random, gateways: () => readonly Gateway[]) {
    this.name = name;
    this.#random = random;
    this.#gateways = gateways;
  }

  fullName(queue: string): string {
    return `${this.name}.${queue}`;
  }

  async declareExchange(type: string, args: object = {}): Promise<void> {
    await (await this.#session()).channel.assertExchange(this.name, type, { arguments: args });
  }

  async declareQueue(queue: string, args: object = {}, readers: Readers = "anybody"): Promise<void> {
    this.#queues.set(queue, readers);
    await (await this.#session()).channel.assertQueue(this.fullName(queue), { arguments: args });
  }

  /** Declares a stream queue, and a consumer that follows it. */
  async declareStream(queue: string): Promise<void> {
    this.#stream = { queue, next: 0 };
    await (await this.#session()).channel.assertQueue(this.fullName(queue), {
      arguments: { "x-queue-type": "stream" },
    });
    await this.#follow();
  }

  async bind(queue: string, key = "", args: object = {}): Promise<void> {
    await (await this.#session()).channel.bindQueue(this.fullName(queue), this.name, key, args);
  }

  async setPolicy(route: string, queue: string, definition: object): Promise<void> {
    this.#policies.add(route);
    await this.#askPolicy("PUT", route, { pattern: `^${this.fullName(queue)}$`, definition });
  }

  async deletePolicy(route: string): Promise<void> {
    await this.#askPolicy("DELETE", route);
    this.#policies.delete(route);
  }

  /** Records a failure instead of throwing it. Resolves to whether the work succeeded. */
  async attempt(work: (session: Session) => Promise<unknown>): Promise<boolean> {
    try {
      await work(await this.#session());
      return true;
    } catch (error) {
      this.errors.push(String(error));
      await sleep(RETRY_DELAY_MS);
      return false;
    }
  }

  /** Publishes in bursts, one at a time, so that the order of the messages is known. */
  async fill(next: () => Publish): Promise<void> {
    for (let bursts = this.#random.integer(5, 15); bursts > 0; bursts--) {
      const burst = Array.from({ length: this.#random.integer(1, 5) }, next);
      await this.attempt(({ channel }) => Promise.all(burst.map((each) => this.#publish(channel, each))));
    }
  }

  /** Publishes on several connections at once, so that the order of the messages is unknown. */
  async rush(next: () => Publish): Promise<void> {
    this.ledger.isOrdered = false;
    const sessions: Session[] = [];
    for (let count = 0; count < 4; count++) await this.attempt(async (session) => sessions.push(session));
    const burst = ({ channel }: Session) =>
      Promise.all(Array.from({ length: 8 }, () => this.#publish(channel, next())));
    await Promise.all(sessions.map((session) => burst(session).catch((error) => this.errors.push(String(error)))));
  }

  /** Takes the first messages on random gateways, and requeues them in a random order. */
  async shuffle(queue: string): Promise<void> {
    const held: (() => Promise<unknown>)[] = [];
    for (let count = this.#random.integer(2, 6); count > 0; count--)
      await this.attempt(async ({ channel }) => {
        const message = await channel.get(this.fullName(queue));
        if (message === false) return;
        held.splice(this.#random.integer(0, held.length), 0, async () => {
          channel.nack(message);
          await channel.checkQueue(this.fullName(queue));
        });
      });
    for (const requeue of held) await requeue().catch((error) => this.errors.push(String(error)));
  }

  acknowledge(channel: Channel, queue: string, message: Received, outputs?: readonly Message[]): void {
    const { content, fields } = message;
    this.ledger.deliveries.push({
      id: Number(`${content}`),
      queue,
      redelivered: fields.redelivered,
      at: Date.now(),
      ...(outputs && { outputs }),
    });
    channel.ack(message);
  }

  /** Reads until the queues are empty and no message is owed, or the time is over. */
  async drain(): Promise<void> {
    const deadline = performance.now() + PATIENCE;
    const isWaiting = (): boolean => this.ledger.owed.length > 0 && performance.now() < deadline;
    const consume = (): Promise<boolean> => this.attempt((session) => this.#consume(session, isWaiting));
    if (this.#readBy("consumers").length > 0) while (isWaiting()) await consume();
    else if (this.#stream === undefined && this.#random.chance(0.5)) await consume();
    do {
      for (const queue of this.#readBy("anybody")) await this.#getAll(queue, deadline);
      await this.#follow();
      await sleep(POLL_INTERVAL_MS);
    } while (isWaiting());
    await this.#replay();
  }

  /** A fault may leave some of the round's topology behind. */
  async close(): Promise<void> {
    await this.attempt(async ({ channel }) => {
      for (const queue of this.#queues.keys()) await channel.deleteQueue(this.fullName(queue));
      if (this.#stream !== undefined) await channel.deleteQueue(this.fullName(this.#stream.queue));
      await channel.deleteExchange(this.name);
      for (const route of this.#policies) await this.deletePolicy(route);
    });
    // amqplib never answers a close that a lost connection interrupts.
    for (const connection of this.#connections) void connection.close().catch(() => undefined);
  }

  async #publish(channel: ConfirmChannel, { key = "", options, ...expected }: Publish): Promise<void> {
    const message = this.ledger.publishing(expected);
    const error = await new Promise((answered) =>
      channel.publish(this.name, key, bodyOf(message), { ...options, persistent: true }, answered),
    );
    if (error !== null && !String(error).includes("nacked")) throw error;
    message.outcome = error === null ? "confirmed" : "nacked";
  }

  async #consume(session: Session, isWaiting: () => boolean): Promise<void> {
    const { channel } = session;
    await channel.prefetch(this.#random.integer(1, 5));
    const queues = this.#readBy("anybody", "consumers");
    for (const queue of queues) {
      const received = (message: Received | null) => message && this.acknowledge(channel, queue, message);
      await channel.consume(this.fullName(queue), received, { consumerTag: queue });
    }
    while (session.isOpen && isWaiting()) await sleep(POLL_INTERVAL_MS);
    for (const queue of queues) await channel.cancel(queue);
  }

  #readBy(...readers: readonly Readers[]): string[] {
    return [...this.#queues].flatMap(([queue, who]) => (readers.includes(who) ? queue : []));
  }

  /** A consumer is replaced only when its connection has ended: through other faults it must go on by itself. */
  async #follow(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined || stream.reader?.isOpen === true) return;
    await this.attempt(async (session) => {
      await this.#read(session, stream.queue, stream.next, (offset, id) => {
        stream.next = offset + 1;
        this.ledger.deliveries.push({ id, queue: stream.queue, redelivered: false });
      });
      stream.reader = session;
    });
  }

  /** Reads the stream queue once more, from a random offset. */
  async #replay(): Promise<void> {
    if (this.#stream === undefined || this.#stream.next === 0) return;
    const { queue, next: end } = this.#stream;
    await this.attempt(async (session) => {
      let last = -1;
      await this.#read(session, queue, this.#random.integer(0, end - 1), (offset) => {
        last = offset;
      });
      await until(() => last >= end - 1 || !session.isOpen);
    });
  }

  async #read(
    { channel }: Session,
    queue: string,
    from: number,
    received: (offset: number, id: number) => void,
  ): Promise<void> {
    const entries: Ledger["reads"][number]["entries"] = [];
    this.ledger.reads.push({ from, entries });
    await channel.prefetch(this.#random.integer(1, 5));
    const deliver = (message: Received | null): void => {
      if (message === null) return;
      const entry = { offset: message.properties.headers?.["x-stream-offset"], id: Number(`${message.content}`) };
      entries.push(entry);
      received(entry.offset, entry.id);
      channel.ack(message);
    };
    await channel.consume(this.fullName(queue), deliver, { arguments: { "x-stream-offset": from } });
  }

  async #getAll(queue: string, deadline: number): Promise<void> {
    for (let isEmpty = false; !isEmpty && performance.now() < deadline;) {
      await this.attempt(async ({ channel }) => {
        const message = await channel.get(this.fullName(queue));
        if (message === false) isEmpty = true;
        else this.acknowledge(channel, queue, message);
      });
    }
  }

  async #askPolicy(method: string, route: string, policy?: object): Promise<void> {
    const http = new Http(managementUrl(await this.gateway()));
    const { status, body } = await http.ask(method, `${route}/%2F/${this.name}`, policy);
    if (status >= 300) throw new Error(`${method} ${route}: ${status} ${JSON.stringify(body)}`);
  }

  gateway(): Promise<Gateway> {
    return until(() => this.#gateways().length > 0 && this.#random.pick(this.#gateways()));
  }

  async #session(): Promise<Session> {
    const gateway = await this.gateway();
    const known = this.#sessions.get(gateway);
    if (known?.isOpen === true) return known;
    const failed = (error: unknown): void => void this.errors.push(String(error));
    const connection = (await connect(gateway.url, { noDelay: true })).on("error", failed);
    this.#connections.push(connection);
    const session = { connection, channel: await connection.createConfirmChannel(), isOpen: true };
    session.channel.on("error", failed).on("close", () => {
      session.isOpen = false;
    });
    this.#sessions.set(gateway, session);
    return session;
  }
}
