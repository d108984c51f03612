// Asks the other replicas whether they still hold a message that JetStream has redelivered. A cluster redelivers before the
// ack wait ends: a NAK that a partition has delayed applies to whichever delivery is current, and a new consumer leader
// counts the ack wait from when the message was stored. So can the NAKs of lost-deliveries.ts, on a single server too.
import type { HeldSequences, HoldersQuery } from "./announcements.ts";

/** How long a replica that has reconnected waits for the others' answers. */
const RECOVERY_TIMEOUT_MS = 2_500;

export interface HoldersOptions {
  ask(query: HoldersQuery, timeoutMs: number): Promise<HeldSequences>;
  /** Resolves when the deliveries that NATS has sent so far have arrived. */
  flush(): Promise<void>;
}

/** `delivery` is the consumer sequence of the asking replica's delivery, or 0. */
type Holds = (sequence: number, delivery: number) => boolean;

interface Batch {
  readonly sequences: number[];
  readonly deliveries: number[];
  readonly held: Promise<ReadonlySet<number>>;
}

export class Holders {
  /** A replica has looked for lost deliveries, and may have requeued one that was only late. */
  sawRecovery: boolean = false;
  readonly #options: HoldersOptions;
  /** By queue, as are the batches. */
  readonly #local: Map<string, Holds> = new Map();
  /** The questions of this tick, which share a request. */
  readonly #batches: Map<string, Batch> = new Map();

  constructor(options: HoldersOptions) {
    this.#options = options;
  }

  /** Answers other replicas for a queue, until the returned function is called. */
  register(queue: string, holds: Holds): () => void {
    this.#local.set(queue, holds);
    return () => {
      if (this.#local.get(queue) === holds) this.#local.delete(queue);
    };
  }

  async heldHere({ queue, sequences, deliveries = [], isRecovery = false }: HoldersQuery): Promise<readonly number[]> {
    this.sawRecovery ||= isRecovery;
    if (this.sawRecovery) await this.#options.flush();
    const holds = this.#local.get(queue);
    return holds === undefined ? [] : sequences.filter((sequence, index) => holds(sequence, deliveries[index] ?? 0));
  }

  /** Undefined if a replica does not answer in time. */
  async heldByOthers(queue: string, sequences: readonly number[]): Promise<ReadonlySet<number> | undefined> {
    if (sequences.length === 0) return new Set();
    this.sawRecovery = true;
    const { held, isComplete } = await this.#options.ask({ queue, sequences, isRecovery: true }, RECOVERY_TIMEOUT_MS);
    return isComplete ? new Set(held) : undefined;
  }

  /** The messages that this or another replica holds. Undefined if a replica does not answer in time. */
  async heldAnywhere(queue: string, sequences: readonly number[]): Promise<ReadonlySet<number> | undefined> {
    const query = { queue, sequences };
    const [here, { held, isComplete }] = await Promise.all([
      this.heldHere(query),
      this.#options.ask(query, RECOVERY_TIMEOUT_MS),
    ]);
    return isComplete ? new Set([...here, ...held]) : undefined;
  }

  /** A replica that does not answer in time counts as dead, and so as holding nothing. */
  async isHeldElsewhere(queue: string, sequence: number, delivery: number, timeoutMs: number): Promise<boolean> {
    let batch = this.#batches.get(queue);
    if (batch === undefined) {
      const query = { queue, sequences: [], deliveries: [] };
      batch = { ...query, held: Promise.resolve().then(() => this.#send(query, timeoutMs)) };
      this.#batches.set(queue, batch);
    }
    batch.sequences.push(sequence);
    batch.deliveries.push(delivery);
    return (await batch.held).has(sequence);
  }

  async #send(query: HoldersQuery, timeoutMs: number): Promise<ReadonlySet<number>> {
    this.#batches.delete(query.queue);
    return new Set((await this.#options.ask(query, timeoutMs)).held);
  }
}
