/**
 * The one pull that all subscriptions of a queue in this process share.
 *
 *   idle         nothing is requested
 *   pulling      messages are requested
 *   draining     the pull is being ended; what still arrives is dispatched or requeued
 *   paused       get, purge, recovery, or a lost connection keeps it from requesting
 *   deleted      the queue is deleted, or closed
 *
 * It requests what the subscriptions have credit for, and the next pull begins only after everything requeued by the last
 * one is back in the queue. `BatchSize` keeps it from one request a message. `Fetch` (`core/storage/fetch.ts`) is a separate pull that
 * takes what is ready and does not wait.
 */
import type { JetStream, Pull, PulledMessage, PullSink } from "../ports/jetstream.ts";

export type PullState = "idle" | "pulling" | "taking back" | "paused" | "gone";

/** Receives the messages of the shared pull. */
export interface PullHandler {
  /** Deliveries that the subscriptions can take now. */
  readonly capacity: number;
  readonly hasCredit?: boolean;
  /** There is capacity after there was none. Called before anything is requested. */
  credited?(): void;
  /** A message arrived: it is delivered, acknowledged or refused ({@link PullGeneration.refuse}). */
  arrived(message: PulledMessage, pull: PullGeneration): void;
  /** The same for a message that was read ahead. */
  dispatch(message: PulledMessage, pull: PullGeneration): void;
  /** Resolves when everything that arrived is delivered, acknowledged or refused. */
  dispatched(): Promise<void>;
  /** A pull is about to end: nothing is requeued before {@link drained}. */
  draining(): void;
  /**
   * The pull has ended and everything that arrived is handled. Resolves when what was requeued is back in the queue.
   */
  drained(pull: PullGeneration): Promise<void>;
  /** Resolves when what was requeued is back in the queue; undefined if it is. */
  requeued(): Promise<void> | undefined;
  /** A pull was ended before everything that it requested arrived: some of it may be lost. */
  abandoned(): void;
  /** JetStream lost the requests while connected (its leader changed): what was on its way is lost. */
  lost(): void;
}

/**
 * When to try again after a pull was lost though the connection was not: JetStream's adapter waits before it reports
 * that.
 */
const AFTER_LOSS = 50;
/**
 * And after JetStream reported the consumer deleted: the topology will say so too, unless the queue is declared again.
 */
const AFTER_GONE = 5_000;

/** One pull from its start to its end. */
export class PullGeneration implements PullSink {
  readonly #sharedPull: SharedPull;
  readonly pull: Pull;
  /** Requested and not arrived. */
  outstanding = 0;
  /** Since when a request has been waiting without a break, milliseconds since the epoch. */
  waitingSince = 0;
  /**
   * Messages for which no subscription had credit, in order of arrival; all that arrive after the first are refused
   * too, to keep that order.
   */
  refused: PulledMessage[] = [];
  /** See `Pull.probe`. */
  isProbing: boolean = false;
  /** Refuse everything, whoever has credit. */
  refusesAll: boolean = false;
  /** JetStream forgot the requests. */
  lost: boolean = false;
  /**
   * The lease lapsed or the connection was lost: what was requested before may be another replica's when it arrives.
   */
  isVoid: boolean = false;

  constructor(sharedPull: SharedPull, open: (sink: PullSink) => Pull) {
    this.#sharedPull = sharedPull;
    this.pull = open(this);
  }

  request(count: number): void {
    if (this.outstanding === 0) this.waitingSince = Date.now();
    this.outstanding += count;
    this.pull.request(count, true);
  }

  /** Requests only messages that are ready now. */
  take(count: number, waitingSince: number): void {
    this.waitingSince = waitingSince;
    this.outstanding += count;
    this.pull.request(count, false);
  }

  probe(): void {
    this.isProbing = true;
    this.pull.probe();
  }

  /** No subscription can take it: nothing is requested until it is back in the queue. */
  refuse(message: PulledMessage): void {
    this.refused.push(message);
    if (this.refused.length === 1) this.#sharedPull.refused(this);
  }

  /** A message that arrived took no credit: another one may be requested. */
  passed(): void {
    this.#sharedPull.wanted();
  }

  message(message: PulledMessage): void {
    this.outstanding--;
    this.#sharedPull.arrived(message, this);
  }

  ended(missing: number, reason: "empty" | "expired" | "gone" | "lost"): void {
    const wasProbing = this.isProbing;
    this.isProbing = false;
    if (!wasProbing) this.outstanding -= missing;
    this.#sharedPull.ended(this, reason, wasProbing);
  }
}

/** Decides when the pulls of a queue's priority levels request messages. */
export interface PullScheduler {
  wanted(): void;
  arrived(): void;
}

/** See `read-ahead.ts`. */
interface ReadAhead {
  take(count: number): readonly PulledMessage[] | Promise<void> | undefined;
  giveBack(): Promise<void> | undefined;
  drop(): void;
  close(): Promise<void>;
}

