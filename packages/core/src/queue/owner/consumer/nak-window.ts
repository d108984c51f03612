/**
 * Keeps JetStream's list of messages to redeliver short. The server shifts that whole list for each acknowledgement of
 * a listed message, so purging half a million of them would keep it busy for minutes. The owner redelivers from its own
 * unsettled map, so a NAK can wait.
 */

const MAX_LISTED = 4_096;

/** The NAKs of one consumer, by stream sequence. */
export class NakWindow {
  readonly #listed: Set<number> = new Set();
  readonly #waiting: Set<number> = new Set();

  /** Returns whether the NAK may be sent now. Otherwise it waits for {@link release}. */
  admit(sequence: number): boolean {
    const hasRoom = this.#listed.size < MAX_LISTED || this.#listed.has(sequence);
    if (hasRoom) this.#waiting.delete(sequence);
    (hasRoom ? this.#listed : this.#waiting).add(sequence);
    return hasRoom;
  }

  /** Forgets a message that was settled, or that JetStream has delivered again. */
  remove(sequence: number): void {
    if (this.#listed.size > 0) this.#listed.delete(sequence);
    if (this.#waiting.size > 0) this.#waiting.delete(sequence);
  }

  /** Forgets the listed messages that the owner no longer has. */
  prune(isKnown: (sequence: number) => boolean): void {
    for (const sequence of this.#listed) if (!isKnown(sequence)) this.#listed.delete(sequence);
  }

  /**
   * Offers the waiting NAKs in order, once half of the window is free. `retry` calls {@link admit} if it still wants
   * the NAK.
   */
  release(retry: (sequence: number) => void): void {
    if (this.#waiting.size === 0 || this.#listed.size > MAX_LISTED / 2) return;
    for (const sequence of this.#waiting) {
      if (this.#listed.size >= MAX_LISTED) return;
      this.#waiting.delete(sequence);
      retry(sequence);
    }
  }
}
