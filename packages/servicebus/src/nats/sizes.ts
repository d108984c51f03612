// The payload bytes of each queue, subscription and dead-letter queue. NATS counts messages by subject, but no bytes.
// So each new message is listed once, and the sums are kept for pages of sequences. The counts then show how many
// messages were deleted, though not which. Pages are listed again, oldest first, until that leaves no size in doubt by
// more than 4 %.

import type { StreamState } from "@amqp/core/ports";
import { KeyedMutex } from "@amqp/util";
import { tokenIn } from "../descriptions/addresses.ts";
import { type Listed, type ListedRange, PAGE_MESSAGES } from "./listing.ts";
import type { CountedStore } from "./prepaid.ts";

const MAX_ERROR_RATIO = 0.04;
/** Bounds the memory for deleted messages, if all have one size. */
const MAX_DELETED_RATIO = 0.5;
/** An entity with messages in more queues is counted with one request for the whole stream. */
const MAX_RECOUNTED_QUEUES = 8;

/** The members of `Store` that a measurement uses. */
export interface MeasuredStore extends CountedStore {
  state(): Promise<Pick<StreamState, "lastSequence" | "messages" | "bytes">>;
  list(filter: string, range: ListedRange): AsyncIterable<readonly Listed[]>;
}

interface Tally {
  count: number;
  bytes: number;
  smallest: number;
  largest: number;
}

/** The keys are subject tokens. */
type Tallies = Map<string, Tally>;

interface Page extends ListedRange {
  readonly tallies: Tallies;
}

export class Sizes {
  /** The stream when the latest finished measurement began. */
  measured: Awaited<ReturnType<MeasuredStore["state"]>> | undefined;
  /** The number of the stream's messages, which the store keeps up to date. */
  streamMessages: number = 0;
  readonly #store: MeasuredStore;
  readonly #turns: KeyedMutex = new KeyedMutex();
  #pages: readonly Page[] = [];
  #listedUpTo = 0;
  #bytes: ReadonlyMap<string, number> = new Map();
  #counts: ReadonlyMap<string, number> = new Map();
  /** The messages that the latest measurement has found. */
  #found: Tallies = new Map();

  constructor(store: MeasuredStore) {
    this.#store = store;
  }

  /**
   * Returns the token's bytes as last measured. Includes the tokens that continue this one with `$`: subscriptions and
   * dead-letter queues.
   */
  of(token: string): number {
    return this.#bytes.get(token) ?? 0;
  }

  /** Like {@link of}, for the number of messages. */
  messagesOf(token: string): number {
    return this.#counts.get(token) ?? 0;
  }

