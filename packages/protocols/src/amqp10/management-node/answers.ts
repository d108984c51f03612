// Queues the responses to a client's requests until their link has credit.
import type { Sender } from "@amqp/engine10";

interface Waiting {
  readonly answer: Uint8Array;
  readonly gone: () => void;
}

export class Answers {
  readonly #link: Sender;
  #waiting: Waiting[] = [];
  #sent = 0;

  constructor(link: Sender) {
    this.#link = link;
  }

  /** Calls `gone` once the response is sent or dropped. */
  send(answer: Uint8Array, gone: () => void): void {
    this.#waiting.push({ answer, gone });
    this.credited();
  }

  credited(): void {
    while (this.#link.credit > 0) {
      const next = this.#waiting.shift();
      if (next === undefined) break;
      const tag = Buffer.from(String(this.#sent++));
      // Settled: otherwise some clients wait 40 ms before they go on.
      this.#link.send(tag, next.answer, undefined, { settled: true });
      next.gone();
    }
    if (this.#waiting.length === 0) this.#link.drained();
  }

  /** The link has ended. */
  drop(): void {
    for (const { gone } of this.#waiting.splice(0)) gone();
  }
}
