/** Tracks routed messages until JetStream has answered all their copies. */
import type { PublishOutcome, PublishSink } from "../jetstream.ts";

/** The messages that were routed between two calls of {@link InFlight.flushed}. */
interface Generation {
  unanswered: number;
  drained: (() => void) | undefined;
}

export class InFlight {
  #current: Generation = { unanswered: 0, drained: undefined };
  #earlier: Promise<void> = Promise.resolve();

  /** Returns the sink for the copies of one message. `sink` receives the worst of their outcomes. */
  track(sink: PublishSink, copies: number): PublishSink {
    this.#current.unanswered++;
    return new AllStored(sink, copies, this.#current);
  }

  /** Resolves when all messages that were tracked before this call are answered. */
  flushed(): Promise<void> {
    const generation = this.#current;
    if (generation.unanswered === 0) return this.#earlier;
    this.#current = { unanswered: 0, drained: undefined };
    const drained = new Promise<void>((resolve) => {
      generation.drained = resolve;
    });
    this.#earlier = this.#earlier.then(() => drained);
    return this.#earlier;
  }
}

class AllStored implements PublishSink {
  readonly #sink: PublishSink;
  readonly #generation: Generation;
  #left: number;
  #worst: PublishOutcome = "stored";
  #denied: string | undefined;

  constructor(sink: PublishSink, copies: number, generation: Generation) {
    this.#sink = sink;
    this.#left = copies;
    this.#generation = generation;
  }

  get blocksWhenFull(): boolean | undefined {
    return this.#sink.blocksWhenFull;
  }

  published(tag: number, outcome: PublishOutcome, subject?: string): void {
    if (outcome !== "stored" && this.#worst !== "denied") this.#worst = outcome;
    if (outcome === "denied") this.#denied = subject;
    if (--this.#left > 0) return;
    if (--this.#generation.unanswered === 0) this.#generation.drained?.();
    this.#sink.published(tag, this.#worst, this.#denied);
  }
}
