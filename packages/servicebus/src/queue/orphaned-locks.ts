// Recognizes a message whose lock ended with its gateway, so that nobody has counted the failed delivery. Locks are not
// stored, and JetStream also counts deliveries that reached no client. So a redelivery counts only if a gateway has
// failed since the message last changed, and neither its record nor a running gateway accounts for the delivery before.
import type { Delivery } from "@amqp/jetstream/internal";
import type { Store } from "../nats/store.ts";
import type { MessageRecord } from "./records.ts";

/** Bounds the memory for returned messages that other gateways go on to receive. */
const MAX_RETURNS = 1_000;
/** The first question after a crash waits for the failed gateway, for at most this part of the new lock. */
const QUESTION_TIMEOUT_RATIO = 0.2;

export class OrphanedLocks {
  readonly #store: Store;
  /** Gateways ask each other about returns as they do about locks, under this name. */
  readonly #name: string;
  /** JetStream's delivery count of each message when this gateway returned it. */
  readonly #returns: Map<number, number> = new Map();
  /** Any message up to this sequence may have been returned. */
  #forgottenUpTo = 0;

  constructor(store: Store, subject: string) {
    this.#store = store;
    this.#name = `${subject}.returned`;
  }

  /** Answers the other gateways, until the returned function is called. */
  register(): () => void {
    return this.#store.holders.register(this.#name, (sequence, attempts) => this.#hasReturned(sequence, attempts));
  }

  /** This gateway has given a delivery back to JetStream. */
  returned(sequence: number, attempts: number): void {
    this.#returns.set(sequence, attempts);
    if (this.#returns.size <= MAX_RETURNS) return;
    const [oldest = 0] = this.#returns.keys();
    this.#returns.delete(oldest);
    this.#forgottenUpTo = Math.max(this.#forgottenUpTo, oldest);
  }

  /** Whether the delivery before this one went to a gateway that has failed. False in doubt. */
  async isOrphaned(
    { sequence, attempts, time }: Delivery,
    record: MessageRecord | undefined,
    lockMs: number,
  ): Promise<boolean> {
    const previous = attempts - 1;
    const unchangedMs = this.#store.clock.now() - (record?.time ?? time);
    if (previous === 0 || previous === record?.attempts || this.#hasReturned(sequence, previous)) return false;
    if (unchangedMs < lockMs || !this.#store.announcements?.hasLostGateway(unchangedMs)) return false;
    const timeoutMs = lockMs * QUESTION_TIMEOUT_RATIO;
    return !(await this.#store.holders.isHeldElsewhere(this.#name, sequence, previous, timeoutMs));
  }

  /**
   * Whether a client may still have a valid token for the message: the last gateway's stop and a restart of NATS end
   * locks without a record.
   */
  mayHaveToken({ attempts, time }: Delivery, record: MessageRecord | undefined): boolean {
    const unchangedMs = this.#store.clock.now() - (record?.time ?? time);
    return attempts - 1 !== (record?.attempts ?? 0) && unchangedMs > performance.now() - this.#store.runningSince;
  }

  #hasReturned(sequence: number, attempts: number): boolean {
    return sequence <= this.#forgottenUpTo || this.#returns.get(sequence) === attempts;
  }
}
