// The lock tokens whose settlement has failed. A client that ignores the failure goes on to complete the message, so no
// gateway may adopt such a token. A message's record would void it too, but full storage takes none. So each gateway
// stores one list, whose size does not grow with the number of refusals. When it overflows, a range of sequences stands
// for the oldest tokens.

import { randomBytes } from "node:crypto";
import type { MessageQuery, StoredMessage } from "@amqp/jetstream/internal";
import { KeyedMutex, type Lifetime } from "@amqp/util";
import { type NewMessage, type Terms, toLatest } from "./batches.ts";
import { randomPartOf, sequenceOf } from "./lock-tokens.ts";

/** Twice the longest lock. */
const RETENTION_MS = 600_000;
const RETRY_DELAY_MS = 1_000;
/** The list must fit into the part of the smallest reserve that no settlement may use. */
export const MAX_LISTED_TOKENS = 1_000;
const SEQUENCE_BYTES = 6;
const RANGE_BYTES: number = 2 * SEQUENCE_BYTES;
const ENTRY_BYTES = 4;

/** `doubtful`: the token may be among those that have overflowed, unless its lock has a lease. */
export type TokenState = "valid" | "doubtful" | "void";

interface Entry {
  readonly sequence: number;
  readonly hasLease: boolean;
  /** The entry's expiry, by the monotonic clock. */
  readonly expiresAt: number;
}

interface Overflow {
  readonly first: number;
  readonly last: number;
  readonly expiresAt: number;
}

/** The members of `Store` that the list uses. */
interface ListStore {
  readonly root: string;
  readonly lifetime: Lifetime;
  append(messages: readonly NewMessage[], terms: Terms): Promise<number | undefined>;
  get(which: MessageQuery): Promise<StoredMessage | undefined>;
}

export class VoidedTokens {
  readonly #store: ListStore;
  readonly #id: string = randomBytes(6).toString("hex");
  /** The entries, by the random part of the token, in the order of their expiry. */
  readonly #entries: Map<number, Entry> = new Map();
  #overflow: Overflow | undefined;
  readonly #writes: KeyedMutex = new KeyedMutex();
  #cancelRetry: (() => void) | undefined;

  constructor(store: ListStore) {
    this.#store = store;
  }

  /**
   * Voids a token. Resolves to whether the other gateways can see that; if not, the write is retried in the background.
   */
  add(token: Buffer, { hasLease }: { readonly hasLease: boolean }): Promise<boolean> {
    const expiresAt = performance.now() + RETENTION_MS;
    this.#entries.set(randomPartOf(token), { sequence: sequenceOf(token), hasLease, expiresAt });
    if (this.#entries.size > MAX_LISTED_TOKENS) this.#evictOldest(expiresAt);
    return this.#write();
  }

  /** Looks a token up in the lists of all gateways, including those that have ended. */
  async stateOf(token: Buffer): Promise<TokenState> {
    const states = [stateIn(this.#encode(), token)];
    for (let seq = 1; !states.includes("void");) {
      const stored = await this.#store.get({ seq, next_by_subj: `${this.#store.root}.$voided.*` });
      if (stored === undefined) return states.includes("doubtful") ? "doubtful" : "valid";
      states.push(stateIn(Buffer.from(stored.payload), token));
      seq = stored.sequence + 1;
    }
    return "void";
  }

  /**
   * A token with a lease stays listed, because its lease would vouch for it. The lease takes far more storage than its
   * entry.
   */
  #evictOldest(expiresAt: number): void {
    for (const [key, { sequence, hasLease }] of this.#entries) {
      if (hasLease) continue;
      const { first = sequence, last = sequence } = this.#overflow ?? {};
      this.#overflow = { first: Math.min(first, sequence), last: Math.max(last, sequence), expiresAt };
      this.#entries.delete(key);
      return;
    }
  }

  /** Concurrent calls share a write. Never rejects. */
  #write(): Promise<boolean> {
    return this.#writes.batch("", undefined, this.#writeOnce);
  }

  readonly #writeOnce = async (callers: readonly undefined[]): Promise<readonly boolean[]> => {
    const { root, lifetime } = this.#store;
    this.#cancelRetry?.();
    const list = toLatest(`${root}.$voided.${this.#id}`, this.#encode(), RETENTION_MS);
    const version = await this.#store.append([list], { kind: "upkeep" }).catch(() => undefined);
    if (version === undefined && this.#entries.size > 0)
      this.#cancelRetry = lifetime.after(RETRY_DELAY_MS, () => void this.#write());
    return callers.map(() => version !== undefined);
  };

  /** Returns the range of the overflow, followed by the tokens. Drops the expired ones first. */
  #encode(): Buffer {
    const now = performance.now();
    for (const [key, { expiresAt }] of this.#entries) if (expiresAt <= now) this.#entries.delete(key);
    if ((this.#overflow?.expiresAt ?? 0) <= now) this.#overflow = undefined;
    const list = Buffer.alloc(RANGE_BYTES + ENTRY_BYTES * this.#entries.size);
    let offset = list.writeUIntBE(this.#overflow?.first ?? 0, 0, SEQUENCE_BYTES);
    offset = list.writeUIntBE(this.#overflow?.last ?? 0, offset, SEQUENCE_BYTES);
    for (const key of this.#entries.keys()) offset = list.writeUInt32BE(key, offset);
    return list;
  }
}

function stateIn(list: Buffer, token: Buffer): TokenState {
  // Another NATS client may have published on the subject.
  if (list.length < RANGE_BYTES) return "valid";
  const [key, sequence] = [randomPartOf(token), sequenceOf(token)];
  for (let offset = RANGE_BYTES; offset + ENTRY_BYTES <= list.length; offset += ENTRY_BYTES)
    if (list.readUInt32BE(offset) === key) return "void";
  const [first, last] = [list.readUIntBE(0, SEQUENCE_BYTES), list.readUIntBE(SEQUENCE_BYTES, SEQUENCE_BYTES)];
  return first <= sequence && sequence <= last ? "doubtful" : "valid";
}
