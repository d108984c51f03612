/**
 * Heartbeats in both directions (AMQP 4.2.7): one is sent after half an interval without output, and a peer that sends
 * nothing for two intervals is dropped.
 *
 * While reading is paused, the peer does not count as unresponsive. If the pause is caused by unsent output, the peer
 * must at least have read some of it.
 */
import type { ReadPauses } from "../server/flow-control.ts";
import type { Outbox } from "./outbox.ts";

export class Heartbeat {
  readonly #outbox: Outbox;
  readonly #pauses: ReadPauses;
  readonly #unresponsive: () => void;
  #timer: NodeJS.Timeout | undefined;
  #writes = -1;
  #unsent = 0;
  #lastReceived: number = performance.now();

  constructor(outbox: Outbox, pauses: ReadPauses, unresponsive: () => void) {
    this.#outbox = outbox;
    this.#pauses = pauses;
    this.#unresponsive = unresponsive;
  }

  /** Notes that the client has sent something. */
  received(): void {
    this.#lastReceived = performance.now();
  }

  /** @param seconds the agreed interval; 0 = no heartbeats. */
  start(seconds: number): void {
    if (seconds === 0) return;
    this.#lastReceived = performance.now();
    this.#timer = setInterval(() => this.#tick(seconds * 2000), seconds * 500);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #tick(timeout: number): void {
    const unsent = this.#outbox.unsent;
    // Behind unsent octets a heartbeat would only wait.
    if (this.#outbox.writes === this.#writes && unsent === 0) {
      this.#outbox.heartbeat();
      this.#outbox.flush();
    }
    this.#writes = this.#outbox.writes;
    if (this.#pauses.paused && (!this.#pauses.has("unsent") || unsent < this.#unsent)) this.received();
    this.#unsent = unsent;
    const isSilent = (): boolean => performance.now() - this.#lastReceived >= timeout;
    // Timers run before sockets are read: after a stall of this process, the peer's heartbeats are still waiting.
    if (isSilent()) setImmediate(() => isSilent() && this.#unresponsive());
  }
}
