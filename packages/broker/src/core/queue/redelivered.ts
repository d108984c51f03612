/**
 * Whether a delivery is flagged as redelivered (a client may have seen the message before), and how many failed before it.
 *
 * JetStream's delivery count is not enough: it also counts messages that were requeued before any client got them, and a
 * restart of the server loses its latest counts.
 */
/** How many requeued messages are remembered; a forgotten one is flagged, which is the safe side. */
const REMEMBERED = 10_000;
const REMEMBERED_STRAYS = 16;

/** A sequence, and the delivery count up to which no client has seen its message. */
export type Unseen = readonly [sequence: number, attempts: number];

/** No client has seen the first delivery of the queue's messages above `above`, up to `upTo`. */
export interface UnseenRange {
  readonly above: number;
  readonly upTo: number;
}

export class RedeliveredFlag {
  /** Requeued before any client saw them: sequence → delivery count at that time, in order. */
  readonly #undelivered: Map<number, number> = new Map<number, number>();
  /** Sequence → deliveries that do not count as failed, the present one included; 1 if it is not listed. */
  readonly #discounts: Map<number, number> = new Map<number, number>();
  /** The keys of the discounts that were set by {@link restartCount}. */
  readonly #restarted: Set<number> = new Set<number>();
  /** The highest sequence whose discounts were forgotten. */
  #forgottenUpTo = 0;
  /** The lowest sequence that had its first delivery here. Those above it had theirs later. */
  #firstNew: number = Number.POSITIVE_INFINITY;
  #untold: number[] = [];
  /** Lost in transit, or read ahead and given back. */
  readonly #lostRanges: UnseenRange[] = [];
  #flaggedUpTo: number;
  #highestDelivered = 0;

  /** Messages up to `flaggedUpTo` may have been delivered before this process started. */
  constructor(flaggedUpTo: number) {
    this.#flaggedUpTo = flaggedUpTo;
  }

