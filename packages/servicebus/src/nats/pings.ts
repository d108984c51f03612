// Bounds how long an arriving message may have been in transit. After this process was suspended (SIGSTOP, a paused
// container), its socket holds messages that the server has since given to others; they arrive before the answer to any
// later ping.
import { Lifetime } from "@amqp/util";
import type { NatsConnection } from "@nats-io/nats-core";

/** The time between pings. */
const PING_INTERVAL_MS = 1_000;

export class Pings {
  readonly #client: NatsConnection;
  readonly #lifetime: Lifetime = new Lifetime();
  #answered: number = performance.now();

  constructor(client: NatsConnection) {
    this.#client = client;
    this.#lifetime.every(PING_INTERVAL_MS, () => this.#ping());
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
    this.#lifetime.end();
  }

  async #ping(): Promise<void> {
    const sent = performance.now();
    try {
      await this.#client.flush();
      this.#answered = Math.max(sent, this.#answered);
    } catch {
      // The connection is down: see `up`.
    }
  }
}
