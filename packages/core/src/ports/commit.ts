/** The parts and the outcome of a transaction. */
import type { PublishOutcome } from "./jetstream.ts";
import type { Delivery, Outcome, Properties } from "./message.ts";

/** How a delivery ends with its transaction. */
export interface Settlement {
  readonly delivery: Delivery;
  readonly outcome: Outcome;
  /** See {@link Delivery.settle}. */
  readonly properties?: Properties | undefined;
}

/**
 * `lost`: the client no longer holds one of the deliveries. `unroutable`: no queue takes one of the messages any more.
 * `not-atomic`: a message is delayed or goes to a stream queue, and a batch cannot span streams. `too-many`: the copies
 * of the messages exceed one batch. The other values are as for a publish; only `stored` changes anything.
 */
export type CommitOutcome = PublishOutcome | "lost" | "unroutable" | "too-many" | "not-atomic";
