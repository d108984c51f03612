// Reports new messages of sessions to those who wait for them. One cursor serves all sessions of the stream, and exists
// only while somebody waits. A report is only a hint: its listener reads the message from the stream's leader.

import type { Log } from "@amqp/core/ports";
import {
  type Delivery,
  type Pulls,
  Reader,
  type ReaderSource,
  type StoredMessage,
  type Stream,
} from "@amqp/jetstream/internal";
import { untilDone } from "@amqp/jetstream/util";
import { Lifetime } from "@amqp/util";

/**
 * The cursor stays at least this long after the last wait. A longer time saves new cursors, and reads more unneeded
 * arrivals.
 */
const FOLLOW_MS = 60_000;
/** How far the cursor reads ahead. A larger window saves round trips and takes more memory. */
const WINDOW_BYTES: number = 256 * 1024;
/** A shorter delay resumes the reports sooner after an outage, and sends more failing requests during it. */
const RETRY_DELAY_MS = 500;

/** Gets each arrival. It is called without one when the cursor starts, because earlier arrivals were not reported. */
type Listener = (arrival?: Delivery) => void;

/** Converts a message that was read without a consumer. */
export function toDelivery(
  { subject, sequence, time, payload }: StoredMessage,
  deliverySequence = 0,
  attempts = 1,
): Delivery {
  return { subject, sequence, time, body: payload, deliverySequence, attempts, ackSubject: "", pending: 0 };
}

export class SessionArrivals {
  readonly #stream: Stream;
  readonly #pulls: Pulls<Delivery>;
  readonly #filter: string;
  readonly #log: Log;
  readonly #listeners: Map<string, Set<Listener>> = new Map();
  readonly #lifetime: Lifetime = new Lifetime();
  /** The time until which arrivals are followed, by the monotonic clock; 0 while there is no cursor. */
  #followUntil = 0;

  constructor(stream: Stream, pulls: Pulls<Delivery>, filter: string, log: Log) {
    this.#stream = stream;
    this.#pulls = pulls;
    this.#filter = filter;
    this.#log = log;
  }

  /**
   * Listens on one session's subject or, with a final `*`, on all of an entity. Returns a function that removes the
   * listener.
   */
  listen(subject: string, listener: Listener): () => void {
    const listeners = this.#listeners.getOrInsertComputed(subject, () => new Set()).add(listener);
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(subject);
    };
  }

  /** Reports arrivals for another minute. */
  follow(): void {
    const isFollowing = this.#followUntil > 0;
    this.#followUntil = performance.now() + FOLLOW_MS;
    if (!isFollowing) void this.#follow();
  }

  close(): void {
    this.#lifetime.end();
  }

  async #follow(): Promise<void> {
    const stream = this.#stream;
    const log = this.#log;
    const { signal } = this.#lifetime;
    const task = {
      name: "servicebus-session",
      failure: "a session cannot be read",
      delayMs: RETRY_DELAY_MS,
      log,
      signal,
    };
    const state = await untilDone(task, () => stream.state());
    if (state === undefined) return;
    const source: ReaderSource<Delivery> = {
      openCursor: (above) =>
        this.#pulls.openCursor(stream, [this.#filter], above, /* isReplaced */ true, /* withBodies */ false),
      nextAbove: (above) => stream.nextAbove(this.#filter, above),
      read: async (seq) => {
        const stored = await stream.get({ seq });
        return stored && toDelivery(stored);
      },
    };
    const sink = { room: () => WINDOW_BYTES, message: (message: Delivery) => this.#report(message) };
    const reader = new Reader(source, state.lastSequence, sink, log);
    reader.resume();
    for (const listeners of this.#listeners.values()) for (const listener of listeners) listener();
    while (performance.now() < this.#followUntil && !signal.aborted) await this.#lifetime.sleep(FOLLOW_MS);
    this.#followUntil = 0;
    reader.close();
  }

  #report(message: Delivery): void {
    const { subject } = message;
    for (const key of [subject, `${subject.slice(0, subject.lastIndexOf("."))}.*`])
      for (const listener of this.#listeners.get(key) ?? []) listener(message);
  }
}
