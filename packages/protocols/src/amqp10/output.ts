// Writes the engine's output once per turn of the event loop. Deliveries are written only while this gateway holds the
// lease under which they were handed out. The number of unsent bytes sets the credit of the connection's consumers.
import type { Credit } from "@amqp/core/ports";
import { DeliveryGate, type DeliveryGateOwner } from "../server/delivery-gate.ts";
import { SocketCredit } from "../server/flow-control.ts";
import type { Limits } from "../server/limits.ts";
import type { Transport } from "../server/transport.ts";

/** Output beyond this size is written before the turn ends. */
const EARLY_FLUSH_BYTES = 256 * 1024;

/** Where the output comes from, and who is told of it. */
export interface OutputOwner extends DeliveryGateOwner {
  readonly bytesPending: number;
  /** Handles this turn's pending events, then returns the output. */
  takeOutput(): readonly Uint8Array[];
}

export class Output {
  readonly #transport: Transport;
  readonly #owner: OutputOwner;
  readonly #limits: Limits;
  readonly #socket: SocketCredit;
  readonly #gate: DeliveryGate;
  /** Output that waits for the lease. */
  #held: readonly Uint8Array[] = [];
  #isScheduled: boolean = false;
  #waiting: (() => void)[] = [];

  constructor(transport: Transport, limits: Limits, owner: OutputOwner) {
    this.#transport = transport;
    this.#limits = limits;
    this.#owner = owner;
    this.#socket = new SocketCredit(limits.unsentDeliveries);
    this.#gate = new DeliveryGate(owner, () => this.flush());
  }

  /** Bounds every consumer of the connection. */
  get credit(): Credit {
    return this.#socket.credit;
  }

  /** The client reads so slowly that nothing more may be done for it. */
  get congested(): boolean {
    return this.#unsent > this.#limits.unsent;
  }

  /** Writes at the end of the turn. */
  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.flush();
    });
  }

  /** A delivery is among the output. */
  delivered(): void {
    this.#gate.requireLease();
    this.#socket.delivered(this.#unsent);
    if (this.#owner.bytesPending > EARLY_FLUSH_BYTES) this.flush();
  }

  /** Resolves when the client has read enough for more deliveries; at once where it has. */
  async ready(): Promise<void> {
    if (this.#unsent > this.#limits.unsentDeliveries) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /** The transport has taken everything. */
  drained(): void {
    this.#moved();
  }

  flush(): void {
    // Later output stays in the engine, where it counts as unsent.
    if (this.#held.length > 0) {
      if (!this.#gate.mayWrite()) return;
      const held = this.#held;
      this.#held = [];
      this.#write(held);
    }
    const pieces = this.#owner.takeOutput();
    if (pieces.length === 0) return;
    if (this.#gate.mayWrite()) this.#write(pieces);
    else this.#held = pieces;
  }

  /** Discards output that waits for the lease, so that the close can be written. */
  dropHeld(): void {
    if (this.#gate.stopHolding()) this.#held = [];
  }

  #write(pieces: readonly Uint8Array[]): void {
    this.#transport.cork();
    for (const piece of pieces) this.#transport.write(piece);
    this.#transport.uncork();
    this.#moved();
  }

  /** Wakes the callers that wait in {@link ready}. */
  close(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  get #unsent(): number {
    return this.#transport.bufferedOctets + this.#owner.bytesPending;
  }

  #moved(): void {
    this.#socket.moved(this.#unsent);
    if (this.#unsent <= this.#limits.unsentDeliveries) this.close();
  }
}
