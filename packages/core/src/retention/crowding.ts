/** Whether the stream has gained so many subjects that the next purge should not wait. Pure. */

/** The subjects that make a stream crowded. A lower value gives shorter but more frequent purges. */
const MIN_CROWDED_SUBJECTS = 20_000;
/** Each consumer makes a purge more expensive, and so raises that threshold. */
const CROWDED_SUBJECTS_PER_CONSUMER = 25;

export class Crowding {
  /** The number of consumers when they were last read. */
  consumers: number = 0;
  /** The fewest subjects since the last reset. */
  #fewest: number = Number.POSITIVE_INFINITY;

  /** Records the stream's number of subjects, and says whether it is crowded. */
  look(subjects: number): boolean {
    this.#fewest = Math.min(this.#fewest, subjects);
    const least = MIN_CROWDED_SUBJECTS + this.consumers * CROWDED_SUBJECTS_PER_CONSUMER;
    return subjects >= Math.max(least, this.#fewest * 2);
  }

  /** Records the subjects at an attempt to purge. Their number has to double before the stream is crowded again. */
  reset(subjects: number): void {
    this.#fewest = subjects;
  }
}
