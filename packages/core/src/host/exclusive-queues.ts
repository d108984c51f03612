/**
 * Deletes the exclusive queues of this gateway's connections when those close. While the gateway lives, no other one
 * does.
 */

import type { Queue } from "@amqp/topology";
import type { Lifetime } from "@amqp/util";

/** The delay before a deletion is retried. */
const RETRY_DELAY_MS = 2_000;

export interface ExclusiveQueuesOptions {
  readonly lifetime: Lifetime;
  isOpen(connection: string): boolean;
  /** Has the leader delete those of the queues that are exclusive to the connection. */
  deleteOwned(connection: string, names: readonly string[]): Promise<unknown>;
}

export class ExclusiveQueues {
  readonly #options: ExclusiveQueuesOptions;
  readonly #byConnection: Map<string, Set<string>> = new Map<string, Set<string>>();

  constructor(options: ExclusiveQueuesOptions) {
    this.#options = options;
  }

  /** The connection has the queue, or is declaring it. It may have closed already, if the leader or NATS was slow. */
  add(connection: string, queue: string): void {
    this.#byConnection.getOrInsertComputed(connection, () => new Set()).add(queue);
    // The deletion is deferred, so that it does not run inside the topology's listener.
    if (!this.#options.isOpen(connection)) queueMicrotask(() => this.#deleteInBackground(connection));
  }

  /** The queue was deleted. */
  forget({ name, exclusive }: Queue): void {
    if (exclusive !== null) this.#byConnection.get(exclusive.connection)?.delete(name);
  }

  /** If this rejects, the deletion is retried in the background. */
  async deleteAll(connection: string): Promise<void> {
    const names = [...(this.#byConnection.get(connection) ?? [])];
    this.#byConnection.delete(connection);
    if (names.length === 0) return;
    try {
      await this.#options.deleteOwned(connection, names);
    } catch (error) {
      this.#byConnection.set(connection, new Set([...names, ...(this.#byConnection.get(connection) ?? [])]));
      this.#options.lifetime.after(RETRY_DELAY_MS, () => this.#deleteInBackground(connection));
      throw error;
    }
  }

  #deleteInBackground(connection: string): void {
    this.deleteAll(connection).catch(() => undefined);
  }
}
