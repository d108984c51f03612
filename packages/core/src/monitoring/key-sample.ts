/** Samples the routing keys of one exchange between two health checks. A publish costs one lookup. */
import { CacheShare } from "@amqp/util";
import type { DescribedConnection, PublishedKey } from "../ports/reporting/reports.ts";
import { toPublisher } from "./discards.ts";

/** Unroutable keys have as many places again. */
const MAX_KEYS = 50;

type Entry = { -readonly [Field in "unroutable" | "isReturned" | "publisher"]: PublishedKey[Field] };

export class KeySample {
  readonly #entries: Map<string, Entry> = new Map();
  /** An emptied sample only delays a diagnosis until the next check. */
  readonly #share: CacheShare = new CacheShare(() => this.#entries.clear());

  published(key: string, connection: DescribedConnection | undefined): void {
    if (this.#entries.size < MAX_KEYS && !this.#entries.has(key)) this.#add(key, connection);
  }

  unroutable(key: string, connection: DescribedConnection | undefined, fate: "dropped" | "returned"): void {
    const entry =
      this.#entries.get(key) ?? (this.#entries.size < 2 * MAX_KEYS ? this.#add(key, connection) : undefined);
    if (entry === undefined) return;
    entry.unroutable++;
    entry.isReturned = fate === "returned";
  }

  /** Returns the sample, and begins the next one. */
  take(exchange: string): readonly PublishedKey[] {
    const keys = [...this.#entries].map(([key, entry]) => ({ exchange, key, ...entry }));
    this.#share.clear();
    return keys;
  }

  #add(key: string, connection: DescribedConnection | undefined): Entry {
    const entry = { unroutable: 0, isReturned: false, publisher: connection && toPublisher(connection) };
    this.#share.reserve(key.length);
    this.#entries.set(key, entry);
    return entry;
  }
}