  /** Whether a client may have seen it. `attempts` is JetStream's delivery count. */
  isRedelivered(sequence: number, attempts: number): boolean {
    if (sequence <= this.#flaggedUpTo) return true;
    if (attempts <= 1) return false;
    const undelivered = this.#undelivered.get(sequence) ?? (this.#isLost(sequence) ? 1 : 0);
    return attempts > undelivered + 1;
  }

  /**
   * Whether it was handed back and comes after later ones, as when the stream is trimmed meanwhile: then it is flagged though no
   * client has seen it. Only redelivered messages may come out of order.
   */
  isLate(sequence: number, attempts: number): boolean {
    return attempts > 1 && sequence < this.#highestDelivered;
  }

  /** How many deliveries before this one count as failed. */
  countOf(sequence: number, attempts: number): number {
    return attempts <= 1 ? 0 : Math.max(0, attempts - this.#discountsOf(sequence));
  }

  /** The latest delivery does not count: a client released it, or no client got it. */
  discount(sequence: number): void {
    this.#untold.push(sequence);
    this.discountedElsewhere(sequence);
  }

  /** The same, of a delivery by another replica. */
  discountedElsewhere(sequence: number): void {
    const discounts = this.#discountsOf(sequence) + 1;
    this.#discounts.delete(sequence);
    this.#setDiscounts(sequence, discounts);
  }

  /** No delivery before this one counts as failed. */
  restartCount(sequence: number, attempts: number): void {
    this.#restarted.add(sequence);
    this.#setDiscounts(sequence, attempts);
  }

  /** Starts a count at zero if it may include deliveries that did not fail. `isOlder`: stored before this replica started. */
  restartUnknownCount(
    { sequence, attempts }: { readonly sequence: number; readonly attempts: number },
    isOlder: boolean,
  ): void {
    if (attempts <= 1) {
      if (sequence < this.#firstNew) this.#firstNew = sequence;
      return;
    }
    const isUnknown = (isOlder && sequence < this.#firstNew) || sequence <= this.#forgottenUpTo;
    if (isUnknown && !this.#restarted.has(sequence)) this.restartCount(sequence, attempts);
  }

  #setDiscounts(sequence: number, discounts: number): void {
    this.#discounts.set(sequence, discounts);
    const forgotten = dropOldest(this.#discounts);
    if (forgotten === undefined) return;
    this.#restarted.delete(forgotten);
    this.#forgottenUpTo = Math.max(this.#forgottenUpTo, forgotten);
  }

  /** What was discounted here since the last call: other replicas count these deliveries too until they are told. */
  takeUntold(): readonly number[] {
    const untold = this.#untold;
    if (untold.length > 0) this.#untold = [];
    return untold;
  }

  /**
   * A pull ended while JetStream was answering it: messages above `above`, up to `upTo`, that did not arrive had their
   * first delivery in vain. Nothing above `above` was received here or elsewhere.
   */
  lostInTransit(above: number, upTo: number): void {
    const from = Math.max(above, this.#highestDelivered);
    if (upTo > from) this.addUnseenRange({ above: from, upTo });
  }

  addUnseenRange(range: UnseenRange): void {
    if (this.#lostRanges.some(({ above, upTo }) => above <= range.above && range.upTo <= upTo)) return;
    this.#lostRanges.push(range);
    if (this.#lostRanges.length > REMEMBERED_STRAYS) this.#lostRanges.shift();
  }

  isInUnseenRange(sequence: number): boolean {
    return sequence > Math.max(this.#highestDelivered, this.#flaggedUpTo) && this.#isLost(sequence);
  }

  /** The ranges whose messages are still to be delivered, for other replicas. */
  get unseenRanges(): UnseenRange[] {
    return this.#lostRanges
      .map(({ above, upTo }) => ({ above: Math.max(above, this.#highestDelivered), upTo }))
      .filter(({ above, upTo }) => above < upTo);
  }

  /** It is delivered to a client now. */
  delivered(sequence: number, attempts?: number): void {
    if (sequence > this.#highestDelivered) this.#highestDelivered = sequence;
    if (this.#undelivered.size > 0) this.#undelivered.delete(sequence);
    if (attempts !== 1 || !this.#isLost(sequence)) return;
    // JetStream has not counted the unseen delivery.
    this.markUnseen([sequence, 0]);
    this.restartCount(sequence, 1);
  }

  /**
   * It arrived and is requeued without a delivery to a client. Not remembered if it may have been delivered earlier.
   */
  returned(sequence: number, attempts: number): void {
    this.discount(sequence);
    if (!this.isRedelivered(sequence, attempts)) this.markUnseen([sequence, attempts]);
  }

  markUnseen([sequence, attempts]: Unseen): void {
    this.#undelivered.delete(sequence);
    this.#undelivered.set(sequence, attempts);
    dropOldest(this.#undelivered);
  }

  #discountsOf(sequence: number): number {
    return this.#discounts.get(sequence) ?? (this.#isLost(sequence) ? 2 : 1);
  }

  #isLost(sequence: number): boolean {
    for (const { above, upTo } of this.#lostRanges) if (sequence > above && sequence <= upTo) return true;
    return false;
  }

  /** The highest sequence that a client of this process received. */
  get highestDelivered(): number {
    return this.#highestDelivered;
  }

  /** Other replicas had delivered up to here before JetStream lost its latest delivery counts. */
  flagUpTo(sequence: number): void {
    if (sequence > this.#flaggedUpTo) this.#flaggedUpTo = sequence;
  }

  /** JetStream lost its latest delivery counts: what was delivered until now may come again with a count of 1. */
  jetstreamRestarted(): void {
    if (this.#highestDelivered > this.#flaggedUpTo) this.#flaggedUpTo = this.#highestDelivered;
  }
}

/** Keeps the latest entries of a map, which are at its end. Returns the key that it dropped. */
function dropOldest(map: Map<number, number>): number | undefined {
  if (map.size <= REMEMBERED) return undefined;
  const [oldest = 0] = map.keys();
  map.delete(oldest);
  return oldest;
}
