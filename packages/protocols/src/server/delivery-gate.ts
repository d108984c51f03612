/**
 * Holds back a connection's output if the lease lapsed between encoding a delivery and writing it.
 *
 * The output is written once the gateway has a lease again and no other gateway has requeued its messages. Otherwise it
 * is void, and the connection must close, because its delivery tags are used up.
 */

export interface DeliveryGateOwner {
  /** Whether deliveries may be written in this tick. */
  readonly mayDeliver: boolean;
  /** See `VirtualHost.leaseRestored`. */
  leaseRestored(): Promise<boolean> | undefined;
  /** The held deliveries may belong to other clients by now. */
  voided(): void;
}

export class DeliveryGate {
  readonly #owner: DeliveryGateOwner;
  readonly #flush: () => void;
  #hasDeliveries: boolean = false;
  #isHolding: boolean = false;

  constructor(owner: DeliveryGateOwner, flush: () => void) {
    this.#owner = owner;
    this.#flush = flush;
  }

  get isHolding(): boolean {
    return this.#isHolding;
  }

  /** The pending output contains a delivery. */
  requireLease(): void {
    this.#hasDeliveries = true;
  }

  /** Whether the connection may write. Must be called right before each write. */
  mayWrite(): boolean {
    if (this.#isHolding) return false;
    if (this.#hasDeliveries && !this.#owner.mayDeliver) {
      void this.#hold();
      return false;
    }
    this.#hasDeliveries = false;
    return true;
  }

  /**
   * Stops holding the output of a connection that closes. True if output was held, which the caller must then discard.
   */
  stopHolding(): boolean {
    if (!this.#isHolding) return false;
    this.#isHolding = false;
    this.#hasDeliveries = false;
    return true;
  }

  async #hold(): Promise<void> {
    this.#isHolding = true;
    const isValid = await this.#owner.leaseRestored();
    if (!this.#isHolding) return;
    if (isValid === true) {
      this.#isHolding = false;
      this.#flush();
    } else this.#owner.voided();
  }
}
