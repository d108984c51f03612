// Pulls only the messages of a queue that match a JMS selector. It finds them by reading the stream, which disturbs no
// other receiver. Only the queue's JetStream consumer can lock a message, so it then pulls past the messages ahead of
// the matches, and returns those uncounted and in order.

import type { Message } from "@amqp/codec10";
import type { Delivery, DeliverySink } from "@amqp/jetstream/internal";
import { Fetch, MAX_BROWSED_BYTES } from "@amqp/jetstream/internal";
import { Lifetime, sleep } from "@amqp/util";
import { readMessage } from "../message.ts";
import type { Store } from "../nats/store.ts";
import { MAX_TRANSIT_MS, type Queue } from "./queue.ts";

const PAGE_MESSAGES = 100;
/** Bounds the matches of one pass, and each of its pulls. */
const MAX_PASS_BYTES: number = 8 * 1024 * 1024;
/** Each read returns a whole message. */
const CONCURRENT_READS = 4;
/** Bounds the work of one pass. */
const MAX_PASSED_MESSAGES = 10_000;
const MIN_POLL_INTERVAL_MS = 10;
const MAX_POLL_INTERVAL_MS = 250;
/** The longest wait before a missed match is tried again, as a multiple of the duration of the pass. */
const MISSED_RETRY_FACTOR = 4;
/** Like {@link MISSED_RETRY_FACTOR}, but for matches that are too far back in the queue. */
const UNREACHED_RETRY_FACTOR = 20;

type Result = "delivered" | "empty" | "lost" | "gone";

export class SelectingPull {
  readonly #queue: Queue;
  readonly #store: Store;
  readonly #selects: (message: Message) => boolean;
  readonly #sink: DeliverySink & { readonly isDetached: boolean };
  /** The matches that may still be stored, by ascending sequence, each with the earliest time of the next attempt. */
  readonly #matches: Map<number, number> = new Map();
  #readUpTo = 0;
  /** The size of the largest message that was read lately. */
  #largestBytes = 1;
  /** The matches from this sequence on were too far back, and are not tried until that time. */
  #unreached: { readonly from: number; readonly until: number } | undefined;
  #run: number;
  #requested = 0;
  #waits: boolean = false;
  #pause: Lifetime | undefined;
  #serving: Promise<void> = Promise.resolve();

  constructor(
    queue: Queue,
    store: Store,
    selects: (message: Message) => boolean,
    sink: DeliverySink & { readonly isDetached: boolean },
  ) {
    this.#queue = queue;
    this.#store = store;
    this.#selects = selects;
    this.#sink = sink;
    this.#run = queue.run;
  }

