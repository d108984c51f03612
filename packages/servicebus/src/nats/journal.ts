// Stores a write that exceeds one atomic batch, such as a transaction's copies for many subscriptions. One batch stores
// the copies in compact form, as a journal, with a cursor and the rest of the write. Further batches store the copies
// themselves, and each advances the cursor on condition that nobody else has. So any gateway can finish the write, and
// each copy is stored once and in order.

import { randomBytes } from "node:crypto";
import { isUnanswered } from "@amqp/core/ports";
import type { StoredMessage } from "@amqp/jetstream";
import { JetStreamError } from "@amqp/jetstream";
import { natsNow } from "@amqp/jetstream/util";
import { retry } from "@amqp/util";
import { storedBytes } from "./admission.ts";
import { isConditional, MAX_BATCH_MESSAGES, type NewMessage, replacing, type Terms } from "./batches.ts";
import { decodeJournal, encodeJournal } from "./journal-format.ts";
import { marksOf } from "./marks.ts";

/** The members of `Store` that the journal uses. */
export interface JournalStore {
  readonly root: string;
  readonly timeout: number;
  readonly largest: number;
  readonly maxBatchMessages: number;
  get(which: { readonly last_by_subj: string }): Promise<StoredMessage | undefined>;
  subjects(filter: string): Promise<ReadonlyMap<string, number>>;
  purge(subject: string, before: number): Promise<void>;
  catchUp(): Promise<void> | undefined;
  remove(sequence: number): Promise<unknown>;
}

type AppendBatch = (messages: readonly NewMessage[], terms: Terms) => Promise<number | undefined>;

interface Cursor {
  /** The journal is split into this many messages. */
  readonly parts: number;
  /** How many of its copies are stored; null once all are. */
  readonly stored: number | null;
  /** The cursor's own stream sequence. */
  readonly version: number;
}

/** Even as a journal, the write does not fit into one batch. Nothing was stored. */
export class BatchOverflowError extends RangeError {}

/** NATS keeps a batch in memory. */
const MAX_BATCH_BYTES: number = 32 * 1024 * 1024;
const STEP_BYTES: number = 4 * 1024 * 1024;
const RETRY_DELAY_MS = 100;
/** A stored journal whose messages have headers may end in `.headers`. */
const CURSOR_SUBJECT = /\.\$journal\.[^.]+(\.headers)?$/;

export class Journal {
  /** False for the subject of an entity that was deleted since the write. */
  readonly #isServed: (subject: string) => boolean;
  readonly #store: JournalStore;
  readonly #appendBatch: AppendBatch;
  /** The cursor subjects of this gateway's writes in progress. */
  readonly #writing: Set<string> = new Set();

  constructor(store: JournalStore, appendBatch: AppendBatch, isServed: (subject: string) => boolean) {
    this.#isServed = isServed;
    this.#store = store;
    this.#appendBatch = appendBatch;
  }

  isNeededFor(messages: readonly NewMessage[]): boolean {
    const count = messages.length + marksOf(messages).length;
    const isLarge = count > this.#store.maxBatchMessages || storedBytes(messages) > MAX_BATCH_BYTES;
    return count > MAX_BATCH_MESSAGES || (isLarge && messages.some(isCopy));
  }

