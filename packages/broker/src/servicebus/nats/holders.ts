// Asks the other replicas whether they still hold a message that JetStream has redelivered. A cluster redelivers before the
// ack wait ends: a NAK that a partition has delayed applies to whichever delivery is current, and a new consumer leader
// counts the ack wait from when the message was stored.
import type { HoldersQuery } from "./announcements.ts";

/** Resolves to the sequences that other replicas hold. */
type Ask = (query: HoldersQuery, timeoutMs: number) => Promise<readonly number[]>;

interface Batch {
  readonly sequences: number[];
  readonly held: Promise<ReadonlySet<number>>;
}

export class Holders {
  readonly #ask: Ask;
  /** By queue, as are the batches. */
  readonly #local: Map<string, (sequence: number) => boolean> = new Map();
  /** The questions of this tick, which share a request. */
  readonly #batches: Map<string, Batch> = new Map();

  constructor(ask: Ask) {
    this.#ask = ask;
  }

  /** Answers other replicas for a queue, until the returned function is called. */
  register(queue: string, holds: (sequence: number) => boolean): () => void {
    this.#local.set(queue, holds);
    return () => {
      if (this.#local.get(queue) === holds) this.#local.delete(queue);
    };
  }

  heldHere({ queue, sequences }: HoldersQuery): readonly number[] {
    const holds = this.#local.get(queue);
    return holds === undefined ? [] : sequences.filter((sequence) => holds(sequence));
  }

  /** A replica that does not answer in time counts as dead, and so as holding nothing. */
  async isHeldElsewhere(queue: string, sequence: number, timeoutMs: number): Promise<boolean> {
    let batch = this.#batches.get(queue);
    if (batch === undefined) {
      const sequences: number[] = [];
      batch = { sequences, held: Promise.resolve().then(() => this.#send({ queue, sequences }, timeoutMs)) };
      this.#batches.set(queue, batch);
    }
    batch.sequences.push(sequence);
    return (await batch.held).has(sequence);
  }

  async #send(query: HoldersQuery, timeoutMs: number): Promise<ReadonlySet<number>> {
    this.#batches.delete(query.queue);
    return new Set(await this.#ask(query, timeoutMs));
  }
}
