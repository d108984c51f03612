/**
 * Decides whether a cursor without a filter should read bodies: only while that saves the queues more than the unused
 * bodies cost.
 */

/** A body of this size costs no more than the extra work with which NATS leaves it out. */
export const SMALL_BODY_BYTES = 1_024;
/** The cost of reading one body later, in bytes. A higher value saves requests, and transfers more unused bodies. */
const SECOND_READ_BYTES: number = 32 * 1024;
/**
 * The cost of a change, which replaces the cursor and discards the messages on their way. With less than a lane's
 * window, the changes could take most of the lane's time.
 */
const CHANGE_COST_BYTES: number = 4 * 1024 * 1024;

export class BodyBalance {
  readsBodies: boolean = true;
  /** The bytes that reading only headers has saved lately, or would have saved. */
  #savedBytes = 0;

  /** Records messages of that average size that no queue is about to take. */
  unused(bodyBytes: number, count: number = 1): void {
    this.#add((bodyBytes - SMALL_BODY_BYTES) * count);
  }

  /**
   * Records a message that a queue is about to take. A second read encodes its body as text, which doubles the cost of
   * a large one.
   */
  used(bodyBytes: number = 0): void {
    this.#add(-Math.max(SECOND_READ_BYTES, bodyBytes));
  }

  #add(bytes: number): void {
    this.#savedBytes = Math.max(0, Math.min(CHANGE_COST_BYTES, this.#savedBytes + bytes));
    if (this.#savedBytes === 0) this.readsBodies = true;
    if (this.#savedBytes === CHANGE_COST_BYTES) this.readsBodies = false;
  }
}
