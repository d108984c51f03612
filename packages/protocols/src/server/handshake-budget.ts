/**
 * The memory that all clients without a login share. The limits of one connection do not suffice, because they multiply
 * with the number of handshakes. A connection's cost only rises until its handshake ends, so the total is an upper
 * bound.
 */

/** The estimated bytes of heap for one of each. A received byte is decoded, and may be answered. */
const COSTS: Readonly<Record<HandshakeResource, number>> = { bytes: 4, sessions: 2048, links: 2048 };
export const HANDSHAKE_BUDGET_BYTES: number = 64 * 1024 * 1024;

export type HandshakeResource = "bytes" | "sessions" | "links";

export class HandshakeBudget<Connection> {
  /** The cost of each connection, oldest first. */
  readonly #costs: Map<Connection, number> = new Map();
  #total = 0;

  get size(): number {
    return this.#costs.size;
  }

  get oldest(): Connection | undefined {
    return this.#costs.keys().next().value;
  }

  has(connection: Connection): boolean {
    return this.#costs.has(connection);
  }

  add(connection: Connection): void {
    this.#costs.set(connection, 0);
  }

  delete(connection: Connection): void {
    this.#total -= this.#costs.get(connection) ?? 0;
    this.#costs.delete(connection);
  }

  /**
   * Adds to a connection's cost, and removes and returns the connections that must make room. These are the oldest of
   * the large ones. The largest alone would not do: among many idle clients, it is the healthy one that has just sent
   * its requests.
   */
  charge(connection: Connection, resource: HandshakeResource, amount: number): readonly Connection[] {
    const before = this.#costs.get(connection);
    if (before === undefined) return [];
    this.#costs.set(connection, before + amount * COSTS[resource]);
    this.#total += amount * COSTS[resource];
    if (this.#total <= HANDSHAKE_BUDGET_BYTES) return [];
    const large = this.#total / this.#costs.size / 2;
    const evicted: Connection[] = [];
    // The small ones have less than half of the total, so this loop ends within the budget.
    for (const [each, cost] of this.#costs) {
      if (this.#total <= HANDSHAKE_BUDGET_BYTES) break;
      if (cost < large) continue;
      this.delete(each);
      evicted.push(each);
    }
    return evicted;
  }
}
