// Each stored message prepays the room that its settlement needs, so that full storage refuses none. The prepaid room
// is not stored: it follows from the number of messages, and counts as used for all other writes.

import type { StreamState } from "@amqp/core/ports";
import { atMost } from "@amqp/util";

/** The reason, description and properties that a settlement keeps in full storage, with the name of its queue. */
export const PREPAID_DETAIL_BYTES = 576;
/** The properties that the settlement of a dead letter keeps. */
export const PREPAID_LETTER_DETAIL_BYTES = 64;
/** The least storage that a record takes. Its message has spent as much. */
const MIN_RECORD_BYTES = 128;
/** A dead letter prepays only its record. */
const PREPAID_LETTER_BYTES: number = 256 + PREPAID_LETTER_DETAIL_BYTES;
/** Covers a message's record, or the annotations and details of its dead letter with what that prepays. */
export const PREPAID_BYTES: number = 128 + PREPAID_DETAIL_BYTES + PREPAID_LETTER_BYTES;

const DEAD_LETTER_SUBJECT = /\$dlq(\$transfer)?\.m\.active$/;
/** A stream with more messages is counted again only after a pause, which is a multiple of the last count's time. */
const MAX_UNPACED_MESSAGES = 10_000;
const PAUSE_FACTOR = 20;
const MAX_PAUSE_MS = 10_000;
/** A slower count goes on in the background. */
const COUNT_WAIT_MS = 1_000;

/** A stream whose messages can be counted, with the prefix of its subjects. */
export interface CountedStore {
  readonly root: string;
  count(filter: string): Promise<number>;
  subjects(filter: string): Promise<ReadonlyMap<string, number>>;
}

type Position = Pick<StreamState, "messages" | "lastSequence">;

/** Counts the bytes that the stored messages have prepaid and not spent. */
export async function countPrepaid(store: CountedStore): Promise<number> {
  const [messages, records, queues] = await Promise.all([
    store.count(`${store.root}.*.m.>`),
    store.count(`${store.root}.*.r.*`),
    store.subjects(`${store.root}.*.m.active`),
  ]);
  let letters = 0;
  for (const [subject, count] of queues) if (DEAD_LETTER_SUBJECT.test(subject)) letters += count;
  const spent = letters * (PREPAID_BYTES - PREPAID_LETTER_BYTES) + records * MIN_RECORD_BYTES;
  return Math.max(0, messages * PREPAID_BYTES - spent);
}

/**
 * Bounds the prepaid bytes from above, usually without a request: any entry of the stream, or any since the last count,
 * may be a message. An old count can therefore refuse a send too early, but never admits one too many.
 */
export class PrepaidBytes {
  readonly #store: CountedStore;
  #counted: (Position & { readonly bytes: number }) | undefined;
  #counting: Promise<void> | undefined;
  #pausedUntil = 0;

  constructor(store: CountedStore) {
    this.#store = store;
  }

  /** Counts only if the bound exceeds `ampleBytes`. Never rejects. */
  async read(position: Position, ampleBytes: number): Promise<number> {
    const { lastSequence, messages } = position;
    const isCurrent = this.#counted?.lastSequence === lastSequence && this.#counted.messages === messages;
    const isPaused = messages > MAX_UNPACED_MESSAGES && performance.now() < this.#pausedUntil;
    if (this.#boundAt(position) > ampleBytes && !isCurrent && !isPaused && this.#counting === undefined) {
      this.#counting = this.#count(position);
      await atMost(COUNT_WAIT_MS, this.#counting);
    }
    return this.#boundAt(position);
  }

  #boundAt({ messages, lastSequence }: Position): number {
    const counted = this.#counted;
    // A stream that has lost data uses sequences again.
    if (counted === undefined || lastSequence < counted.lastSequence) return messages * PREPAID_BYTES;
    return Math.min(messages * PREPAID_BYTES, counted.bytes + (lastSequence - counted.lastSequence) * PREPAID_BYTES);
  }

  async #count(position: Position): Promise<void> {
    const start = performance.now();
    const bytes = await countPrepaid(this.#store).catch(() => undefined);
    if (bytes !== undefined) this.#counted = { ...position, bytes };
    const end = performance.now();
    this.#pausedUntil = end + Math.min(MAX_PAUSE_MS, (end - start) * PAUSE_FACTOR);
    this.#counting = undefined;
  }
}
