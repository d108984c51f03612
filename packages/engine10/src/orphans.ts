// The ids of outgoing deliveries that were unsettled when their link ended. The peer may still name them in a
// disposition (AMQP 2.7.6), which has no effect any more: a transaction that contains such a disposition must not
// commit.
import { Deliveries } from "./deliveries.ts";
import { distance, inOrder } from "./serial.ts";

/** Ids that a session remembers individually. */
const MAX_IDS = 1_024;

export class Orphans {
  readonly #ids: Deliveries<number> = new Deliveries<number>({ count: 0 });
  /** Highest id that is no longer remembered individually: any unknown id up to it may be an orphan. */
  #evictedUpTo: number | undefined;

  add(id: number): void {
    this.#ids.add(id, id);
    if (this.#ids.size <= MAX_IDS) return;
    for (const evicted of this.#ids.remove(() => true)) {
      if (this.#evictedUpTo === undefined || inOrder(this.#evictedUpTo, evicted)) this.#evictedUpTo = evicted;
    }
  }

  /** Whether a range, of which `live` deliveries are unsettled on attached links, may contain an orphan. */
  overlaps(first: number, last: number, live: number): boolean {
    if (live > distance(first, last)) return false;
    if (this.#evictedUpTo !== undefined && inOrder(first, this.#evictedUpTo)) return true;
    return this.#ids.range(first, last, { settled: false }).length > 0;
  }
}
