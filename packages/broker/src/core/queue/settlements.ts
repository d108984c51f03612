/**
 * Acknowledging and requeueing the messages of one queue.
 *
 * Naks are sent in ascending order, since JetStream redelivers in the order of the naks, and not while a pull is
 * drained, which would receive some of them again. Without the lease or the connection they are postponed; they are dropped
 * where another replica has recovered the queue meanwhile. An ack can be lost with the server that received it: the latest
 * ones are remembered and sent again (`RecentAcks`). What a client receives without acknowledgement is acknowledged after it
 * was written to the client.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { JetStream, Settlement } from "../ports/jetstream.ts";

/** A message that can be acknowledged: as it was pulled, or as an unacknowledged delivery. */
export interface Ackable {
  readonly sequence: number;
  readonly ackSubject: string;
}

/** How often JetStream is asked whether it has processed everything before that is assumed. */
const PROOFS = 5;

export class Settlements {
  /** Messages that this replica has removed from the queue, for any reason. */
  removed: number = 0;
  readonly #queue: string;
  readonly #jetstream: JetStream;
  readonly #holdsLease: () => boolean;
  readonly #beforeNaks: () => Promise<void> | undefined;
  readonly #afterNaks: (naks: readonly Ackable[]) => void;
  readonly #flush: () => void;
  /** Naks of this tick, or since {@link postponeNaks}. */
  #naks: Ackable[] = [];
  #naksPostponed: boolean = false;
  /** While naks wait for {@link #beforeNaks}. */
  #waiting: Promise<void> | undefined;
  /** Decided while disconnected, or without the lease. */
  #postponed: { readonly what: Ackable; readonly how: Settlement }[] = [];
  #isDisconnected: boolean = false;
  readonly #recentAcks: RecentAcks = new RecentAcks();
  /** Rises when another server leads the consumer. */
  #era = 0;
  /**
   * Rises with everything that is sent, and with everything that may have undone it; and up to where JetStream has
   * processed it.
   */
  #sent = 0;
  #processedTo = 0;
  /** {@link #sent} after the latest naks. */
  #nakked = 0;
  /** While JetStream is asked whether it has processed them. */
  #proving: Promise<void> | undefined;
  /** Deliveries without acknowledgement of this turn of the event loop. */
  #delivered: Ackable[] | undefined;
  /** Resolves when the latest of them are written and acknowledged. */
  #written: Promise<void> | undefined;
  /** Rises when they become void. */
  #drops = 0;
  /** Called when nothing is postponed any more. */
  #resumed: (() => void)[] = [];

  /** `beforeNaks`: naks are sent when this has resolved; undefined: at once. */
  constructor(
    queue: string,
    jetstream: JetStream,
    holdsLease: () => boolean,
    beforeNaks: () => Promise<void> | undefined = () => undefined,
    afterNaks: (naks: readonly Ackable[]) => void = () => undefined,
  ) {
    this.#afterNaks = afterNaks;
    this.#beforeNaks = beforeNaks;
    this.#queue = queue;
    this.#jetstream = jetstream;
    this.#holdsLease = holdsLease;
    this.#flush = () => this.#flushNaks();
  }

  /** Removes it from the queue. */
  ack(what: Ackable, how: "ack" | "term" = "ack"): void {
    if (this.#isDisconnected || !this.#holdsLease()) {
      this.#postponed.push({ what, how });
      return;
    }
    this.#sent++;
    this.removed++;
    this.#jetstream.settle(what.ackSubject, how);
    this.#recentAcks.add(what.sequence);
  }

  /**
   * Removes what is being delivered to a client without acknowledgement, when it is written. If the lease lapses before
   * that, the delivery and its ack both wait for the next lease, and are dropped if another replica has requeued the message.
   */
  ackDelivered(what: Ackable): void {
    if (this.#delivered === undefined) {
      this.#delivered = [];
      this.#written = this.#ackWritten(this.#delivered);
    }
    this.#delivered.push(what);
  }

