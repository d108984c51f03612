/**
 * Length limits with `drop-head`. Publishers store every message; the oldest are dropped before anybody could see them: before a get, a
 * count, a new subscription or new credit, and at the leader's next look.
 *
 * A message is dropped only for newer ones that were read from the stream, so every lag errs towards keeping it. The consumer's pending
 * count only saves that read: it counts twice under overlapping filters.
 */

import { atMost } from "../../util/at-most.ts";
import { dropHeadLimit } from "../policies/effective.ts";
import type { ConsumerState, PulledMessage } from "../ports/jetstream.ts";
import { Fetch } from "../storage/fetch.ts";
import { anyAbove } from "../storage/stream-search.ts";
import { Backlog, fits, type Size } from "./backlog.ts";
import { removeFromHead } from "./expire.ts";
import { ConsumerLag, Mutex, type QueueParts, untilAvailable } from "./operation.ts";

const BATCH_SIZE = 500;
/** Requeued messages are fetched together, to learn their sizes. */
const MAX_REQUEUED = 10_000;
/** How many confirmed messages a consumer's pending count is assumed to lack at most. */
const PENDING_LAG = 100;
/** New credit causes a check at most this often. */
const CREDIT_CHECK_INTERVAL_MS = 10;
/** A dead letter that cannot be stored must not block the queue's readers. */
const DEAD_LETTER_WAIT_MS = 1_000;
const SORT_WAIT_MS = 2_000;

export class LengthLimit {
  /** The lowest priority first: as in RabbitMQ, the head of the queue is dropped, which has the highest. */
  levels: readonly LengthLimit[] = [this];
  readonly #parts: QueueParts;
  readonly #queueMutex: Mutex;
  readonly #isGone: () => boolean;
  readonly #mutex: Mutex = new Mutex();
  readonly #backlog: Backlog = new Backlog();
  /** The stream is read up to this sequence. */
  #readTo = 0;
  /** The largest body seen here, which stands in for the unknown sizes of requeued messages. */
  #largestBytes = 0;
  /** So many requeued messages fitted before the backlog that ends at `readTo`. */
  #fitted: { readonly requeued: number; readonly readTo: number; readonly room: Size } | undefined;
  #checkedAt = 0;
  /** While a check for new credit is due: when it came, in milliseconds since the epoch. Later messages displace none. */
  #creditedAt: number | undefined;

  constructor(parts: QueueParts, queueMutex: Mutex, isGone: () => boolean) {
    this.#parts = parts;
    this.#queueMutex = queueMutex;
    this.#isGone = isGone;
  }

