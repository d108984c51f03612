// Bounds how long an arriving message may have been in transit. After this process was suspended (SIGSTOP, a paused container),
// its socket holds messages that the server has since given to others; they arrive before the answer to any later ping.
import type { NatsConnection } from "@nats-io/nats-core";

/** The time between pings. */
const PING_INTERVAL_MS = 1_000;

export class Pings {
  readonly #client: NatsConnection;
  readonly #tick: NodeJS.Timeout;
  #answered: number = performance.now();
  #isWaiting: boolean = false;

  constructor(client: NatsConnection) {
    this.#client = client;
    this.#tick = setInterval(() => void this.#ping(), PING_INTERVAL_MS).unref();
  }

  /** When the latest answered ping was sent, by the monotonic clock. */
  get answered(): number {
    return this.#answered;
  }

  /** After a reconnect, nothing that the server sent earlier can arrive. */
  up(): void {
    this.#answered = performance.now();
  }

  close(): void {
    clearInterval(this.#tick);
  }

  async #ping(): Promise<void> {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    const sent = performance.now();
    try {
      await this.#client.flush();
      this.#answered = Math.max(sent, this.#answered);
    } catch {
      // Disconnected: see `up`.
    } finally {
      this.#isWaiting = false;
    }
  }
}