export class SharedPull {
  readonly #queue: string;
  readonly #jetstream: JetStream;
  readonly #handler: PullHandler;
  readonly #batchSize: BatchSize = new BatchSize();
  readonly #sorted: () => Promise<void> | undefined;
  readonly #readAhead: ReadAhead;
  readonly #pump: () => void;
  #pull: PullGeneration | undefined;
  /** The one that is being ended: it may still fetch what was on its way. */
  #ending: PullGeneration | undefined;
  #draining: Promise<void> | undefined;
  #scheduler: PullScheduler | undefined;
  #pauses = 0;
  #isUnavailable: boolean = false;
  #isDeleted: boolean = false;
  #hadCapacity: boolean = false;
  #pumping: boolean = false;
  #retry: NodeJS.Timeout | undefined;

  /** `sorted`: see `RequeueOrder.sorted`. */
  constructor(
    queue: string,
    jetstream: JetStream,
    handler: PullHandler,
    sorted: () => Promise<void> | undefined,
    readAhead: ReadAhead,
  ) {
    this.#readAhead = readAhead;
    this.#sorted = sorted;
    this.#queue = queue;
    this.#jetstream = jetstream;
    this.#handler = handler;
    this.#pump = () => {
      this.#pumping = false;
      this.#request();
    };
  }

  get state(): PullState {
    if (this.#isDeleted) return "gone";
    if (this.#draining !== undefined) return "taking back";
    if (this.#pauses > 0 || this.#isUnavailable) return "paused";
    return this.#pull !== undefined && this.#pull.outstanding > 0 ? "pulling" : "idle";
  }

  /**
   * There may be capacity: requests before this tick ends, once for any number of calls, also by thousands of commands that came in
   * one piece.
   */
  wanted(): void {
    this.#scheduler?.wanted();
    if (this.#pumping || this.#scheduler !== undefined) return;
    this.#pumping = true;
    process.nextTick(this.#pump);
  }

  /** From now on messages are requested only by {@link take}. */
  scheduleBy(scheduler: PullScheduler): void {
    this.#scheduler = scheduler;
    if (this.#pull !== undefined) this.#begin(this.#pull);
    this.wanted();
  }

  get isAwaitingMessages(): boolean {
    return this.#pull !== undefined && this.#pull.outstanding > 0;
  }

  /** The latest {@link take} emptied the queue, and JetStream has reported no message since. */
  get isEmpty(): boolean {
    return this.#isDeleted || (this.#pull?.isProbing === true && this.#draining === undefined);
  }

  /** Requests up to `count` ready messages. False if that is not possible now; the scheduler is called when it may be. */
  take(count: number, waitingSince: number): boolean {
    if (this.#isBlocked || this.#handler.capacity === 0) return false;
    const pull = this.#openInOrder();
    pull?.take(count, waitingSince);
    return pull !== undefined;
  }

  /** To be called before messages are requeued, because a probe would change their order. */
  endProbe(): void {
    if (this.#pull?.isProbing === true) this.#begin(this.#pull);
  }

  subscriptionAdded(): void {
    this.#batchSize.reset();
    this.wanted();
  }

  /** A subscription ended, or takes less: ends a pull that has more requested than there is credit for, and requests anew. */
  subscriptionsReduced(): void {
    this.#batchSize.reset();
    const pull = this.#pull;
    const { capacity } = this.#handler;
    if (pull !== undefined && pull.outstanding > capacity) this.#begin(pull);
    if (capacity === 0) this.endProbe();
    this.wanted();
  }

  get isDraining(): boolean {
    return this.#draining !== undefined;
  }

  /** Resolves when no pull is being ended. */
  async drained(): Promise<void> {
    while (this.#draining !== undefined) await this.#draining;
  }

  /** Ends the pull and requests nothing until {@link resume}. Resolves when nothing more can arrive. */
  async pause(): Promise<void> {
    this.#pauses++;
    await Promise.all([this.#readAhead.giveBack(), this.#endPull()]);
  }

  async #endPull(): Promise<void> {
    if (this.#pull !== undefined) this.#begin(this.#pull);
    await this.drained();
  }

  /** As {@link pause}, but what is requested still arrives. */
  hold(): void {
    this.#pauses++;
  }

  resume(): void {
    this.#pauses--;
    this.wanted();
  }

  /** Disconnected: a request on its way would arrive before it is known what JetStream forgot. */
  disconnected(): void {
    this.#isUnavailable = true;
    this.#void();
  }

  /** The lease lapsed: nothing is requested until {@link reconnected}, and what still arrives is ignored. */
  leaseLost(): void {
    this.#isUnavailable = true;
    this.#void();
    if (this.#pull !== undefined) this.#begin(this.#pull);
  }

  #void(): void {
    this.#readAhead.drop();
    for (const pull of [this.#pull, this.#ending]) if (pull !== undefined) pull.isVoid = true;
  }

  reconnected(): void {
    this.#isUnavailable = false;
    if (this.#pull?.lost) this.#begin(this.#pull);
    this.wanted();
  }

  /** For good. Resolves when nothing more can arrive. */
  async end(): Promise<void> {
    this.#isDeleted = true;
    clearTimeout(this.#retry);
    await Promise.all([this.#readAhead.close(), this.#endPull()]);
  }

  /** Of {@link PullGeneration} only. */
  arrived(message: PulledMessage, pull: PullGeneration): void {
    this.#scheduler?.arrived();
    this.#handler.arrived(message, pull);
    this.wanted();
  }

  /** Of {@link PullGeneration} only. */
  refused(pull: PullGeneration): void {
    if (pull === this.#pull) this.#begin(pull);
  }

  /** Of {@link PullGeneration} only. */
  ended(pull: PullGeneration, reason: "empty" | "expired" | "gone" | "lost", wasProbing: boolean): void {
    if (reason === "expired" || reason === "empty") {
      const isEmptied = this.#scheduler !== undefined && !wasProbing && pull.outstanding <= 0;
      if (isEmptied && !this.#isBlocked && this.#handler.requeued() === undefined) pull.probe();
      this.wanted();
      return;
    }
    pull.lost = true;
    if (this.#isDeleted || this.#retry !== undefined) return;
    this.#retry = setTimeout(
      () => {
        this.#retry = undefined;
        if (!this.#pull?.lost || this.#isUnavailable) return;
        if (reason === "lost") this.#handler.lost();
        else this.#begin(this.#pull);
      },
      reason === "gone" ? AFTER_GONE : AFTER_LOSS,
    );
    this.#retry.unref();
  }

  get #isBlocked(): boolean {
    return (
      this.#draining !== undefined ||
      this.#pauses > 0 ||
      this.#isUnavailable ||
      this.#isDeleted ||
      this.#pull?.lost === true
    );
  }

  #request(): void {
    if (this.#scheduler !== undefined || this.#isUnavailable || this.#isDeleted) return;
    const { capacity } = this.#handler;
    // Also during a pause: reported later, the credit would seem younger than the messages that were published for it.
    if (capacity > 0 && !this.#hadCapacity) this.#handler.credited?.();
    this.#hadCapacity = capacity > 0 || (this.#hadCapacity && this.#handler.hasCredit === true);
    if (this.#isBlocked) return;
    const more = this.#batchSize.more(capacity, this.#pull?.outstanding ?? 0);
    const pull = more > 0 ? this.#openInOrder() : undefined;
    if (pull === undefined) return;
    const ahead = this.#readAhead.take(more);
    if (ahead === undefined) pull.request(more);
    else if (ahead instanceof Promise) void ahead.then(() => this.wanted());
    else {
      pull.waitingSince = Date.now();
      for (const message of ahead) this.#handler.dispatch(message, pull);
      this.wanted();
    }
  }

  /** Undefined until requeued messages are back in their places. */
  #openInOrder(): PullGeneration | undefined {
    const requeued = (this.#pull?.outstanding ?? 0) === 0 ? this.#handler.requeued() : undefined;
    const ready = requeued ?? this.#sorted();
    if (ready !== undefined) {
      void ready.then(() => this.wanted());
      return undefined;
    }
    this.#pull ??= new PullGeneration(this, (sink) => this.#jetstream.openPull(this.#queue, sink));
    return this.#pull;
  }

  #begin(pull: PullGeneration): void {
    if (this.#draining !== undefined) return;
    this.#ending = pull;
    this.#draining = this.#drain(pull).finally(() => {
      this.#ending = undefined;
      this.#draining = undefined;
      this.wanted();
    });
  }

  async #drain(pull: PullGeneration): Promise<void> {
    this.#handler.draining();
    // A lost pull, or one while disconnected, returns nothing: recovery finds what was on its way.
    await pull.pull.drain().catch(() => undefined);
    this.#pull = undefined;
    await this.#handler.dispatched();
    await this.#handler.drained(pull).catch(() => undefined);
    // A recovery pauses the queue, and finds by itself what is missing: it must not lead to another one.
    if (pull.outstanding > 0 && this.#pauses === 0) this.#handler.abandoned();
  }
}

/**
 * The most that is requested and not arrived, whatever the credit: a cancelled consumer may have to requeue all of it.
 */
export const MAX_OUTSTANDING = 2_000;

export class BatchSize {
  #largest = 0;

  /** The subscriptions changed: their former capacity says nothing now. */
  reset(): void {
    this.#largest = 0;
  }

  /**
   * How many more to request. `room`: deliveries that the subscriptions can take; `outstanding`: requested and not
   * arrived. All that is missing when nothing is outstanding, so that a prefetch of 1 works; otherwise only when half
   * of the largest capacity seen is free.
   */
  more(room: number, outstanding: number): number {
    const wanted = Math.min(room, MAX_OUTSTANDING);
    if (wanted > this.#largest) this.#largest = wanted;
    const missing = wanted - outstanding;
    if (missing <= 0) return 0;
    return outstanding === 0 || missing * 2 >= this.#largest ? missing : 0;
  }
}
