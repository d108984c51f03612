/**
 * Keeps large schedules within a small stream that drops its oldest messages.
 *
 * Gateways admit writes without seeing each other's, which the room above the quota absorbs only if they
 * are small. So a large write expects the last sequence of the state that had room for it.
 */

import type { Stream } from "@amqp/jetstream/internal";
import type { PublishOutcome, PublishSink } from "../../ports/jetstream.ts";

/** The part of the quota from which a write is large. */
const LARGE_RATIO: number = 1 / 16;
const MAX_ATTEMPTS = 5;

/** Publishes the schedule with these further header lines. */
type Publish = (lines: string, sink: PublishSink) => void;

export class LargeSchedules {
  readonly #stream: Stream;
  #latest: Promise<unknown> = Promise.resolve();

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  /** Publishes a small schedule at once. */
  store(bytes: number, publish: Publish, sink: PublishSink, tag: number): void {
    const { space } = this.#stream;
    if (space.readAt === 0) void space.read().then(() => this.store(bytes, publish, sink, tag));
    else if (bytes <= space.quotaBytes * LARGE_RATIO) publish("", sink);
    else
      this.#latest = this.#latest
        .then(() => this.#storeLarge(bytes, publish, sink))
        .catch((): PublishOutcome => "refused")
        .then((outcome) => sink.published(tag, outcome));
  }

  async #storeLarge(bytes: number, publish: Publish, { blocksWhenFull }: PublishSink): Promise<PublishOutcome> {
    const { space } = this.#stream;
    for (let attempt = 1; ; attempt++) {
      const state = await this.#stream.state();
      if (state.bytes + bytes > space.quotaBytes) {
        space.refused(bytes);
        return "full";
      }
      const outcome = await new Promise<PublishOutcome>((resolve) => {
        const expected = `Nats-Expected-Last-Sequence: ${state.lastSequence}\r\n`;
        publish(expected, { blocksWhenFull, published: (_, known) => resolve(known) });
      });
      if (outcome !== "refused" || attempt === MAX_ATTEMPTS) return outcome;
    }
  }
}
