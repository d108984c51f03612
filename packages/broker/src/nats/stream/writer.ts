/**
 * Everything that one login writes to one stream. It follows the connection and the stream's elections by itself, and
 * passes those events on to the publisher and to the other kinds of write.
 */
import type { Subscription } from "@nats-io/nats-core";
import { onElection } from "../api/cluster.ts";
import type { Connection, ConnectionListener } from "../connection/connection.ts";
import { isReplicated } from "../publish/batch.ts";
import { Publisher, type PublisherOptions } from "../publish/publisher.ts";
import type { GuardedStream } from "./guarded-stream.ts";

/** A kind of write that waits for answers. */
export interface WriteFollower extends Partial<ConnectionListener> {
  /** The stream has a new leader, or may have one. The former one drops writes silently. */
  elected(): void;
}

export interface StreamWriterOptions extends Omit<PublisherOptions, "guard" | "settings"> {
  readonly stream: string;
  readonly guarded: GuardedStream;
  /** Receives the stream's advisories. */
  readonly advisories: Connection;
}

/** During an election the first reading can fail. A repeatable write is right for any stream. */
const ASSUMED_SETTINGS = { num_replicas: 3 } as const;

export class StreamWriter {
  readonly publisher: Publisher;
  readonly followers: Set<WriteFollower> = new Set();
  readonly #elections: Subscription;
  readonly #unfollow: readonly (() => void)[];

  constructor(options: StreamWriterOptions) {
    const { stream, link, advisories, guarded } = options;
    const { space, rollback } = guarded;
    const settings = () => (space.settings.num_replicas === undefined ? ASSUMED_SETTINGS : space.settings);
    this.publisher = new Publisher({ ...options, guard: rollback, settings });
    this.followers.add(this.publisher);
    if (!link.isUp) this.publisher.down();
    const elected = (): void => this.#tell((each) => each.elected());
    this.#elections = onElection(advisories.client, "STREAM", stream, elected);
    this.#unfollow = [
      link.follow({
        down: () => this.#tell((each) => each.down?.()),
        up: () => this.#tell((each) => each.up?.()),
        denied: (subject) => this.#tell((each) => each.denied?.(subject)),
      }),
      // The announcement of an election may have been missed.
      advisories.follow({ up: () => (isReplicated(settings()) || link.isClustered) && elected() }),
    ];
  }

  close(): void {
    this.#elections.unsubscribe();
    for (const unfollow of this.#unfollow) unfollow();
    this.publisher.close();
  }

  #tell(event: (follower: WriteFollower) => void): void {
    for (const follower of this.followers) event(follower);
  }
}