  request(count: number, wait: boolean): void {
    if (this.#requested === 0) this.#serving = this.#serving.then(() => this.#serve());
    this.#requested += count;
    this.#waits = wait;
  }

  /** Ends the requests after one more look at the queue. The pull can then be used again. */
  finish(): Promise<void> {
    this.#waits = false;
    this.#pause?.end();
    return this.#serving;
  }

  async #serve(): Promise<void> {
    let pauseMs = MIN_POLL_INTERVAL_MS;
    while (this.#requested > 0 && !this.#sink.isDetached) {
      await this.#sink.ready?.();
      const isLast = !this.#waits;
      const result = await this.#deliverMatches().catch(async (error: unknown) => {
        this.#store.log.debug({ err: error, entity: this.#queue.name }, "a selector could not read its queue");
        await sleep(MAX_POLL_INTERVAL_MS);
        return "lost" as const;
      });
      if (result === "delivered") pauseMs = MIN_POLL_INTERVAL_MS;
      else if (result === "empty" && this.#waits) {
        this.#pause = new Lifetime();
        await this.#pause.sleep(pauseMs);
        pauseMs = Math.min(2 * pauseMs, MAX_POLL_INTERVAL_MS);
      }
      if (result === "lost" || result === "gone" || (isLast && !this.#waits)) {
        const missing = this.#requested;
        this.#requested = 0;
        if (missing > 0) this.#sink.ended(missing, result === "delivered" ? "empty" : result);
      }
    }
  }

  get #fitting(): number {
    return Math.ceil(MAX_PASS_BYTES / this.#largestBytes);
  }

  /** The matches that the next pass may deliver. */
  get #wanted(): number {
    return Math.min(this.#requested, this.#fitting);
  }

  async #deliverMatches(): Promise<Result> {
    const queue = this.#queue;
    if (this.#run !== queue.run) {
      // A restarted server may use the sequences of lost messages again.
      this.#run = queue.run;
      this.#readUpTo = 0;
      this.#matches.clear();
    }
    const free = await this.#freeAmong(
      [...this.#matches].flatMap(([each, at]) => (at <= performance.now() ? each : [])),
    );
    for (let read = 0; free.length < this.#wanted && !this.#sink.isDetached; read += PAGE_MESSAGES) {
      // A match does not wait for later ones that its pass could not reach.
      if (free.length > 0 && read >= MAX_PASSED_MESSAGES) break;
      const page = await this.#store.browse(queue.active, this.#readUpTo + 1, PAGE_MESSAGES);
      if (page.length === 0) break;
      const kept = this.#matches.size > 0 ? this.#largestBytes : 1;
      this.#largestBytes = Math.max(kept, ...page.map(({ payload }) => payload.length));
      const found = page.filter(({ payload }) => this.#selects(readMessage(payload))).map(({ sequence }) => sequence);
      for (const sequence of found) this.#matches.set(sequence, 0);
      this.#readUpTo = page.at(-1)?.sequence ?? 0;
      free.push(...(await this.#freeAmong(found)));
      // A short page is the end. Waiting for an empty one could take for ever in a busy queue.
      const bytes = page.reduce((sum, { payload }) => sum + payload.length, 0);
      if (page.length < PAGE_MESSAGES && bytes < MAX_BROWSED_BYTES) break;
    }
    if (free.length === 0 || this.#sink.isDetached) return "empty";
    return await queue.passes.run("", () => this.#pass(new Set(free.slice(0, this.#wanted))));
  }

  /** The first of these matches that no client holds. Forgets those that were settled or deferred. */
  async #freeAmong(sequences: readonly number[]): Promise<number[]> {
    const { subject, records, settlement } = this.#queue;
    const { from = 0, until = 0 } = this.#unreached ?? {};
    const end = performance.now() < until ? from : Number.POSITIVE_INFINITY;
    const others = sequences.filter((sequence) => sequence < end && settlement.holderOf(sequence) === undefined);
    if (others.length === 0) return [];
    // The consumer does not deliver a message that a silent gateway holds, so an incomplete answer only costs a pass.
    const held = new Set((await this.#store.holders.heldAnywhere(subject, others, { graceMs: 0 })).held);
    const free: number[] = [];
    const unheld = others.filter((sequence) => !held.has(sequence));
    while (unheld.length > 0 && free.length < this.#wanted) {
      const some = unheld.splice(0, CONCURRENT_READS);
      await Promise.all(
        some.map(async (sequence) => {
          const isGone = (await this.#store.get({ seq: sequence })) === undefined;
          if (isGone || (await records.read(sequence))?.state === "deferred") this.#matches.delete(sequence);
        }),
      );
      free.push(...some.filter((sequence) => this.#matches.has(sequence)));
    }
    return free;
  }

  async #pass(wanted: Set<number>): Promise<Result> {
    const queue = this.#queue;
    const { run, options } = queue;
    const last = Math.max(...wanted);
    const start = performance.now();
    const elapsedMs = (): number => performance.now() - start;
    const passed: Pick<Delivery, "sequence" | "ackSubject">[] = [];
    // JetStream redelivers in the order of the returns, so a pass that ended among the redeliveries would rotate them.
    let isBeyond = false;
    let result: Result = "empty";
    const sort = (message: Delivery): void => {
      const { sequence, ackSubject, attempts } = message;
      isBeyond ||= attempts === 1 && sequence >= last;
      if (wanted.delete(sequence)) {
        result = "delivered";
        this.#requested--;
        this.#sink.message(message);
      } else passed.push({ sequence, ackSubject });
    };
    const fetch = new Fetch<Delivery>((sink) => queue.pull(sink), sort);
    try {
      while (!isBeyond && passed.length < MAX_PASSED_MESSAGES && elapsedMs() < options.lockDuration / 2) {
        const count = passed.length > 0 ? PAGE_MESSAGES : Math.min(wanted.size || 1, PAGE_MESSAGES);
        const askedAt = performance.now();
        const { messages, reason } = await fetch.request(Math.min(count, this.#fitting));
        // A lock must end before the ack wait, which began when NATS sent the message.
        if (performance.now() - askedAt < MAX_TRANSIT_MS) messages.forEach(sort);
        else passed.push(...messages);
        if (reason !== undefined) return reason === "lost" || reason === "gone" ? reason : result;
      }
      if (!isBeyond && wanted.size > 0) {
        const text = "a selector cannot reach its messages behind so many others: receive those, or use a topic";
        if (this.#unreached === undefined) this.#store.log.warn({ entity: queue.name, messages: passed.length }, text);
        this.#unreached = {
          from: Math.min(...wanted),
          until: performance.now() + elapsedMs() * UNREACHED_RETRY_FACTOR,
        };
      }
      return result;
    } finally {
      await fetch.close();
      // The delay is random, because another gateway's pass may have held the missed messages.
      const retryAt = performance.now() + elapsedMs() * MISSED_RETRY_FACTOR * Math.random();
      for (const sequence of wanted) this.#matches.set(sequence, retryAt);
      // Any later, another client may hold them.
      if (run === queue.run && elapsedMs() < options.lockDuration)
        await queue.requeueAll(passed.sort((one, other) => one.sequence - other.sequence));
    }
  }
}
