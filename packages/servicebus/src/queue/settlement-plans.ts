// Turns an outcome into a step: the messages to store atomically, and what follows once they are stored. A plan writes
// nothing.

import { type Entries, fields, type Outcome } from "@amqp/codec10";
import type { DiscardReason } from "@amqp/core/ports";
import { parseAckSubject } from "@amqp/jetstream/internal";
import { mergeProperties, readMessage, toDeadLetter } from "../message.ts";
import { PREPAID_DETAIL_BYTES, PREPAID_LETTER_DETAIL_BYTES } from "../nats/prepaid.ts";
import type { Store } from "../nats/store.ts";
import { cutDetails, withFitting } from "./cut-details.ts";
import { type DeadLetterReason, reasonOf } from "./dead-letter-reason.ts";
import type { HeldMessage, PlanTerms, SourceQueue, Step } from "./held-message.ts";
import type { Leases } from "./leases.ts";
import type { LockLeases } from "./lock-leases.ts";
import type { MessageRecord, Records } from "./records.ts";
import { routed, type Target } from "./target.ts";

/** The members of `Queue` that settlements, adoptions and forwarding have in common. */
export interface PlannedQueue extends Omit<SourceQueue, "settlement"> {
  readonly subject: string;
  readonly deadLetters: Target | undefined;
  readonly records: Records;
  readonly leases: Leases;
  readonly lockLeases: LockLeases;
}

/** The ways in which a step ends. */
interface Endings {
  remove(held: HeldMessage): Promise<boolean>;
  release(held: HeldMessage): void;
  defer(held: HeldMessage): Promise<void>;
}

export class SettlementPlans {
  readonly #queue: PlannedQueue;
  readonly #store: Store;
  readonly #endings: Endings;

  constructor(queue: PlannedQueue, store: Store, endings: Endings) {
    this.#queue = queue;
    this.#store = store;
    this.#endings = endings;
  }

  async plan(held: HeldMessage, outcome: Outcome, before: MessageRecord | undefined, terms: PlanTerms): Promise<Step> {
    const { sequence, deliveryCount } = held;
    const finish = (): Promise<boolean> => this.#endings.remove(held);
    switch (outcome.type) {
      case "accepted":
        return { messages: [this.#queue.records.toMoved(sequence, before)], finish };
      case "rejected":
        return await this.planDeadLetter(held, deliveryCount, "rejected", reasonOf(outcome), before, terms);
      case "modified": {
        const { undeliverableHere = false, messageAnnotations = [] } = outcome;
        return await this.#prepareFailure(held, undeliverableHere, messageAnnotations, before, terms);
      }
      default:
        return { messages: [], finish: async () => this.#endings.release(held) };
    }
  }

  isLastDelivery({ deliveryCount }: HeldMessage): boolean {
    return this.#queue.deadLetters !== undefined && deliveryCount + 1 >= this.#queue.options.maxDeliveryCount;
  }

  /** Raises the delivery count, or dead-letters the message after its last allowed delivery. */
  async #prepareFailure(
    held: HeldMessage,
    isDeferred: boolean,
    changed: Entries,
    before: MessageRecord | undefined,
    terms: PlanTerms,
  ): Promise<Step> {
    const { ackSubject, sequence } = held;
    // As in Azure, abandoning a dead letter does not count.
    const deliveries = held.deliveryCount + (isDeferred || this.#queue.deadLetters !== undefined ? 1 : 0);
    if (!isDeferred && this.isLastDelivery(held))
      return await this.planDeadLetter(
        held,
        deliveries,
        "delivery_limit",
        { ...this.maxDeliveriesReason, changed },
        before,
        terms,
      );
    // An abandoned deferred message stays deferred. So does a session's whose deferral was stored late: see
    // deferrals.ts.
    const staysDeferred =
      isDeferred || ackSubject === undefined || (this.#queue.isSession && before?.state === "deferred");
    const state = staysDeferred ? "deferred" : "active";
    const attempts = parseAckSubject(ackSubject)?.attempts ?? 0;
    const record = { state, changed: this.#merge(before, changed, terms), deliveries, attempts } as const;
    return {
      messages: [this.#queue.records.toMessage(sequence, record, before)],
      finish: async () => {
        if (staysDeferred) await this.#endings.defer(held);
        else this.#endings.release(held);
      },
    };
  }

  #merge(before: MessageRecord | undefined, changes: Entries, { isPrepaid }: PlanTerms): Entries {
    const { deadLetters, name } = this.#queue;
    const stored = before?.changed ?? [];
    if (!isPrepaid || changes.length === 0) return mergeProperties(stored, changes);
    const maxBytes = deadLetters === undefined ? PREPAID_LETTER_DETAIL_BYTES : PREPAID_DETAIL_BYTES - name.length;
    return mergeProperties(stored, cutDetails(changes, stored, maxBytes, "the storage was full"));
  }

  get maxDeliveriesReason(): DeadLetterReason {
    const description = `Message could not be consumed after ${this.#queue.options.maxDeliveryCount} delivery attempts.`;
    return { reason: "MaxDeliveryCountExceeded", description };
  }

  /** The step stores the dead-letter copies and the `moved` record, or nothing if the message no longer exists. */
  async planDeadLetter(
    held: HeldMessage,
    deliveries: number,
    reason: DiscardReason,
    why: DeadLetterReason,
    before: MessageRecord | undefined,
    terms: PlanTerms,
  ): Promise<Step> {
    const { sequence } = held;
    const { deadLetters } = this.#queue;
    if (deadLetters === undefined) throw new Error("a dead letter cannot be dead-lettered again");
    await this.#store.catchUp();
    const stored = await this.#store.getOrProveGone(sequence);
    if (stored === undefined) return { messages: [], finish: () => this.#endings.remove(held) };
    const { reason: DeadLetterReason, description: DeadLetterErrorDescription, changed = [] } = why;
    const changes = mergeProperties(changed, fields({ DeadLetterReason, DeadLetterErrorDescription }));
    const message = readMessage(stored.payload);
    const letter =
      withFitting(this.#merge(before, changes, terms), this.#store.largest, (properties) =>
        toDeadLetter(message, this.#queue.name, deliveries, properties, stored.time),
      ) ?? message;
    const copies = routed((route) => deadLetters.copies(letter, route));
    const finish = (): Promise<boolean> => {
      const outcome = copies.length > 0 ? "dead_lettered" : "dead_letter_unroutable";
      this.#store.discarded(this.#queue.active, { reason, outcome, message });
      return this.#endings.remove(held);
    };
    return { messages: [...copies, this.#queue.records.toMoved(sequence, before, { stored })], finish };
  }
}
