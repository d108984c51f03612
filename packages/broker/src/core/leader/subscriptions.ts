/**
 * Which replicas are subscribed to which queues, as the leader knows it.
 *
 * It decides about exclusive consumers, if-unused and auto-delete. It is kept in memory only: a new leader asks the
 * replicas.
 */
interface Subscriber {
  readonly isExclusive: boolean;
  readonly priority: number;
}

export class SubscriptionRegistry {
  /** Queue → replica → its consumers there. */
  readonly #queues: Map<string, Map<string, Subscriber>> = new Map<string, Map<string, Subscriber>>();

  /**
   * Whether a consumer of this replica is allowed beside those of other replicas that count. The replica has checked its own.
   */
  maySubscribe(
    queue: string,
    replica: string,
    exclusive: boolean,
    counts: (replica: string) => boolean = () => true,
  ): boolean {
    for (const [other, { isExclusive }] of this.#queues.get(queue) ?? [])
      if (other !== replica && (exclusive || isExclusive) && counts(other)) return false;
    return true;
  }

  add(queue: string, replica: string, isExclusive: boolean, priority = 0): void {
    const replicas = this.#queues.get(queue) ?? new Map<string, Subscriber>();
    this.#queues.set(queue, replicas.set(replica, { isExclusive, priority }));
  }

  /** The replica's last consumer of the queue was cancelled. */
  remove(queue: string, replica: string): void {
    const replicas = this.#queues.get(queue);
    replicas?.delete(replica);
    if (replicas?.size === 0) this.#queues.delete(queue);
  }

  /** The replica with the highest priority. Of equals it is `active`, or else the one that has been subscribed for the longest time. */
  first(queue: string, active?: string): string | undefined {
    const ranked = [...(this.#queues.get(queue) ?? [])].sort(
      ([a, one], [b, other]) => other.priority - one.priority || Number(b === active) - Number(a === active),
    );
    return ranked[0]?.[0];
  }

  includes(queue: string, replica: string): boolean {
    return this.#queues.get(queue)?.has(replica) === true;
  }

  has(queue: string): boolean {
    return this.#queues.has(queue);
  }

  /** The replica is gone; returns the queues that lost their last consumer with it. */
  removeReplica(replica: string): readonly string[] {
    const orphaned: string[] = [];
    for (const [queue, replicas] of this.#queues) {
      if (!replicas.delete(replica) || replicas.size > 0) continue;
      this.#queues.delete(queue);
      orphaned.push(queue);
    }
    return orphaned;
  }

  /** The replica has another id. */
  renameReplica(before: string, after: string): void {
    for (const replicas of this.#queues.values()) {
      const subscriber = replicas.get(before);
      if (subscriber === undefined) continue;
      replicas.delete(before);
      replicas.set(after, subscriber);
    }
  }

  removeQueue(queue: string): void {
    this.#queues.delete(queue);
  }

  clear(): void {
    this.#queues.clear();
  }
}
