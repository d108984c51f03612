// The two windows of a session: how many transfer frames may still come, and how many may still go (AMQP 2.5.6).
// Numbers alone: transmission.ts puts them into every flow, and asks before it writes a transfer.
import { advance, remaining } from "./serial.ts";

/** The sender's windows, as a begin or a flow frame reports them. */
export interface PeerWindows {
  readonly nextIncomingId?: number | undefined;
  readonly incomingWindow: number;
  readonly nextOutgoingId: number;
}

export class Windows {
  /** The transfer-id that comes next; undefined until the peer has begun. */
  nextIncomingId: number | undefined;
  /** Transfers that the peer may still send. */
  incoming: number;
  /** The transfer-id that goes next. */
  nextOutgoingId: number;
  /** Transfers that the peer still takes. */
  outgoing = 0;
  readonly #size: number;
  readonly #initialOutgoingId: number;

  constructor(size: number, initialOutgoingId: number) {
    this.#size = size;
    this.#initialOutgoingId = initialOutgoingId;
    this.incoming = size;
    this.nextOutgoingId = initialOutgoingId;
  }

  /** Applies the peer's windows. The peer omits next-incoming-id if it has received no begin, and so no transfer. */
  update({ nextIncomingId, incomingWindow, nextOutgoingId }: PeerWindows): void {
    this.nextIncomingId = nextOutgoingId;
    this.outgoing = remaining(incomingWindow, nextIncomingId ?? this.#initialOutgoingId, this.nextOutgoingId);
  }

  /** A transfer came; false where the peer had no window for it. */
  received(): boolean {
    if (this.incoming === 0) return false;
    this.incoming--;
    this.nextIncomingId = advance(this.nextIncomingId ?? 0, 1);
    return true;
  }

  /** A transfer goes. The caller saw `outgoing > 0`. */
  sent(): void {
    this.outgoing--;
    this.nextOutgoingId = advance(this.nextOutgoingId, 1);
  }

  /** Half of the incoming window is used up: time to open it again. */
  get low(): boolean {
    return this.incoming * 2 <= this.#size;
  }

  /** Opens the incoming window wholly; the next flow tells the peer. */
  renew(): void {
    this.incoming = this.#size;
  }
}
