/**
 * One budget for the caches whose number grows with connections, channels, queues or exchanges. When it is spent, the
 * caches that were filled first are emptied. That is always correct, because an owner can compute each entry again.
 */
import type { Count } from "./books.ts";

/** The estimated bytes that all those caches of a process may hold together. */
export const MAX_CACHE_BYTES: number = 32 * 1024 * 1024;
/** An entry's node, its value and the header of its key; and the tables of a cache that is not empty. */
const ENTRY_BYTES = 256;
const CACHE_BYTES = 512;

interface Account {
  readonly share: WeakRef<CacheShare>;
  bytes: number;
}

/** The accounts of the caches that are not empty, the oldest first. */
const accounts: Set<Account> = new Set();
let totalBytes = 0;

function close(account: Account): void {
  if (accounts.delete(account)) totalBytes -= account.bytes;
  account.bytes = 0;
}

/** Most caches end without notice, with their login or their queue. */
const collected: FinalizationRegistry<Account> = new FinalizationRegistry(close);

/** The estimated bytes that the caches hold now. */
export function cachedBytes(): number {
  return totalBytes;
}

/** One cache's part of the budget. Its owner must keep it for as long as the cache. */
export class CacheShare {
  readonly #empty: () => void;
  readonly #count: Count | undefined;
  #account: Account | undefined;

  /** `empty` removes all entries. `count` follows the bytes, for an owner that calls {@link clear} at its end. */
  constructor(empty: () => void, count?: Count) {
    this.#empty = empty;
    this.#count = count;
  }

  /**
   * Makes room for an entry whose texts have this size. Call it before adding the entry, because it may empty this
   * cache too.
   */
  reserve(textBytes: number): void {
    for (const oldest of totalBytes + textBytes + ENTRY_BYTES + CACHE_BYTES > MAX_CACHE_BYTES ? accounts : []) {
      oldest.share.deref()?.clear();
      close(oldest);
      // A quarter is freed at once, so that the next entries need no eviction.
      if (totalBytes + textBytes <= 0.75 * MAX_CACHE_BYTES) break;
    }
    const account = this.#account ?? this.#open();
    const bytes = textBytes + ENTRY_BYTES + (account.bytes === 0 ? CACHE_BYTES : 0);
    if (account.bytes === 0) accounts.add(account);
    account.bytes += bytes;
    totalBytes += bytes;
    this.#count?.add(bytes);
  }

  clear(): void {
    const account = this.#account;
    if (account === undefined || account.bytes === 0) return;
    this.#count?.add(-account.bytes);
    close(account);
    this.#empty();
  }

  #open(): Account {
    this.#account = { share: new WeakRef(this), bytes: 0 };
    collected.register(this, this.#account);
    return this.#account;
  }
}

/** A map within the process's budget, which is emptied when it has `maxEntries`. */
export class Cache<Value> {
  readonly #entries: Map<string, Value> = new Map();
  readonly #share: CacheShare = new CacheShare(() => this.#entries.clear());
  readonly #maxEntries: number;

  constructor(maxEntries: number) {
    this.#maxEntries = maxEntries;
  }

  get(key: string): Value | undefined {
    return this.#entries.get(key);
  }

  /** `valueBytes`: the size of a value that can be large. */
  set(key: string, value: Value, valueBytes: number = 0): void {
    if (valueBytes > 0 || !this.#entries.has(key)) {
      if (this.#entries.size >= this.#maxEntries) this.clear();
      this.#share.reserve(key.length + valueBytes);
    }
    this.#entries.set(key, value);
  }

  /** The entry's bytes stay counted until the cache is emptied. */
  delete(key: string): void {
    this.#entries.delete(key);
  }

  clear(): void {
    this.#share.clear();
  }
}
