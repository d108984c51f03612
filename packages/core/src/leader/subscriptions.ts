/**
 * Which replicas are subscribed to which queues, as the leader knows it.
 *
 * It decides about exclusive consumers, if-unused and auto-delete. It is kept in memory only: a new leader asks the
 * replicas.
 *
 * A replica takes a new id when its lease lapses, and its calls under both ids arrive in any order. So every id, stored or given, is
 * read as the replica's present one.
 */
interface Subscriber {
  readonly isExclusive: boolean;
}

export class SubscriptionRegistry {
  /** Queue → replica → its consumers there. */
  readonly #queues: Map<string, Map<string, Subscriber>> = new Map<string, Map<string, Subscriber>>();
  readonly #presentId: (id: string) => string | undefined;

  /** @param presentId see `Replicas.presentId` */
  constructor(presentId: (id: string) => string | undefined) {
    this.#presentId = presentId;
  }

  /**
   * Whether a consumer of this replica is allowed beside those of other replicas that count. The replica has checked its own.
   */
  maySubscribe(
    queue: string,
    replica: string,
    exclusive: boolean,
    counts: (replica: string) => boolean = () => true,
  ): boolean {
    for (const [other, { isExclusive }] of this.#subscribers(queue) ?? [])
      if (other !== this.#idOf(replica) && (exclusive || isExclusive) && counts(other)) return false;
    return true;
  }

  add(queue: string, replica: string, isExclusive: boolean): void {
    const replicas = this.#subscribers(queue) ?? new Map<string, Subscriber>();
    this.#queues.set(queue, replicas.set(this.#idOf(replica), { isExclusive }));
  }

  /** The replica's last consumer of the queue was cancelled. */
  remove(queue: string, replica: string): void {
    const replicas = this.#subscribers(queue);
    replicas?.delete(this.#idOf(replica));
    if (replicas?.size === 0) this.#queues.delete(queue);
  }

  has(queue: string): boolean {
    return this.#queues.has(queue);
  }

  /** Removes the replicas without a lease. One that returns reports its consumers again. */
  removeAbsent(): void {
    for (const [queue, replicas] of this.#queues) {
      for (const id of replicas.keys()) if (this.#presentId(id) === undefined) replicas.delete(id);
      if (replicas.size === 0) this.#queues.delete(queue);
    }
  }

  /** Stores the present ids, because a lease names only its latest predecessors. */
  followRenames(): void {
    for (const queue of this.#queues.keys()) this.#subscribers(queue);
  }

  removeQueue(queue: string): void {
    this.#queues.delete(queue);
  }

  clear(): void {
    this.#queues.clear();
  }

  #idOf(replica: string): string {
    return this.#presentId(replica) ?? replica;
  }

  #subscribers(queue: string): Map<string, Subscriber> | undefined {
    const stored = this.#queues.get(queue);
    if (stored === undefined) return undefined;
    const present = new Map([...stored].map(([id, subscriber]) => [this.#idOf(id), subscriber]));
    this.#queues.set(queue, present);
    return present;
  }
}
