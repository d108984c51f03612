/** Tracks routed messages until JetStream has answered all their copies. */
import type { PublishOutcome, PublishSink } from "../ports/jetstream.ts";

/** The messages that were routed between two calls of {@link RoutedCopies.flushed}. */
interface Generation {
  unanswered: number;
  drained: (() => void) | undefined;
}

export class RoutedCopies {
  #current: Generation = { unanswered: 0, drained: undefined };
  #earlier: Promise<void> = Promise.resolve();

  /**
   * Returns the sink for the copies of one message, each of which is published with its index as the tag. `sink`
   * receives `tag` and the worst of their outcomes; before that, `stored` receives the index of each copy that was
   * stored.
   */
  track(sink: PublishSink, tag: number, copies: number, stored?: (copy: number) => void): PublishSink {
    this.#current.unanswered++;
    return new AllStored(sink, tag, copies, this.#current, stored);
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
  readonly #tag: number;
  readonly #generation: Generation;
  readonly #stored: ((copy: number) => void) | undefined;
  #left: number;
  #worst: PublishOutcome = "stored";
  #denied: string | undefined;

  constructor(sink: PublishSink, tag: number, copies: number, generation: Generation, stored?: (copy: number) => void) {
    this.#sink = sink;
    this.#tag = tag;
    this.#stored = stored;
    this.#left = copies;
    this.#generation = generation;
  }

  get blocksWhenFull(): boolean | undefined {
    return this.#sink.blocksWhenFull;
  }

  published(copy: number, outcome: PublishOutcome, subject?: string): void {
    if (outcome === "stored") this.#stored?.(copy);
    else if (this.#worst !== "denied") this.#worst = outcome;
    if (outcome === "denied") this.#denied = subject;
    if (--this.#left > 0) return;
    if (--this.#generation.unanswered === 0) this.#generation.drained?.();
    this.#sink.published(this.#tag, this.#worst, this.#denied);
  }
}
