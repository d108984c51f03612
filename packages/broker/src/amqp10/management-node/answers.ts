// Answers to a client's requests, on their way to the client: they wait for the credit of the link on which they go.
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

  /** `gone` is called when the answer does not wait any more. */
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
