/**
 * Decides whether any ready queue takes a message that is published now to an exchange with a subject.
 *
 * An index over the open bindings of all queues, for mandatory publishes. `intervals.ts` looks at one queue, and at
 * closed bindings too.
 */
import { FilterIndex } from "@amqp/translator";
import { Cache } from "@amqp/util";
import type { Binding, Interval } from "./entities.ts";
import { filtersOf } from "./intervals.ts";

/** An open interval of a binding. */
export interface Open {
  readonly binding: Binding;
  readonly interval: Interval;
}

/** How many subjects an exchange caches before the cache is cleared. */
const MAX_CACHED_SUBJECTS = 4096;

/** The open bindings of all queues by subject. */
export class Routes {
  readonly #root: string;
  readonly #counts: (open: Open) => boolean;
  readonly #index = new FilterIndex<Open>();
  readonly #indexed = new Map<string, readonly (readonly [filter: string, open: Open])[]>();
  /** Exchange → subject → the answer. */
  readonly #caches = new Map<string, Cache<boolean>>();

  /**
   * `counts` says whether an open interval belongs to the current queue and exchange of its names, and both are ready.
   */
  constructor(root: string, counts: (open: Open) => boolean) {
    this.#root = root;
    this.#counts = counts;
  }

  /** A binding's record changed, or is gone. */
  setBinding(key: string, exchange: string, binding: Binding | undefined): void {
    this.forget(exchange);
    for (const [filter, open] of this.#indexed.get(key) ?? []) this.#index.remove(filter, open);
    this.#indexed.delete(key);
    if (binding === undefined) return;
    const pairs: (readonly [string, Open])[] = [];
    for (const interval of binding.intervals) {
      if (interval.until !== undefined) continue;
      const open: Open = { binding, interval };
      for (const filter of filtersOf(binding, interval, this.#root)) {
        this.#index.add(filter, open);
        pairs.push([filter, open]);
      }
    }
    if (pairs.length > 0) this.#indexed.set(key, pairs);
  }

  /** The result of `counts` may have changed for this exchange's bindings. */
  forget(exchange: string): void {
    this.#caches.get(exchange)?.clear();
    this.#caches.delete(exchange);
  }

  /** Whether any open binding that counts matches the subject, which is one of this exchange's. */
  matches(exchange: string, subject: string): boolean {
    let cache = this.#caches.get(exchange);
    const known = cache?.get(subject);
    if (known !== undefined) return known;
    const found = this.#index.some(subject, this.#counts);
    if (cache === undefined) {
      cache = new Cache(MAX_CACHED_SUBJECTS);
      this.#caches.set(exchange, cache);
    }
    cache.set(subject, found);
    return found;
  }

  /** The queues of all open bindings that count and match the subject. */
  queuesOf(subject: string): ReadonlySet<string> {
    const bound = this.#index.collect(subject, new Set<Open>());
    return new Set([...bound].filter(this.#counts).map(({ binding }) => binding.queue));
  }
}