  /**
   * Like {@link of}, less the most that can have been deleted since. Its cost does not grow with the backlog, unlike a
   * measurement's.
   */
  async remainderOf(token: string): Promise<number> {
    const { measured } = this;
    const above = this.#listedUpTo;
    const own = [...this.#found].filter(([each]) => each === token || each.startsWith(`${token}$`));
    const { lastSequence: upTo, messages } = await this.#store.state();
    if (measured !== undefined && upTo - messages === measured.lastSequence - measured.messages) return this.of(token);
    const counts = own.length > MAX_RECOUNTED_QUEUES ? await countByToken(this.#store) : undefined;
    const newer = counts && sum(await this.#list({ above, upTo }));
    const sizes = own.map(async ([each, { count, bytes, smallest, largest }]) => {
      const filter = `${this.#store.root}.${each}.m.>`;
      const present = counts === undefined ? await this.#store.count(filter) : (counts.get(each) ?? 0);
      // Newer messages hide deletions from the count.
      const added = (newer ?? sum(await this.#list({ above, upTo }, filter))).get(each);
      const left = Math.max(0, Math.min(count, present - (added?.count ?? 0)));
      return Math.min(bytes, Math.max(left * smallest, bytes - (count - left) * largest) + (added?.bytes ?? 0));
    });
    return (await Promise.all(sizes)).reduce((all, size) => all + size, 0);
  }

  /** Resolves after a measurement that began after the call. Concurrent calls share one. */
  measure(): Promise<void> {
    return this.#turns.batch("", undefined, this.#measureFor);
  }

  readonly #measureFor = async (callers: readonly undefined[]): Promise<readonly undefined[]> => {
    const state = await this.#store.state();
    if (state.lastSequence !== this.measured?.lastSequence || state.messages !== this.measured.messages)
      await this.#measure(state.lastSequence);
    this.measured = state;
    return callers;
  };

  async #measure(lastSequence: number): Promise<void> {
    const counts = await countByToken(this.#store);
    // A stream that has lost data uses sequences again.
    if (lastSequence < this.#listedUpTo) {
      this.#pages = [];
      this.#listedUpTo = 0;
    }
    const added = await this.#list({ above: this.#listedUpTo, upTo: lastSequence });
    const totals = sum([...this.#pages, ...added]);
    const pages: Page[] = [];
    for (const page of this.#pages) {
      const isDoubtful = page.tallies.keys().some((token) => isInDoubt(totals.get(token), counts.get(token) ?? 0));
      const current = isDoubtful ? await this.#list(page) : [page];
      if (isDoubtful) {
        for (const [token, tally] of page.tallies)
          add(totals, token, { ...tally, count: -tally.count, bytes: -tally.bytes });
        for (const [token, tally] of sum(current)) add(totals, token, tally);
      }
      pages.push(...current);
    }
    this.#pages = joined([...pages, ...added]);
    this.#listedUpTo = added.at(-1)?.upTo ?? this.#listedUpTo;
    const [bytes, messages] = [new Map<string, number>(), new Map<string, number>()];
    this.#found = new Map();
    for (const [token, total] of totals) {
      const size =
        total.count === 0 ? 0 : Math.round(total.bytes * Math.min(1, (counts.get(token) ?? 0) / total.count));
      if (size > 0)
        this.#found.set(token, { ...total, count: Math.min(total.count, counts.get(token) ?? 0), bytes: size });
      for (let end = token.length; end > 0; end = token.lastIndexOf("$", end - 1)) {
        increase(bytes, token.slice(0, end), size);
        increase(messages, token.slice(0, end), counts.get(token) ?? 0);
      }
    }
    this.#bytes = bytes;
    this.#counts = messages;
  }

  async #list(range: ListedRange, filter: string = `${this.#store.root}.*.m.>`): Promise<readonly Page[]> {
    const { root } = this.#store;
    const pages: Page[] = [];
    for await (const listed of this.#store.list(filter, range)) {
      const tallies: Tallies = new Map();
      for (const { subject, bytes } of listed)
        add(tallies, tokenIn(root, subject), { count: 1, bytes, smallest: bytes, largest: bytes });
      pages.push({ above: pages.at(-1)?.upTo ?? range.above, upTo: listed.at(-1)?.sequence ?? range.upTo, tallies });
    }
    return pages;
  }
}

/** The number of stored messages by subject token. */
export async function countByToken(store: CountedStore): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const [subject, count] of await store.subjects(`${store.root}.*.m.>`))
    increase(counts, tokenIn(store.root, subject), count);
  return counts;
}

/** Whether it matters which of the listed messages are the `remaining` ones. */
function isInDoubt(listed: Tally | undefined, remaining: number): boolean {
  if (listed === undefined || listed.count <= remaining) return false;
  const { count, bytes, smallest, largest } = listed;
  const deleted = count - remaining;
  return (
    deleted > count * MAX_DELETED_RATIO ||
    deleted * (largest - smallest) > (bytes - deleted * largest) * MAX_ERROR_RATIO
  );
}

function increase(numbers: Map<string, number>, key: string, by: number): void {
  numbers.set(key, (numbers.get(key) ?? 0) + by);
}

function add(tallies: Tallies, token: string, more: Tally): void {
  const tally = tallies.get(token);
  if (tally === undefined) {
    tallies.set(token, { ...more });
    return;
  }
  tally.count += more.count;
  tally.bytes += more.bytes;
  tally.smallest = Math.min(tally.smallest, more.smallest);
  tally.largest = Math.max(tally.largest, more.largest);
}

function sum(pages: readonly Page[]): Tallies {
  const totals: Tallies = new Map();
  for (const { tallies } of pages) for (const [token, tally] of tallies) add(totals, token, tally);
  return totals;
}

/** Joins neighbours that fit into one listing. */
function joined(pages: readonly Page[]): readonly Page[] {
  const countOf = ({ tallies }: Page): number => tallies.values().reduce((all, { count }) => all + count, 0);
  const result: Page[] = [];
  for (const page of pages) {
    const last = result.at(-1);
    if (last === undefined || countOf(last) + countOf(page) > PAGE_MESSAGES) result.push(page);
    else result[result.length - 1] = { above: last.above, upTo: page.upTo, tallies: sum([last, page]) };
  }
  return result;
}
