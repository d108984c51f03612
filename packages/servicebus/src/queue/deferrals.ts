// Finds a session's next message that is not deferred. A session's deferred message never becomes receivable again, so
// any gateway of the stream may report it, and a gateway passes the deferred messages at the start of a session only
// once.
import type { StoredMessage } from "@amqp/jetstream";
import type { Store } from "../nats/store.ts";
import type { Records } from "./records.ts";

/** After this many deferred messages in a row, the following ones are read in pages. */
const SINGLE_READS = 2;
/**
 * A page has this many messages for each one that the search has skipped, so that a short run reads little of the
 * backlog behind it.
 */
const PAGE_GROWTH_FACTOR = 16;
const MAX_PAGE_MESSAGES = 1_000;
/** Bounds the memory of one queue. A forgotten session is searched from its start again. */
const MAX_SESSIONS = 10_000;

export interface Undeferred {
  readonly message: StoredMessage | undefined;
  /** The message is settled, and only its deletion is missing. */
  readonly isMoved: boolean;
  /** The last deferred message before it, or the start of the search. */
  readonly skippedUpTo: number;
}

export class Deferrals {
  readonly #store: Store;
  readonly #records: Records;
  /** The floors, by the subject of the session. A restarted server may have lost records. */
  readonly #floors: Map<string, { readonly sequence: number; readonly restarts: number }> = new Map();

  constructor(store: Store, records: Records) {
    this.#store = store;
    this.#records = records;
  }

  /** A sequence up to which all messages of the session are deferred. */
  floorOf(subject: string): number {
    const floor = this.#floors.get(subject);
    return floor?.restarts === this.#store.restarts ? floor.sequence : 0;
  }

  /** The session's first message above a sequence that is not known to be deferred, as the stream's leader has it. */
  async next(subject: string, above: number): Promise<Undeferred> {
    const { restarts } = this.#store;
    const floor = this.floorOf(subject);
    let skippedUpTo = Math.max(above, floor);
    let skipped = 0;
    for (;;) {
      const message = await this.#store.get({ seq: skippedUpTo + 1, next_by_subj: subject });
      const record = message && (await this.#records.readIfKnown(message.sequence));
      if (message === undefined || record?.state !== "deferred")
        return { message, isMoved: record?.state === "moved", skippedUpTo };
      const count = Math.min(++skipped * PAGE_GROWTH_FACTOR, MAX_PAGE_MESSAGES);
      const run = skipped < SINGLE_READS ? [] : await this.#readRun(message, record.version ?? 0, count);
      skipped += run.length;
      skippedUpTo = run.at(-1) ?? message.sequence;
      if (above <= floor) this.#remember(subject, skippedUpTo, restarts);
    }
  }

  /**
   * The deferred messages directly behind a deferred one. Their records usually follow its own, which has the sequence
   * `version`.
   */
  async #readRun({ subject, sequence }: StoredMessage, version: number, count: number): Promise<readonly number[]> {
    const page = (await this.#store.browseInTurn(subject, sequence + 1, count)).map((each) => each.sequence);
    if (!this.#records.has(page[0] ?? 0)) return [];
    const deferred = await this.#records.deferred(version, count + 1);
    for (const [index, each] of page.entries()) {
      const isDeferred =
        (deferred.has(each) && this.#records.has(each)) ||
        (await this.#records.readIfKnown(each))?.state === "deferred";
      if (!isDeferred) return page.slice(0, index);
    }
    return page;
  }

  #remember(subject: string, sequence: number, restarts: number): void {
    if (sequence <= this.floorOf(subject)) return;
    this.#floors.delete(subject);
    this.#floors.set(subject, { sequence, restarts });
    const [oldest = ""] = this.#floors.keys();
    if (this.#floors.size > MAX_SESSIONS) this.#floors.delete(oldest);
  }
}
