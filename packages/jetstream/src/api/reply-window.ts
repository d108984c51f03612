/**
 * Limits concurrent reads of stored messages, whose replies carry the body. Together they could exceed the server's
 * `max_pending`, at which it disconnects a client; that limit is unknown, but at least `max_payload`.
 */
import { Count, Fifo } from "@amqp/util";

const DECAY: number = 255 / 256;

export class ReplyWindow {
  readonly #maxBytes: () => number;
  readonly #waiting: Fifo<() => void> = new Fifo();
  readonly #running: Count = new Count("message reads");
  /** The largest recent reply; each smaller one reduces it a little. */
  #replyBytes = 0;

  constructor(maxBytes: () => number) {
    this.#maxBytes = maxBytes;
  }

  async run(request: () => Promise<string>): Promise<string> {
    if (this.#hasRoom()) this.#running.add(1);
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      const reply = await request();
      this.#replyBytes = Math.max(reply.length, this.#replyBytes * DECAY);
      return reply;
    } finally {
      this.#running.add(-1);
      while (this.#waiting.length > 0 && this.#hasRoom()) {
        this.#running.add(1);
        this.#waiting.shift()?.();
      }
    }
  }

  /** Called at a disconnect, which the replies that were under way may have caused. */
  disconnected(): void {
    if (this.#running.value > 1) this.#replyBytes = this.#maxBytes();
  }

  #hasRoom(): boolean {
    return this.#running.value === 0 || (this.#running.value + 1) * this.#replyBytes <= this.#maxBytes();
  }
}