  /** Appends like `Store.append`. Resolves when every copy is stored. @throws BatchOverflowError */
  async append(messages: readonly NewMessage[], terms: Terms): Promise<number | undefined> {
    const { root, largest, maxBatchMessages } = this.#store;
    const copies = messages.filter(isCopy);
    const subject = `${root}.$journal.${randomBytes(12).toString("hex")}`;
    const bytes = encodeJournal(copies);
    const parts = Array.from({ length: Math.ceil(bytes.length / largest) }, (_, part) => ({
      subject: `${subject}.${part}`,
      payload: bytes.subarray(part * largest, (part + 1) * largest),
    }));
    const start = { parts: parts.length, stored: 0, version: 0 };
    const batch = [...messages.filter((message) => !isCopy(message)), ...parts, toMessage(subject, start)];
    if (batch.length + marksOf(batch).length > maxBatchMessages)
      throw new BatchOverflowError(`a batch of ${batch.length} messages`);
    this.#writing.add(subject);
    try {
      const version = await this.#appendBatch(batch, terms);
      if (version === undefined) return undefined;
      await this.#finish(subject, { ...start, version }, copies).catch((cause: unknown) => {
        throw new JetStreamError("the copies of a large write are stored later", { code: 0, timeout: true, cause });
      });
      return version;
    } finally {
      this.#writing.delete(subject);
    }
  }

  /** Finishes the writes whose cursors have not moved for that long, because their gateway has died or given up. */
  async recover(idleMs: number): Promise<void> {
    for (const subject of (await this.#store.subjects(`${this.#store.root}.$journal.>`)).keys()) {
      if (!CURSOR_SUBJECT.test(subject)) continue;
      const stored = this.#writing.has(subject) ? undefined : await this.#store.get({ last_by_subj: subject });
      if (stored === undefined || (idleMs > 0 && natsNow() - stored.time < idleMs)) continue;
      await this.#store.catchUp();
      const cursor = toCursor(stored);
      const parts = await Promise.all(
        partsOf(subject, cursor).map(async (part) => (await this.#store.get({ last_by_subj: part }))?.payload ?? []),
      );
      if (cursor.stored === null) await this.#delete(subject, cursor);
      // If a part is missing, another gateway has just finished the journal.
      else if (parts.every(({ length }) => length > 0))
        await this.#finish(subject, cursor, decodeJournal(Buffer.concat(parts.flat())));
    }
  }

  async #finish(subject: string, first: Cursor, unnamed: readonly NewMessage[]): Promise<void> {
    const copies = withNamedMarks(unnamed, subject);
    let cursor = first;
    while (cursor.stored !== null) {
      const from = cursor.stored;
      const end = this.#endOfStep(copies, from);
      const next = { ...cursor, stored: end === copies.length ? null : end };
      const step = async (): Promise<Cursor> => {
        const served = copies
          .slice(from, end)
          .filter(({ subject, headers }) => this.#isServed(headers?.["Nats-Scheduler"] ?? subject));
        const batch = [...(await this.#withoutOwnMarks(served, copies[from - 1])), toMessage(subject, next)];
        // The copies were admitted with the journal.
        const version = await this.#appendBatch(batch, { kind: "upkeep" });
        return version === undefined ? await this.#readCursor(subject, first.parts) : { ...next, version };
      };
      cursor = await retry(step, {
        delayMs: RETRY_DELAY_MS,
        timeoutMs: this.#store.timeout,
        shouldRetry: isUnanswered,
      });
    }
    // After a failure, the next recovery deletes the journal.
    await this.#delete(subject, cursor).catch(() => undefined);
  }

  /** A deposed leader can miss the cursor, so only a write proves that another gateway has finished and deleted it. */
  async #readCursor(subject: string, parts: number): Promise<Cursor> {
    const stored = await this.#store.get({ last_by_subj: subject });
    if (stored !== undefined) return toCursor(stored);
    const finished = { parts, stored: null, version: 0 };
    const version = await this.#appendBatch([toMessage(subject, finished)], { kind: "upkeep" });
    if (version !== undefined) return { ...finished, version };
    throw new JetStreamError("the stream's leader does not know a journal", { code: 0, timeout: true });
  }

  /**
   * The position after the copies that fit into one batch with their marks and the cursor. The copies of one message
   * stay together if they fit: its mark suppresses a repeated message, so later messages would overtake its remaining
   * copies.
   */
  #endOfStep(copies: readonly NewMessage[], from: number): number {
    const marks = new Set<NewMessage>();
    let bytes = 0;
    let boundary = from;
    for (let end = from; end < copies.length; end++) {
      const copy = copies[end] as NewMessage;
      if (copy.marks?.some((mark) => marks.has(mark)) !== true) boundary = end;
      for (const mark of copy.marks ?? []) marks.add(mark);
      const isFull = bytes >= STEP_BYTES || end - from + 1 + marks.size >= this.#store.maxBatchMessages;
      if (isFull && end > from) return boundary > from ? boundary : end;
      bytes += copy.payload.length;
    }
    return copies.length;
  }

  /** A mark that was stored with the earlier copies of a message must not make its later ones duplicates. */
  async #withoutOwnMarks(copies: readonly NewMessage[], previous: NewMessage | undefined): Promise<NewMessage[]> {
    const own = new Set<NewMessage>();
    // The copies that share a mark are adjacent.
    for (const mark of previous?.marks ?? []) {
      const stored = await this.#store.get({ last_by_subj: mark.subject });
      if (stored !== undefined && Buffer.compare(stored.payload, mark.payload) === 0) own.add(mark);
    }
    return copies.map((copy) => ({ ...copy, marks: copy.marks?.filter((mark) => !own.has(mark)) ?? [] }));
  }

  async #delete(subject: string, cursor: Cursor): Promise<void> {
    await Promise.all(partsOf(subject, cursor).map((part) => this.#store.purge(part, cursor.version)));
    await this.#store.remove(cursor.version);
  }
}

/** Whether a later step may store the message. Records and session states decide whether the write is stored at all. */
function isCopy(message: NewMessage): boolean {
  const { headers } = message;
  return (
    headers === undefined || "Nats-Schedule" in headers || ("Nats-Scheduler" in headers && !isConditional(message))
  );
}

/** Gives each mark a payload by which every gateway tells it from the mark of another message with the same id. */
function withNamedMarks(copies: readonly NewMessage[], subject: string): readonly NewMessage[] {
  const named = new Map(
    marksOf(copies).map((mark, at) => [mark, { ...mark, payload: Buffer.from(`${subject}.${at}`) }]),
  );
  if (named.size === 0) return copies;
  return copies.map((copy) => ({ ...copy, marks: copy.marks?.map((mark) => named.get(mark) ?? mark) ?? [] }));
}

function partsOf(subject: string, { parts }: Cursor): readonly string[] {
  return Array.from({ length: parts }, (_, part) => `${subject}.${part}`);
}

/** Replaces the cursor at `version`. */
function toMessage(subject: string, { parts, stored, version }: Cursor): NewMessage {
  return { subject, headers: replacing(version), payload: Buffer.from(JSON.stringify({ parts, stored })) };
}

function toCursor({ payload, sequence }: StoredMessage): Cursor {
  return { ...(JSON.parse(Buffer.from(payload).toString()) as Cursor), version: sequence };
}
