/**
 * Lets a publisher go on while other publishers keep the window full. It may send as much as one read from a socket
 * brings, and more when that is answered. So it makes progress in each round trip, and sends nothing while NATS stands
 * still.
 */
const TURN_BYTES: number = 64 * 1024;
/** Each message counts this much beyond its size, which limits the number of empty messages in a turn. */
const MESSAGE_OVERHEAD_BYTES = 64;

export class PublishTurn {
  readonly #answered: () => Promise<void> | undefined;
  #bytes = 0;
  #isEnding: boolean = false;

  /** @param answered resolves when the messages that the publisher has sent until then are answered */
  constructor(answered: () => Promise<void> | undefined) {
    this.#answered = answered;
  }

  /** Whether a message of that size may be sent now. The caller must send it before it asks again. */
  take(bytes: number): boolean {
    if (this.#bytes < TURN_BYTES) {
      this.#bytes += bytes + MESSAGE_OVERHEAD_BYTES;
      return true;
    }
    if (!this.#isEnding) void this.#end();
    return false;
  }

  async #end(): Promise<void> {
    this.#isEnding = true;
    await this.#answered();
    this.#isEnding = false;
    this.#bytes = 0;
  }
}
