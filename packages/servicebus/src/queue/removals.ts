// Deletes the settled messages of one queue. Single deletions cost nats-server more than all other work on a message,
// while a purge up to a sequence costs as much as two deletions. So a range is purged if it certainly holds only
// settled messages:
//   - this gateway received them consecutively (the consumer numbers its deliveries across all gateways);
//   - the stream has no earlier message of the queue;
//   - all of them are to be deleted.
// A purge also makes the server forget pending redeliveries until their ack wait ends. So there is no purge between a
// NAK and the deletion of that message, and none while other gateways run, because their NAKs are unknown here. The
// server also requeues a message that it could not send to a pull, and presents it as a first delivery again.
import type { Delivery } from "@amqp/jetstream/internal";
import { unansweredDeletion } from "@amqp/jetstream/internal";
import type { Store } from "../nats/store.ts";
import { MOVED_RECORD_TTL_MS, type Records } from "./records.ts";

interface Removal {
  readonly sequence: number;
  /**
   * The deadline uses the monotonic clock. After the deadline, or a server restart, another client may hold the
   * message.
   */
  readonly deadline: number;
  readonly restarts: number;
  readonly mayPurge: boolean;
  readonly resolve: (existed: boolean) => void;
  readonly reject: (error: unknown) => void;
}

/** For fewer messages than this, single deletions are cheaper. */
const MIN_PURGE_MESSAGES = 4;
/**
 * A purge makes NATS recount every consumer of the stream, each at the cost of up to a block read, so it must save that
 * much.
 */
const PURGE_MESSAGES_PER_CONSUMER = 16;
/** The queue's own consumer, and that of due messages. */
const OWN_CONSUMERS = 2;
/** The minimum interval between two reads of the queue's first sequence. */
const HEAD_CHECK_INTERVAL_MS = 1_000;
/** A NAK that a purge delays for longer is dropped, because another client may hold the message by then. */
const MAX_NAK_DELAY_MS = 1_000;
/** Bounds the memory used while a client holds the first message of a run for long. */
const MAX_RUN_MESSAGES = 10_000;
/** The requests of other clients wait behind these. */
const MAX_CONCURRENT_DELETIONS = 2_048;

export class Removals {
  readonly #store: Store;
  readonly #subject: string;
  readonly #mayPurge: boolean;
  readonly #records: Records | undefined;
  #minPurgeMessages: number = MIN_PURGE_MESSAGES;
  #waiting: Removal[] = [];
  #isRemoving: boolean = false;
  /** The run: the sequences of consecutive first deliveries, and whether each message is already deleted. */
  #run: Map<number, boolean> = new Map<number, boolean>();
  /** The stream has no message of the queue before the run. */
  #isRunAtHead: boolean = false;
  #headCheckedAt = Number.NEGATIVE_INFINITY;
  #purging: Promise<void> | undefined;
  #suspensions = 0;
  #delayedNaks: (() => void)[] = [];
  /** The last delivery sequence, and the highest stream sequence of a first delivery or a NAK. */
  #delivery = 0;
  #latest = 0;
  /** How many of the next first deliveries may be requeued ones: one for each delivery that was not received here. */
  #doubtful = 0;
  /** The server's restart count at the last delivery. After a crash the consumer may skip messages. */
  #restarts = 0;

  /** @param mayPurge whether `subject` matches exactly the messages that the queue's consumer delivers */
  constructor(store: Store, subject: string, mayPurge: boolean = true, records?: Records) {
    this.#records = records;
    this.#mayPurge = mayPurge;
    this.#store = store;
    this.#subject = subject;
  }

