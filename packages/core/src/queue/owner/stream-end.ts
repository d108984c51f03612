/** The stream's last sequence for one operation. It is read when it is first needed. */
import type { OwnerParts } from "./parts.ts";

export class StreamEnd {
  /** Infinite until it has been read. */
  known: number;
  readonly #parts: OwnerParts;
  #reading: Promise<number> | undefined;

  constructor(parts: OwnerParts, known: number = Number.POSITIVE_INFINITY) {
    this.#parts = parts;
    this.known = known;
  }

  /** The end as far as the reader has followed it, but at least `upTo`. Undefined if a level would have to ask NATS. */
  static followed(parts: OwnerParts, levelEnds: readonly (number | undefined)[], upTo: number): StreamEnd | undefined {
    if (!levelEnds.every((each) => each !== undefined)) return undefined;
    const end = new StreamEnd(parts, Math.max(upTo, ...levelEnds));
    end.#reading = Promise.resolve(end.known);
    return end;
  }

  read(): Promise<number> {
    const { jetstream, topology, peers } = this.#parts;
    // The bindings of all confirmed messages are in the cache after a sync, and always if there is no other gateway.
    this.#reading ??= Promise.all([
      Number.isFinite(this.known) ? this.known : jetstream.lastSequence(),
      peers.others.length > 0 ? topology.sync() : undefined,
    ]).then(([last]) => {
      this.known = last;
      return last;
    });
    return this.#reading;
  }
}
