// Deletes the messages of one queue that are done with. Deleted one by one they cost nats-server more than all else that happens to
// them, while a purge of all up to one costs as much as two deletions. So they are purged where exactly they lie there, which is
// certain where
//   - this replica was given each of them, one after the other: the consumer numbers what it hands out, to whomever;
//   - the stream has nothing of the queue before the first of them;
//   - all of them are to be deleted.
// A purge also makes the server forget what was handed back and is not handed out again yet, until its ack wait is over. So there is
// none after a message was handed back, until that is deleted; and none beside other replicas, of whose messages nothing is known.
import type { PulledMessage } from "../../core/jetstream.ts";
import { unanswered } from "../nats/deletions.ts";
import type { Store } from "../nats/store.ts";

interface Removal {
  readonly sequence: number;
  /** By the monotonic clock: others may have the message then, or after the server was started again. */
  readonly deadline: number;
  readonly restarts: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** With fewer messages a purge costs more. */
const FEW = 4;
/** Milliseconds between two looks for the queue's first message, and that a message may wait to be handed back. */
const PAUSE = 1_000;
/** Messages of a run: more are forgotten, so that a client that keeps the first one for long does not fill the memory. */
const LONGEST = 10_000;

export class Removals {
  readonly #store: Store;
  readonly #subject: string;
  #waiting: Removal[] = [];
  #isRemoving: boolean = false;
  /** Messages that came one after the other, all for the first time, and whether each is deleted already. */
  #run: Map<number, boolean> = new Map<number, boolean>();
  /** The stream has nothing of the queue before the run. */
  #isFirst: boolean = false;
  #looked = Number.NEGATIVE_INFINITY;
  #isPurging: boolean = false;
  #handingBack: (() => void)[] = [];
  /** The consumer's number of what it handed out last, and the latest message that came for the first time. */
  #delivery = 0;
  #latest = 0;
  /** Of the server, until then: after a crash it may leave out some. */
  #restarts = 0;

  /** @param subject where the queue's messages lie, all that its consumer hands out and no others */
  constructor(store: Store, subject: string) {
    this.#store = store;
    this.#subject = subject;
  }

  /** To be told of each message that the consumer has handed out, in order. Of what it does not hear it takes for others'. */
  delivered({ sequence, deliverySequence, attempts }: PulledMessage): void {
    const isNew = attempts === 1;
    const { restarts } = this.#store;
    const isNext = deliverySequence === this.#delivery + 1 && restarts === this.#restarts;
    if (!isNext || (isNew && sequence <= this.#latest) || this.#run.size >= LONGEST) this.#interrupt();
    this.#delivery = deliverySequence;
    this.#restarts = restarts;
    if (!isNew) return;
    this.#latest = sequence;
    this.#run.set(sequence, false);
  }

  /** Has a message handed back, after the purge that is under way. Where that takes long, others may have the message by then. */
  handBack(give: () => void): void {
    this.#interrupt();
    if (this.#isPurging) this.#handingBack.push(give);
    else give();
  }

  /** Rejects where it was not answered within `patience` milliseconds. */
  remove(sequence: number, patience: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const { restarts } = this.#store;
      this.#waiting.push({ sequence, deadline: performance.now() + patience, restarts, resolve, reject });
      if (this.#isRemoving) return;
      this.#isRemoving = true;
      // With what else the client has settled in this turn.
      queueMicrotask(() => void this.#removeAll());
    });
  }

  /** What has come until now is deleted one by one, and later messages too while any of it is left. */
  #interrupt(): void {
    this.#run = new Map();
    this.#isFirst = false;
  }

  async #removeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      if (this.#waiting.length >= FEW && !this.#isFirst) await this.#look();
      const waiting = this.#waiting.filter((removal) => this.#isTimely(removal));
      this.#waiting = [];
      const last = this.#purgeable(waiting);
      const purged = waiting.filter(({ sequence }) => sequence <= last);
      const others = waiting.filter(({ sequence }) => sequence > last);
      await Promise.all([this.#purge(purged, last), ...others.map((removal) => this.#removeOne(removal))]);
    }
    this.#isRemoving = false;
  }

  /** A late one is told so. */
  #isTimely({ deadline, restarts, reject }: Removal): boolean {
    if (deadline > performance.now() && restarts === this.#store.restarts) return true;
    reject(unanswered());
    return false;
  }

  /** Up to where all that the stream has is to be deleted; 0 where that is not certain, or too little. */
  #purgeable(waiting: readonly Removal[]): number {
    if (waiting.length < FEW || !this.#isFirst || !this.#store.isAlone) return 0;
    const wanted = new Set(waiting.map(({ sequence }) => sequence));
    let [last, count] = [0, 0];
    for (const [sequence, isGone] of this.#run) {
      if (wanted.has(sequence)) [last, count] = [sequence, count + 1];
      else if (!isGone) break;
    }
    return count < FEW ? 0 : last;
  }

  /** Finds out whether the run begins with the queue's first message, or with what others have deleted before that. */
  async #look(): Promise<void> {
    const run = this.#run;
    if (performance.now() - this.#looked < PAUSE || !this.#store.isAlone) return;
    this.#looked = performance.now();
    const first = await this.#store.first(this.#subject).catch(() => undefined);
    // Where the stream's leader does not know a message of the run, there may be others that it does not know yet.
    if (run !== this.#run || first === undefined || !run.has(first)) return;
    this.#isFirst = true;
    forget(run, first);
  }

  async #purge(removals: readonly Removal[], last: number): Promise<void> {
    if (removals.length === 0) return;
    const run = this.#run;
    const since = performance.now();
    const patience = Math.min(...removals.map(({ deadline }) => deadline)) - since;
    this.#isPurging = true;
    try {
      await this.#store.removeUpTo(this.#subject, last, patience);
      forget(run, last + 1);
      for (const { resolve } of removals) resolve();
    } catch (error) {
      for (const { reject } of removals) reject(error);
    }
    this.#isPurging = false;
    const handingBack = this.#handingBack;
    this.#handingBack = [];
    if (performance.now() - since < PAUSE) for (const give of handingBack) give();
  }

  async #removeOne({ sequence, deadline, resolve, reject }: Removal): Promise<void> {
    const run = this.#run;
    try {
      await this.#store.remove(sequence, deadline - performance.now());
      if (run.has(sequence)) run.set(sequence, true);
      resolve();
    } catch (error) {
      reject(error);
    }
  }
}

/** Those before that one. */
function forget(run: Map<number, boolean>, before: number): void {
  for (const sequence of run.keys()) {
    if (sequence >= before) break;
    run.delete(sequence);
  }
}