  /**
   * Records a delivery. Must be called for each delivery, in order. A gap is a delivery to another gateway, or one that
   * the server took back.
   */
  delivered({ sequence, deliverySequence, attempts }: Delivery): void {
    const { restarts } = this.#store;
    const gap = deliverySequence - this.#delivery - 1;
    if (gap !== 0 || restarts !== this.#restarts || this.#run.size >= MAX_RUN_MESSAGES) this.#resetRun();
    if (gap > 0) this.#doubtful = Math.min(this.#doubtful + gap, MAX_RUN_MESSAGES);
    this.#delivery = deliverySequence;
    this.#restarts = restarts;
    if (attempts !== 1) return;
    // A requeued message says nothing about the messages between it and the next one, which a client may hold.
    if (this.#doubtful > 0 || sequence <= this.#latest) this.#resetRun();
    else this.#run.set(sequence, false);
    if (this.#doubtful > 0) this.#doubtful--;
    this.#latest = Math.max(this.#latest, sequence);
  }

  /**
   * Sends a NAK, after the purge in progress if there is one. No run begins below the message, so no purge precedes its
   * deletion.
   */
  requeue(sequence: number, nak: () => void): void {
    this.#resetRun();
    this.#latest = Math.max(this.#latest, sequence);
    if (this.#purging === undefined) nak();
    else this.#delayedNaks.push(nak);
  }

  /** Runs `work`, during which the server may requeue messages, after the purge in progress and before any other. */
  async suspendPurges(work: () => Promise<void>): Promise<void> {
    this.#suspensions++;
    try {
      if (this.#purging !== undefined) await this.#purging;
      await work();
    } finally {
      this.#suspensions--;
      this.#resetRun();
    }
  }

  /**
   * Deletes a message.
   * False if somebody else has certainly deleted the message. Rejects if the server does not answer in time.
   * @param heldMs the time since its delivery
   */
  remove(sequence: number, timeoutMs: number, heldMs: number = 0): Promise<boolean> {
    // Later, no record would tell which messages of a purge were missing.
    const mayPurge = heldMs < MOVED_RECORD_TTL_MS / 2;
    return new Promise((resolve, reject) => {
      const { restarts } = this.#store;
      this.#waiting.push({ sequence, deadline: performance.now() + timeoutMs, restarts, mayPurge, resolve, reject });
      if (this.#isRemoving) return;
      this.#isRemoving = true;
      // Batches the settlements of this tick.
      queueMicrotask(() => void this.#removeAll());
    });
  }

  /** The messages received so far are deleted singly, and so are later ones while any of those remain. */
  #resetRun(): void {
    this.#run = new Map();
    this.#isRunAtHead = false;
  }

  async #removeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      if (this.#waiting.length >= MIN_PURGE_MESSAGES && this.#mayPurge) await this.#checkHead();
      const waiting = this.#waiting.filter((removal) => this.#isTimely(removal));
      const last = this.#purgeable(waiting);
      const purged = waiting.filter(({ sequence }) => sequence <= last);
      const others = waiting.filter(({ sequence }) => sequence > last);
      this.#waiting = others.splice(MAX_CONCURRENT_DELETIONS);
      if (purged.length > 0) this.#purging = this.#purge(purged, last);
      await Promise.all([this.#purging, ...others.map((removal) => this.#removeOne(removal))]);
    }
    this.#isRemoving = false;
  }

  /** Rejects a removal that is no longer safe. */
  #isTimely({ deadline, restarts, reject }: Removal): boolean {
    if (deadline > performance.now() && restarts === this.#store.restarts) return true;
    reject(unansweredDeletion());
    return false;
  }

  /** The sequence up to which the queue can be purged; 0 if that is uncertain or not worthwhile. */
  #purgeable(waiting: readonly Removal[]): number {
    if (waiting.length < MIN_PURGE_MESSAGES || !this.#isRunAtHead || !this.#store.isAlone) return 0;
    if (this.#suspensions > 0) return 0;
    const wanted = new Set(waiting.filter(({ mayPurge }) => mayPurge).map(({ sequence }) => sequence));
    let last = 0;
    let count = 0;
    for (const [sequence, isGone] of this.#run) {
      if (wanted.has(sequence)) {
        last = sequence;
        count++;
      } else if (!isGone) break;
    }
    return count < this.#minPurgeMessages ? 0 : last;
  }

  /**
   * Checks what a purge costs, and whether the queue's first stored message is in the run. If a read fails, messages
   * are deleted singly.
   */
  async #checkHead(): Promise<void> {
    const run = this.#run;
    if (performance.now() - this.#headCheckedAt < HEAD_CHECK_INTERVAL_MS || !this.#store.isAlone) return;
    this.#headCheckedAt = performance.now();
    const consumers = await this.#store.consumers.count().catch(() => Number.POSITIVE_INFINITY);
    this.#minPurgeMessages = Math.max(MIN_PURGE_MESSAGES, (consumers - OWN_CONSUMERS) * PURGE_MESSAGES_PER_CONSUMER);
    if (this.#isRunAtHead) return;
    const first = await this.#store.first(this.#subject).catch(() => undefined);
    // A stream leader that knows no message of the run may be missing other messages too.
    if (run !== this.#run || first === undefined || !run.has(first)) return;
    this.#isRunAtHead = true;
    forget(run, first);
  }

  async #purge(removals: readonly Removal[], last: number): Promise<void> {
    const run = this.#run;
    const since = performance.now();
    const timeoutMs = Math.min(...removals.map(({ deadline }) => deadline)) - since;
    try {
      const { count, isRepeated } = await this.#store.removeUpTo(this.#subject, last, timeoutMs);
      forget(run, last + 1);
      if (isRepeated || count >= removals.length) for (const { resolve } of removals) resolve(true);
      else void this.#reportMissing(removals, removals.length - count);
    } catch (error) {
      for (const { reject } of removals) reject(error);
    }
    this.#purging = undefined;
    const delayedNaks = this.#delayedNaks;
    this.#delayedNaks = [];
    if (performance.now() - since < MAX_NAK_DELAY_MS) for (const nak of delayedNaks) nak();
  }

  /**
   * A purge tells only how many messages were missing. An operator's move leaves records, and a reset removes the
   * oldest messages.
   */
  async #reportMissing(removals: readonly Removal[], missing: number): Promise<void> {
    const ranked = await Promise.all(
      removals.map(async ({ sequence, resolve }) => {
        const record = await this.#records?.read(sequence).catch(() => undefined);
        return { resolve, rank: record?.state === "moved" ? 0 : sequence };
      }),
    );
    ranked.sort((one, other) => one.rank - other.rank);
    for (const [index, { resolve }] of ranked.entries()) resolve(index >= missing);
  }

  async #removeOne({ sequence, deadline, resolve, reject }: Removal): Promise<void> {
    const run = this.#run;
    try {
      const { count, isRepeated } = await this.#store.remove(sequence, deadline - performance.now());
      if (run.has(sequence)) run.set(sequence, true);
      resolve(count > 0 || isRepeated);
    } catch (error) {
      reject(error);
    }
  }
}

function forget(run: Map<number, boolean>, before: number): void {
  for (const sequence of run.keys()) {
    if (sequence >= before) break;
    run.delete(sequence);
  }
}
