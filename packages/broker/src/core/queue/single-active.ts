/**
 * A single active consumer: of the subscriptions to a queue only one gets messages, and the others wait for its end.
 *
 * The leader names the active replica in the queue's record; there it is the first subscription of the highest priority. One that is
 * outranked gets no more messages, and is replaced when it has settled its deliveries. Each is limited by a credit of its own here, so
 * that the delivery path knows nothing of this.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Credit } from "../ports/credit.ts";
import type { Delivery } from "../ports/message.ts";

/** More than can ever be delivered. */
const UNLIMITED = 2 ** 50;
const HANDOVER_POLL_MS = 20;

export interface Candidate {
  readonly credit: Credit;
  readonly priority: number;
  unsettled(): Delivery[];
}

export interface Handover {
  /** The active subscription lost its credit. */
  stopped(): void;
  /** Lets another replica take over. */
  yield(revision: number): Promise<unknown>;
}

export class SingleActive {
  /** By priority, then in the order of subscribing. */
  #candidates: Candidate[] = [];
  #current: Candidate | undefined;
  readonly #handover: Handover;
  #isActive: boolean = false;
  /** The revision of the queue's record, while it asks this replica to yield. */
  #yieldAt: number | undefined;
  #handingOver: AbortController | undefined;

  constructor(handover: Handover) {
    this.#handover = handover;
  }

  /** Whether this replica's subscription gets the messages. */
  get isActive(): boolean {
    return this.#isActive;
  }

  get current(): Candidate | undefined {
    return this.#current;
  }

  get highestPriority(): number | undefined {
    return this.#candidates[0]?.priority;
  }

  join(priority: number, unsettled: () => Delivery[]): Candidate {
    const candidate = { credit: new Credit(0), priority, unsettled };
    this.#candidates = [...this.#candidates, candidate].sort((a, b) => b.priority - a.priority);
    this.#update();
    return candidate;
  }

  leave(candidate: Candidate): void {
    this.#candidates = this.#candidates.filter((other) => other !== candidate);
    if (this.#current === candidate) this.#current = undefined;
    this.#update();
  }

  activate(isActive: boolean, yieldAt?: number): void {
    this.#isActive = isActive;
    this.#yieldAt = yieldAt;
    this.#update();
  }

  #update(): void {
    this.#handingOver?.abort();
    const [best] = this.#candidates;
    const current = this.#current ?? best;
    this.#current = this.#isActive ? current : undefined;
    if (current === undefined) return;
    const { credit } = current;
    if (this.#isActive && current === best && this.#yieldAt === undefined) {
      if (credit.left <= 0) credit.grant(UNLIMITED);
      return;
    }
    credit.grant(-credit.left);
    if (!this.#isActive) return;
    this.#handover.stopped();
    this.#handingOver = new AbortController();
    void this.#handOver(current.unsettled(), this.#handingOver.signal);
  }

  async #handOver(unsettled: Delivery[], signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(HANDOVER_POLL_MS, undefined, { ref: false })) {
      while (unsettled.at(-1)?.isPending === false) unsettled.pop();
      if (unsettled.length > 0) continue;
      if (this.#yieldAt === undefined) {
        this.#current = undefined;
        this.#update();
      } else await this.#handover.yield(this.#yieldAt).catch(() => undefined); // repeated until the record changes
    }
  }
}
