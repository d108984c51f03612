/**
 * Keeps an owner's events in order while a gateway with many deliveries joins or is evicted. That work is sliced, and
 * the state is incomplete between its slices, so the owner neither reads nor delivers until it has ended.
 */
import { Fifo, type Slices } from "@amqp/util";

export interface InboxOwner {
  /** A lapse of the lease ends the owner. */
  hasEnded(): boolean;
  /** {@link Inbox.isInterrupted} has changed. */
  interruptionChanged(): void;
}

export class Inbox {
  /** Work is waiting for a later slice. */
  isInterrupted: boolean = false;
  readonly #slices: Slices;
  readonly #owner: InboxOwner;
  readonly #work: Fifo<Iterator<void>> = new Fifo();

  constructor(slices: Slices, owner: InboxOwner) {
    this.#slices = slices;
    this.#owner = owner;
  }

  /** Runs the work behind all earlier work. A slice may end wherever it yields. */
  add(work: Iterator<void>): void {
    if (this.isInterrupted) this.#work.push(work);
    else if (!this.#run(work)) {
      this.#work.push(work);
      this.isInterrupted = true;
      this.#owner.interruptionChanged();
    }
  }

  /** Returns whether the work is complete. Otherwise it continues in a later slice. */
  #run(work: Iterator<void>): boolean {
    while (work.next().done !== true) {
      if (this.#slices.admit()) continue;
      this.#slices.later(() => this.#continue());
      return false;
    }
    return true;
  }

  #continue(): void {
    for (let work = this.#work.peekFront(); work !== undefined; work = this.#work.peekFront()) {
      if (this.#owner.hasEnded() || !this.#run(work)) return;
      this.#work.shift();
    }
    this.isInterrupted = false;
    this.#owner.interruptionChanged();
  }
}
