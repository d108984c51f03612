/**
 * Checks whether the writes gathered in a tick of the event loop may still be sent when the tick ends. It lets the
 * outbox of a client's connection, and the NATS connection that carries acknowledgements, gather writes without knowing
 * about leases.
 *
 * A gateway checks its lease for each message, but writes at the end of the tick. A process that is stopped in between
 * (SIGSTOP, a long garbage collection) would deliver and acknowledge messages that another gateway has meanwhile
 * requeued and given to other clients (measured: up to 296 deliveries, in one of ten stops under load).
 */

export class WriteGuard {
  readonly #holdsLease: () => boolean;
  readonly #graceMs: number;
  #since = 0;
  #requiresLease: boolean = false;

  /**
   * `holdsLease`: by this process's own clock, as of this tick. `graceMs`: how long after {@link begin} the lease is
   * not checked again; the check that allowed a write may be a little older.
   */
  constructor(holdsLease: () => boolean, graceMs: number = 0) {
    this.#holdsLease = holdsLease;
    this.#graceMs = graceMs;
  }

  /** Called when the first write of a batch is gathered. */
  begin(): void {
    this.#since = performance.now();
  }

  /** The batch being gathered may be written only with the lease. */
  requireLease(): void {
    this.#requiresLease = true;
  }

  /** Whether the gathered batch may be written. Call it once for each batch, right before the write. */
  mayWrite(): boolean {
    const isRecent = this.#graceMs > 0 && performance.now() - this.#since < this.#graceMs;
    const may = !this.#requiresLease || isRecent || this.#holdsLease();
    this.#requiresLease = false;
    return may;
  }
}
