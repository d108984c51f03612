/**
 * Which gateways are subscribed to which queues, as the leader knows it.
 *
 * It decides about exclusive consumers, if-unused and auto-delete. It is kept in memory only: a new leader asks the
 * gateways.
 *
 * A gateway takes a new id when its lease lapses, and its calls under both ids arrive in any order. So every id, stored
 * or given, is read as the gateway's present one.
 */
interface Subscriber {
  readonly isExclusive: boolean;
}

export class SubscriptionRegistry {
  /** Queue → gateway → its consumers there. */
  readonly #queues: Map<string, Map<string, Subscriber>> = new Map<string, Map<string, Subscriber>>();
  readonly #presentId: (id: string) => string | undefined;

  /** @param presentId see `GatewayGroup.presentId` */
  constructor(presentId: (id: string) => string | undefined) {
    this.#presentId = presentId;
  }

  /**
   * Whether a consumer of this gateway is allowed beside those of other gateways that count. The gateway has checked
   * its own.
   */
  maySubscribe(
    queue: string,
    gateway: string,
    exclusive: boolean,
    counts: (gateway: string) => boolean = () => true,
  ): boolean {
    for (const [other, { isExclusive }] of this.#subscribers(queue) ?? [])
      if (other !== this.#idOf(gateway) && (exclusive || isExclusive) && counts(other)) return false;
    return true;
  }

  add(queue: string, gateway: string, isExclusive: boolean): void {
    const gateways = this.#subscribers(queue) ?? new Map<string, Subscriber>();
    this.#queues.set(queue, gateways.set(this.#idOf(gateway), { isExclusive }));
  }

  /** The gateway's last consumer of the queue was cancelled. */
  remove(queue: string, gateway: string): void {
    const gateways = this.#subscribers(queue);
    gateways?.delete(this.#idOf(gateway));
    if (gateways?.size === 0) this.#queues.delete(queue);
  }

  has(queue: string): boolean {
    return this.#queues.has(queue);
  }

  /** Removes the gateways without a lease. One that returns reports its consumers again. */
  removeAbsent(): void {
    for (const [queue, gateways] of this.#queues) {
      for (const id of gateways.keys()) if (this.#presentId(id) === undefined) gateways.delete(id);
      if (gateways.size === 0) this.#queues.delete(queue);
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

  #idOf(gateway: string): string {
    return this.#presentId(gateway) ?? gateway;
  }

  #subscribers(queue: string): Map<string, Subscriber> | undefined {
    const stored = this.#queues.get(queue);
    if (stored === undefined) return undefined;
    const present = new Map([...stored].map(([id, subscriber]) => [this.#idOf(id), subscriber]));
    this.#queues.set(queue, present);
    return present;
  }
}
