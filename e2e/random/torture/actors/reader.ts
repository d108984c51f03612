// A native reader of the stream, which knows nothing of AMQP: a durable consumer of everything, up to some seconds
// behind. The sequences of a stream have no gaps but what was removed: so it shows whether the trim ever took something
// that was wanted.
import { setTimeout as sleep } from "node:timers/promises";
import { AckPolicy, DeliverPolicy, type JsMsg } from "@nats-io/jetstream";
import type { Reading } from "../../../harness/laws/history.ts";
import type { NatsClient } from "../../../harness/nats/client.ts";
import type { Random } from "../../../harness/random.ts";

const NAME = "native-reader";
const BATCH = 500;
/** Longest that it is behind, milliseconds. */
const BEHIND = 4_000;
const PATIENCE = 60_000;
/** A killed server loses requests, and the client's own timeout would leave no time to repeat them. */
const ATTEMPT_TIMEOUT_MS = 10_000;

export class Reader {
  readonly #nats: NatsClient;
  readonly #random: Random;
  readonly #seen: Set<number> = new Set();
  /** The first sequence that the reader must receive. */
  #start = 1;
  #first = 0;
  #trims = 0;
  #isStopping: boolean = false;
  #reading: Promise<void> = Promise.resolve();

  private constructor(natsClient: NatsClient, random: Random) {
    this.#nats = natsClient;
    this.#random = random;
  }

  /** Reads the messages that are published from now on. */
  static async start(natsClient: NatsClient, random: Random): Promise<Reader> {
    const reader = new Reader(natsClient, random);
    const config = { durable_name: NAME, ack_policy: AckPolicy.Explicit, headers_only: true, max_ack_pending: -1 };
    const { delivered } = await insistent(() =>
      natsClient.manager.consumers.add(natsClient.streamName, {
        ...config,
        deliver_policy: DeliverPolicy.New,
        ack_wait: 10_000_000_000,
      }),
    );
    reader.#start = delivered.stream_seq + 1;
    reader.#reading = reader.#read();
    reader.#reading.catch(() => undefined); // `stop` throws the error
    return reader;
  }

  /** Reads what is left, and lets go of it. */
  async stop(): Promise<Reading> {
    this.#isStopping = true;
    await this.#reading;
    const { manager } = this.#nats;
    await insistent(() => manager.consumers.delete(this.#nats.streamName, NAME));
    const missing: number[] = [];
    const last = [...this.#seen].reduce((most, each) => Math.max(most, each), 0);
    for (let sequence = this.#start; sequence < last; sequence++) if (!this.#seen.has(sequence)) missing.push(sequence);
    return { read: this.#seen.size, missing, trims: this.#trims };
  }

  async #read(): Promise<void> {
    for (;;) {
      const messages = await this.#pull().catch(() => undefined);
      for (const { seq } of messages ?? []) this.#seen.add(seq);
      if (!this.#isStopping) await sleep(this.#random.integer(0, BEHIND));
      for (const message of messages ?? []) message.ack();
      const { first_seq } = (await insistent(() => this.#nats.manager.streams.info(this.#nats.streamName))).state;
      if (first_seq > this.#first) this.#trims++;
      this.#first = first_seq;
      if (!this.#isStopping || (messages !== undefined && messages.length > 0)) continue;
      const { num_pending, num_ack_pending } = await insistent(() =>
        this.#nats.manager.consumers.info(this.#nats.streamName, NAME),
      );
      if (num_pending + num_ack_pending === 0) return;
    }
  }

  async #pull(): Promise<readonly JsMsg[]> {
    const consumer = await insistent(() => this.#nats.stream.consumers.get(this.#nats.streamName, NAME));
    const messages: JsMsg[] = [];
    for await (const message of await consumer.fetch({ max_messages: BATCH, expires: 1_000 })) messages.push(message);
    return messages;
  }
}

/** NATS is killed now and then. */
export async function insistent<T>(ask: () => Promise<T>): Promise<T> {
  for (const end = performance.now() + PATIENCE; ; await sleep(250)) {
    try {
      const silence = sleep(ATTEMPT_TIMEOUT_MS, undefined, { ref: false });
      return await Promise.race([ask(), silence.then(() => Promise.reject(new Error("NATS does not answer")))]);
    } catch (error) {
      if (performance.now() > end) throw error;
    }
  }
}
