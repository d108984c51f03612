/**
 * Keeps messages that were read ahead and given back at the head of the queue.
 *
 * A trim makes JetStream forget that they were requeued, and another replica requeues them at the end. So a later message that
 * arrives before them is held back, and the queue is recovered.
 */
import type { PulledMessage } from "../ports/jetstream.ts";
import type { QueueOptions } from "./dispatcher.ts";
import type { SharedPull } from "./pull.ts";

interface Parts {
  readonly options: QueueOptions;
  readonly sharedPull: SharedPull;
}

export class GivenBack {
  readonly #parts: () => Parts;
  readonly #recover: () => Promise<void>;
  /** Not arrived again, ascending. */
  #sequences: readonly number[] = [];
  /** The number of trims before the latest recovery that put them in order. */
  #orderedAfterTrims: number | undefined;
  #restoring: Promise<void> | undefined;

  /** @param recover resolves when the queue is recovered */
  constructor(parts: () => Parts, recover: () => Promise<void>) {
    this.#parts = parts;
    this.#recover = recover;
  }

  /** Earlier messages are missing from the queue until this recovery ends. */
  get restoring(): Promise<void> | undefined {
    return this.#restoring;
  }

  expect(messages: readonly PulledMessage[]): void {
    this.#sequences = messages.map(({ sequence }) => sequence).sort((a, b) => a - b);
  }

  /** The latest recovery no longer vouches for the order. */
  invalidateOrder(): void {
    this.#orderedAfterTrims = undefined;
  }

  arrived({ sequence }: PulledMessage): void {
    if (this.#sequences.length > 0) this.#sequences = this.#sequences.filter((each) => each !== sequence);
  }

  /** If true, the message must not be delivered yet, and the queue is being recovered. */
  isOvertaking({ sequence }: PulledMessage): boolean {
    if (this.#restoring !== undefined) return true;
    if (sequence <= (this.#sequences[0] ?? sequence)) return false;
    if (this.#orderedAfterTrims !== this.#parts().options.trims.begun) {
      void this.restoreOrder();
      return true;
    }
    // They were purged, or taken elsewhere.
    this.#sequences = [];
    return false;
  }

  restoreOrder(): Promise<void> {
    this.#restoring = this.#restore();
    return this.#restoring;
  }

  async #restore(): Promise<void> {
    const { sharedPull, options } = this.#parts();
    sharedPull.hold();
    await options.trims.over();
    const { begun } = options.trims;
    await this.#recover();
    this.#orderedAfterTrims = begun;
    this.#restoring = undefined;
    sharedPull.resume();
  }
}
