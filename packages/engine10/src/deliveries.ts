// The unsettled deliveries of a session in one direction, by delivery-id (AMQP 2.6.12). Dispositions name ranges of
// ids, most of which may be settled or may never have been: the cost of a range is bounded by the number of unsettled
// deliveries, not by its width.
import { distance } from "./serial.ts";

/** How many deliveries there are in all sessions of a connection. */
export interface Tally {
  count: number;
}

export class Deliveries<Delivery> {
  readonly #byId: Map<number, Delivery> = new Map<number, Delivery>();
  readonly #tally: Tally;

  constructor(tally: Tally) {
    this.#tally = tally;
  }

  get size(): number {
    return this.#byId.size;
  }

  get(id: number): Delivery | undefined {
    return this.#byId.get(id);
  }

  /** Ids are added in the order in which they are counted. */
  add(id: number, delivery: Delivery): void {
    this.#byId.set(id, delivery);
    this.#tally.count++;
  }

  /** Forgets a delivery; false where its id stands for none, or for another one by now. */
  settle(id: number, delivery: Delivery): boolean {
    if (this.#byId.get(id) !== delivery) return false;
    this.#forget(id);
    return true;
  }

  /** The unsettled deliveries from `first` to `last` inclusive, in order. They are removed if `settled`. */
  range(first: number, last: number, { settled }: { settled: boolean }): Delivery[] {
    const found: Delivery[] = [];
    const steps = distance(first, last);
    if (steps < this.#byId.size) {
      for (let step = 0; step <= steps; step++) this.#pick((first + step) >>> 0, found, { forget: settled });
    } else {
      for (const id of this.#byId.keys()) if (distance(first, id) <= steps) this.#pick(id, found, { forget: settled });
    }
    return found;
  }

  /** Forgets the deliveries of which `concerned` is true, and returns them. */
  remove(concerned: (delivery: Delivery) => boolean): Delivery[] {
    const found: Delivery[] = [];
    for (const [id, delivery] of this.#byId) if (concerned(delivery)) this.#pick(id, found, { forget: true });
    return found;
  }

  #pick(id: number, found: Delivery[], { forget }: { forget: boolean }): void {
    const delivery = this.#byId.get(id);
    if (delivery === undefined) return;
    found.push(delivery);
    if (forget) this.#forget(id);
  }

  #forget(id: number): void {
    this.#byId.delete(id);
    this.#tally.count--;
  }
}
