/** A message stream of any kind, which raises an alarm while it does not answer. */

import type { StreamOptions } from "@amqp/jetstream/internal";
import { Code, type Requests, Stream, unless } from "@amqp/jetstream/internal";
import { AlarmWatch } from "../util/alarms.ts";

const HEALTH_INTERVAL_MS = 10_000;

export class WatchedStream extends Stream {
  readonly #health: AlarmWatch;

  constructor(requests: Requests, stream: string, options: StreamOptions) {
    super(requests, stream, options);
    // A read is repeated until the NATS timeout. The users of a stream that was deleted report that themselves.
    const findAlarms = () =>
      unless(this.state(), Code.streamNotFound).then(
        () => [],
        () => [{ stream }],
      );
    this.#health = new AlarmWatch("stream-unavailable", options.log, findAlarms, HEALTH_INTERVAL_MS);
  }

  override close(): void {
    super.close();
    this.#health.close();
  }
}