  observe({ body }: PulledMessage): void {
    if (body.length > this.#largestBytes) this.#largestBytes = body.length;
  }

  /** Drops what exceeds the limit, unless a consumer has credit for it. Undefined if the queue has no such limit. */
  enforce(): Promise<void> | undefined {
    const { dispatcher, options, name } = this.#parts;
    if (dropHeadLimit(dispatcher.policy) === undefined) return undefined;
    const own = this.#mutex.run(() => this.#enforce(() => dispatcher.hasCredit));
    // A replica that planned the same drop fetches the new head instead, and a reader must not overtake it. Waiting inside the
    // mutex would deadlock with that replica.
    return own.then(() => options.limitCheckedElsewhere?.(name));
  }

  /** Resolves when the checks that were started here have ended. */
  checked(): Promise<void> {
    return this.#mutex.run(async () => undefined);
  }

  /** The subscriptions had no credit until now: they must not get what was over the limit meanwhile. */
  credited(): void {
    const { dispatcher, options, name } = this.#parts;
    if (
      dropHeadLimit(dispatcher.policy) === undefined ||
      this.#creditedAt !== undefined ||
      performance.now() - this.#checkedAt < CREDIT_CHECK_INTERVAL_MS
    )
      return;
    // Also for a check that is under way, since the backlog that it reads is shared.
    for (const level of this.levels) level.#creditedAt = Date.now();
    const pulls = this.levels.map((level) => level.#parts.sharedPull);
    for (const pull of pulls) pull.hold();
    void this.#mutex
      .run(() => this.#enforce(() => false))
      .catch((err: unknown) => options.log.debug({ err, queue: name }, "the length limit was not checked"))
      .finally(() => {
        for (const level of this.levels) level.#creditedAt = undefined;
        for (const pull of pulls) pull.resume();
      });
  }

  /** The body bytes of the undelivered messages. Requeued ones are not included. */
  readyBytes(): Promise<number> {
    return this.#mutex.run(async () => {
      const { jetstream } = this.#parts;
      const until = await jetstream.lastSequence();
      let bytes = 0;
      for (const level of this.levels) {
        const state = await jetstream.consumerState(level.#parts.name);
        if (state === undefined) continue;
        await level.#read(state, until);
        bytes += level.#backlog.size.bytes;
      }
      return bytes;
    });
  }

  async #enforce(hasCredit: () => boolean): Promise<void> {
    const { name, dispatcher, options } = this.#parts;
    let room = dropHeadLimit(dispatcher.policy);
    if (room === undefined || hasCredit()) return;
    try {
      if (await this.#isFarBelow(room)) return;
      const mayDrop = async (): Promise<boolean> => !(await options.hasCreditElsewhere(name)) && !hasCredit();
      for (const level of this.levels) room = await level.#fit(room, mayDrop);
    } finally {
      this.#checkedAt = performance.now();
    }
  }

  async #isFarBelow(limit: Size): Promise<boolean> {
    if (Number.isFinite(limit.bytes) || limit.messages < PENDING_LAG) return false;
    const states = await Promise.all(
      this.levels.map((level) => this.#parts.jetstream.consumerState(level.#parts.name)),
    );
    return (
      states.reduce((sum, state) => sum + (state?.pending ?? 0) + (state?.ackPending ?? 0), PENDING_LAG) <=
      limit.messages
    );
  }

  /** Drops this level's excess. Resolves to the room that is left for higher levels. */
  async #fit(limit: Size, mayDrop: () => Promise<boolean>): Promise<Size> {
    const { jetstream, name, settlements, unacked, options } = this.#parts;
    const [until, elsewhere] = await Promise.all([
      jetstream.lastSequence(),
      options.unackedElsewhere(name),
      settlements.settled(),
    ]);
    const state = await jetstream.consumerState(name);
    if (state === undefined) return limit;
    const notHere = state.ackPending - unacked.knownAt(state.deliveredSequence);
    // Other replicas may have taken more since they answered.
    const since = notHere > elsewhere.size ? await options.unackedElsewhere(name) : [];
    const requeued = Math.max(0, notHere - new Set([...elsewhere, ...since]).size);
    await this.#read(state, until);
    const drop = this.#plan(limit, requeued, state.delivered);
    if (drop !== undefined && (await mayDrop())) await drop();
    const { messages, bytes } = this.#backlog.room(limit);
    // Under a byte limit the drop may have removed any number of the requeued messages.
    const kept = drop !== undefined && Number.isFinite(bytes) ? 0 : requeued;
    return { messages: Math.max(0, messages - kept), bytes };
  }

  #plan(limit: Size, requeued: number, delivered: number): (() => Promise<void>) | undefined {
    const { count, edge } = this.#backlog.excess(limit);
    // Requeued messages are older than all others.
    if (count > 0) return () => this.#dropUpTo(edge, requeued + count);
    const room = this.#backlog.room(limit);
    const fitted = this.#fitted;
    if (fits({ messages: requeued, bytes: requeued * this.#largestBytes }, room)) return undefined;
    if (fitted?.readTo === this.#readTo && fits(fitted.room, room) && requeued <= fitted.requeued) return undefined;
    return async () => {
      const dropped = await this.#drop(Math.min(requeued, MAX_REQUEUED), (fetched) => {
        const returned = new Backlog();
        for (const { sequence, body } of fetched) if (sequence <= delivered) returned.add(sequence, body.length);
        return returned.excess(room).edge;
      });
      this.#fitted = { requeued: requeued - dropped, readTo: this.#readTo, room };
    };
  }

  async #dropUpTo(edge: number, count: number): Promise<void> {
    let isPassed = false;
    const findEdge = (fetched: readonly PulledMessage[]): number => {
      isPassed = (fetched.at(-1)?.sequence ?? edge) >= edge;
      return edge;
    };
    // Messages that no binding holds are fetched too, and do not count.
    for (let left = count; !isPassed && !this.#isGone() && !this.#parts.dispatcher.isCongested; )
      left -= await this.#drop(Math.max(1, Math.min(left, BATCH_SIZE)), findEdge);
  }

  async #drop(count: number, findEdge: (fetched: readonly PulledMessage[]) => number): Promise<number> {
    await untilAvailable(this.#parts);
    const { expired, returned } = await removeFromHead(this.#parts, this.#queueMutex, this.#isGone, count, findEdge);
    // Another replica may have planned the same drop, and returned the neighbours of these messages in another order.
    const { options, name } = this.#parts;
    if (returned.length > 0 && !options.isAlone()) await atMost(SORT_WAIT_MS, options.recover(name));
    await atMost(DEAD_LETTER_WAIT_MS, this.#parts.dispatcher.lettersSent());
    return expired;
  }

  async #read({ filters, delivered }: ConsumerState, until: number): Promise<void> {
    const { jetstream, dispatcher } = this.#parts;
    this.#backlog.removeUpTo(delivered);
    this.#readTo = Math.max(this.#readTo, delivered);
    const hasMore = (): Promise<boolean> => anyAbove(jetstream, filters, this.#readTo, until);
    if (this.#readTo >= until || !(await hasMore())) return;
    const cursor = await jetstream.openCursor(filters, this.#readTo);
    const fetch = new Fetch(
      (sink) => cursor.openPull(sink),
      () => undefined,
    );
    const lag = new ConsumerLag(jetstream, until);
    try {
      while (this.#readTo < until) {
        const { messages, reason } = await fetch.request(BATCH_SIZE);
        for (const message of messages) {
          if (message.sequence > until || message.time >= (this.#creditedAt ?? Number.POSITIVE_INFINITY)) return;
          if (message.sequence <= this.#readTo) continue;
          if (await dispatcher.bindingFilter.decide(message)) this.#backlog.add(message.sequence, message.body.length);
          this.observe(message);
          this.#readTo = message.sequence;
        }
        if (reason === "gone" || reason === "lost" || (reason !== undefined && !(await lag.isBehind(hasMore)))) return;
      }
    } finally {
      void fetch
        .close()
        .catch(() => undefined)
        .then(() => cursor.close());
    }
  }
}