  /** Resolves when all of these are acknowledged that were delivered until now. */
  get written(): Promise<void> | undefined {
    return this.#written;
  }

  /** Requeues it. The naks of one tick are sent in ascending order. */
  requeue(what: Ackable): void {
    if (this.#naks.length === 0 && !this.#naksPostponed) queueMicrotask(this.#flush);
    this.#naks.push(what);
  }

  /** How many naks are not sent yet. */
  get postponedNaks(): number {
    return this.#naks.length;
  }

  /** Whether JetStream is known to have processed every nak that was sent. */
  get areNaksProcessed(): boolean {
    return this.#nakked <= this.#processedTo;
  }

  /** Whether messages were requeued since {@link postponeNaks}, and JetStream has not been told. */
  get holdsNaksBack(): boolean {
    return this.#naksPostponed && this.#naks.length > 0;
  }

  /** What was decided here and is not said yet: nobody else may decide it. */
  get postponed(): number[] {
    return this.#postponed.map(({ what }) => what.sequence);
  }

  /** Holds naks back until {@link sendNaks}. */
  postponeNaks(): void {
    this.#naksPostponed = true;
  }

  /** Sends the postponed naks; resolves when JetStream has processed them. */
  async sendNaks(): Promise<void> {
    this.#naksPostponed = false;
    if (this.#naks.length === 0) return;
    if (this.#isDisconnected) this.#flushNaks();
    else await this.settled();
  }

  /** Resolves when JetStream has processed every acknowledgement until now, except postponed ones. */
  async settled(): Promise<void> {
    this.#flushNaks();
    await this.#written;
    // Naks that came while others waited are sent after the second time.
    for (let times = 0; times < 2 && this.#waiting !== undefined; times++) await this.#waiting;
    await this.#untilProcessed();
  }

  /**
   * Resolves when what was requeued is back in the queue; undefined if it is. A pull request may be served before naks that
   * were sent earlier, and then gets newer messages.
   */
  requeued(): Promise<void> | undefined {
    if (this.#naks.length === 0 && this.areNaksProcessed) return undefined;
    this.#proving ??= this.settled()
      .catch(() => {
        // Recovery follows, which has its own proof.
        this.#nakked = 0;
      })
      .finally(() => {
        this.#proving = undefined;
      });
    return this.#proving;
  }

  /**
   * As {@link requeued}, for all replicas: resolves when JetStream has processed every requeue until now. Without the
   * lease or the connection it waits for them.
   */
  async returned(): Promise<void> {
    this.#flushNaks();
    if (this.#postponed.length > 0) await new Promise<void>((resolve) => this.#resumed.push(resolve));
    if (this.#waiting !== undefined || this.#nakked > this.#processedTo) await this.settled();
  }

  /** What was acknowledged here lately, of the messages above `floor`. */
  acknowledgedAbove(floor: number): number[] {
    return this.#recentAcks.above(floor);
  }

  /** Another server leads the consumer: it may lack the latest acknowledgements. */
  consumerLeaderChanged(): void {
    this.#era++;
    this.#sent++;
  }

  /**
   * Sends the latest acks above `floor` again; JetStream ignores those that it knows. Naks are not repeated, since
   * another client may have the message by now: recovery finds it.
   */
  resendAcks(floor: number): void {
    if (this.#isDisconnected || !this.#holdsLease()) return;
    this.#sent++;
    for (const sequence of this.#recentAcks.above(floor)) this.#jetstream.ackOrphan(this.#queue, sequence, 1);
  }

  disconnected(): void {
    this.#isDisconnected = true;
  }

  /** The ack subjects are still valid: JetStream remembers its deliveries after a restart. */
  reconnected(): void {
    this.#isDisconnected = false;
    this.#sent++;
    this.leaseRegained();
  }

  /** There is a lease, and no other replica has recovered the queue: what was postponed is sent, if connected. */
  leaseRegained(): void {
    if (this.#isDisconnected || !this.#holdsLease()) return;
    const postponed = this.#postponed;
    this.#postponed = [];
    for (const { what, how } of postponed) {
      if (how === "nak") this.requeue(what);
      else this.ack(what, how === "term" ? "term" : "ack");
    }
    this.#flushNaks();
    this.#resume();
  }

  /** The queue was deleted, or a recovery has requeued what was unacknowledged: nothing is sent any more. */
  drop(): void {
    this.#drops++;
    this.#delivered = undefined;
    this.#naks = [];
    this.#postponed = [];
    this.#recentAcks.forget();
    this.#resume();
  }

  #resume(): void {
    for (const resolve of this.#resumed.splice(0)) resolve();
  }

  /** Connections write at the end of the turn in which they are given a delivery, and this runs after that. */
  async #ackWritten(delivered: readonly Ackable[]): Promise<void> {
    const drops = this.#drops;
    await nextTurn();
    if (this.#delivered === delivered) this.#delivered = undefined;
    // Some connections were given the first delivery of this turn after this batch began: they write after the line above.
    await nextTurn();
    if (drops === this.#drops) for (const what of delivered) this.ack(what);
  }

  /** Asks nothing if nothing was sent since the last answer. */
  async #untilProcessed(): Promise<void> {
    for (let proof = 1; this.#processedTo < this.#sent; proof++) {
      const era = this.#era;
      const sent = this.#sent;
      const isPrompt = await this.#jetstream.settled(this.#queue);
      if ((isPrompt && era === this.#era) || proof === PROOFS) {
        this.#processedTo = Math.max(this.#processedTo, sent);
        return;
      }
      // The consumer had no leader for a while, and what was sent then is lost.
      this.resendAcks(0);
    }
  }

  #flushNaks(): void {
    if (this.#naks.length === 0 || this.#naksPostponed || this.#waiting !== undefined) return;
    const count = this.#naks.length;
    const ready = this.#beforeNaks();
    this.#waiting = ready
      ?.catch(() => undefined)
      .then(() => {
        this.#waiting = undefined;
        if (this.#naksPostponed) return;
        this.#writeNaks(this.#naks.splice(0, count));
        this.#flushNaks();
      });
    if (this.#waiting === undefined) this.#writeNaks(this.#naks.splice(0));
  }

  #writeNaks(naks: Ackable[]): void {
    naks.sort((a, b) => a.sequence - b.sequence);
    this.#nakked = ++this.#sent;
    const mayNot = this.#isDisconnected || !this.#holdsLease();
    for (const what of naks) {
      if (mayNot) this.#postponed.push({ what, how: "nak" });
      else this.#jetstream.settle(what.ackSubject, "nak");
    }
    if (!mayNot) this.#afterNaks(naks);
  }
}

/** The ring grows from the one to the other; then the oldest are forgotten. */
const LEAST = 64;
const MOST = 4_096;

export class RecentAcks {
  #ring: Float64Array = new Float64Array(0);
  #count = 0;

  add(sequence: number): void {
    if (this.#count === this.#ring.length && this.#count < MOST) this.#grow();
    this.#ring[this.#count++ % this.#ring.length] = sequence;
  }

  forget(): void {
    this.#ring = new Float64Array(0);
    this.#count = 0;
  }

  /** The remembered sequences above `floor`, oldest first. */
  above(floor: number): number[] {
    const found: number[] = [];
    const { length } = this.#ring;
    for (let at = Math.max(0, this.#count - length); at < this.#count; at++) {
      const sequence = this.#ring[at % length] ?? 0;
      if (sequence > floor) found.push(sequence);
    }
    return found;
  }

  /** Only while the ring has not wrapped around. */
  #grow(): void {
    const ring = new Float64Array(Math.max(LEAST, this.#ring.length * 2));
    ring.set(this.#ring);
    this.#ring = ring;
  }
}
