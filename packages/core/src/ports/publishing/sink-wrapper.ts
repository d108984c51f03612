/** Stands in for a publisher's sink, to act before or after that sink is told an outcome. */
import type { PublishSink } from "../jetstream.ts";

export class SinkWrapper implements PublishSink {
  readonly #sink: PublishSink;
  readonly published: PublishSink["published"];

  /** `published` must pass the outcome on to `sink`. */
  constructor(sink: PublishSink, published: PublishSink["published"]) {
    this.#sink = sink;
    this.published = published;
  }

  get publisher(): unknown {
    return this.#sink.publisher ?? this.#sink;
  }

  get pauseUntil(): PublishSink["pauseUntil"] {
    return this.#sink.pauseUntil;
  }

  get blocksWhenFull(): boolean | undefined {
    return this.#sink.blocksWhenFull;
  }
}
