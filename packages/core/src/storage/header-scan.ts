/**
 * Finds the next message on a filter for routine work: the trim, the compaction and the check for stalls.
 *
 * To search for a wildcard, nats-server may visit every subject while it holds the stream's lock. So a stream with many
 * subjects is read once instead, without bodies, for all filters together. No message appears in a part that has been
 * read, so the scan continues where it stopped. With few subjects a search is cheap, and reading every header would not
 * be.
 */

import { FilterIndex } from "@amqp/translator";
import { Limiter, sleep } from "@amqp/util";
import {
  type ConsumerState,
  isRejection,
  JetStreamUnavailable,
  type StoredMessage,
  type StreamReader,
  type StreamState,
} from "../ports/jetstream.ts";

const MAX_SEARCHED_SUBJECTS = 5_000;
const SEARCH_CONCURRENCY = 16;
export const BATCH_MESSAGES = 2_000;
const MAX_BATCH_MESSAGES = 32_000;
/** A span ends at so many matches, so a backlog takes no memory. */
const MAX_MATCHES = 64;
const SPAN_IDLE_MS = 600_000;
const RETRY_DELAY_MS = 100;
/** A server whose copy lags or has a gap is not waited for any longer. */
const MAX_FAILED_LISTS = 20;

type Stream = Pick<StreamReader, "list" | "nextAbove" | "streamState">;

/** All messages of a filter above `from`, up to `upTo`. Some of them may have been deleted since. */
interface Span {
  readonly from: number;
  upTo: number;
  readonly matches: number[];
  usedAt: number;
}

interface Question extends PromiseWithResolvers<number | undefined> {
  readonly span: Span;
  readonly above: number;
  end(): number;
}

export class HeaderScan {
  readonly #stream: Stream;
  readonly #searches: Limiter = new Limiter(SEARCH_CONCURRENCY);
  readonly #spans: Map<string, Set<Span>> = new Map();
  readonly #index: FilterIndex<Span> = new FilterIndex();
  readonly #questions: Set<Question> = new Set();
  #created: string | undefined;
  #isRunning: boolean = false;

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  /** Whether the scan answers for that filter, or for any. NATS finds a literal subject in its index. */
  static reads({ subjects }: StreamState, filter: string = ">"): boolean {
    return subjects > MAX_SEARCHED_SUBJECTS && /[*>]/.test(filter);
  }

  /**
   * The first sequence on the filter above `above`, whose message may have been deleted. One beyond `end`, or beyond
   * the end of `state`, may go unnoticed. Questions that wait together share the scan. `end` may fall during the scan,
   * when the caller needs to know less.
   */
  async next(state: StreamState, filter: string, above: number, end: () => number): Promise<number | undefined> {
    const limit = (): number => Math.min(end(), state.lastSequence);
    const search = (): Promise<number | undefined> =>
      this.#searches.run(async () => (above < limit() ? await this.#stream.nextAbove(filter, above) : undefined));
    if (!HeaderScan.reads(state, filter)) return await search();
    return await this.#ask(state, filter, Math.max(above, state.firstSequence - 1), limit).catch((error: unknown) => {
      // NATS has no spare consumer for the list.
      if (isRejection(error)) return search();
      throw error;
    });
  }

  #ask({ created }: StreamState, filter: string, above: number, end: () => number): Promise<number | undefined> {
    if (created !== this.#created) {
      this.#created = created;
      this.#fail(new JetStreamUnavailable("the stream was replaced"));
      this.#forget(Number.POSITIVE_INFINITY);
    }
    const question = { ...Promise.withResolvers<number | undefined>(), span: this.#spanAt(filter, above), above, end };
    this.#questions.add(question);
    if (!this.#isRunning) void this.#run();
    return question.promise;
  }

  #spanAt(filter: string, above: number): Span {
    const spans = this.#spans.get(filter) ?? new Set();
    const covers = ({ from, upTo, matches }: Span): boolean =>
      from <= above && (above < upTo || (above === upTo && matches.length < MAX_MATCHES));
    const span = [...spans].find(covers) ?? { from: above, upTo: above, matches: [], usedAt: 0 };
    if (!spans.has(span)) this.#index.add(filter, span);
    this.#spans.set(filter, spans.add(span));
    span.usedAt = performance.now();
    return span;
  }

  #forget(usedBefore: number): void {
    for (const [filter, spans] of this.#spans) {
      for (const span of spans) if (span.usedAt < usedBefore && spans.delete(span)) this.#index.remove(filter, span);
      if (spans.size === 0) this.#spans.delete(filter);
    }
  }

  #fail(error: unknown): void {
    for (const { reject } of this.#questions) reject(error);
    this.#questions.clear();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // The other questions of this tick share the first batch.
    await undefined;
    this.#forget(performance.now() - SPAN_IDLE_MS);
    for (let range = this.#answer(), count = BATCH_MESSAGES; range !== undefined; range = this.#answer()) {
      await this.#advance(...range, count).catch((error: unknown) => this.#fail(error));
      count = longerBatch(count);
    }
    this.#isRunning = false;
  }

  /** Returns the part of the stream that the remaining questions need. */
  #answer(): readonly [above: number, end: number] | undefined {
    let start = Number.POSITIVE_INFINITY;
    let last = 0;
    for (const question of this.#questions) {
      const { span, above, end, resolve } = question;
      const match = span.matches.find((sequence) => sequence > above);
      if (match === undefined && span.upTo < end()) {
        start = Math.min(start, span.upTo);
        last = Math.max(last, end());
      } else if (this.#questions.delete(question)) resolve(match);
    }
    return this.#questions.size > 0 ? [start, last] : undefined;
  }

  /** Extends every span that ends within the next batch, whether a question waits for it or not. */
  async #advance(above: number, end: number, count: number): Promise<void> {
    const created = this.#created;
    const messages = await this.read(above, end, count);
    if (created !== this.#created) return;
    const isOpen = ({ upTo, matches }: Span): boolean => upTo >= above && matches.length < MAX_MATCHES;
    for (const { subject, sequence } of messages)
      for (const span of this.#index.collect(subject, new Set())) {
        if (!isOpen(span) || sequence <= span.upTo) continue;
        span.matches.push(sequence);
        span.upTo = sequence;
      }
    const last = messages.at(-1)?.sequence ?? end;
    for (const spans of this.#spans.values())
      for (const span of spans) if (isOpen(span)) span.upTo = Math.max(span.upTo, last);
  }

  /**
   * Lists the headers of the next messages.
   * Empty only if the stream has no message in that range. Any server may list, so the leader confirms the end and the
   * widest gap.
   */
  async read(above: number, end: number, count: number = BATCH_MESSAGES): Promise<readonly StoredMessage[]> {
    const stream = this.#stream;
    for (let failures = 0; failures < MAX_FAILED_LISTS; failures++) {
      // With any narrower filter, the server would visit every subject to create the listing consumer.
      const messages = await stream.list([">"], above, count);
      const [from, until] = messages.length === 0 ? [above, end] : widestGap(above, messages);
      if (from === until || (await this.#isEmpty(from, until))) return messages;
      await sleep(RETRY_DELAY_MS);
    }
    throw new JetStreamUnavailable(`JetStream does not list all messages above sequence ${above}`);
  }

  async #isEmpty(above: number, until: number): Promise<boolean> {
    if (((await this.#stream.nextAbove(">", above)) ?? Number.POSITIVE_INFINITY) <= until) return false;
    // The server also finds no message when it cannot read a block.
    const { firstSequence, mayHaveDeposedLeader } = await this.#stream.streamState();
    return (firstSequence <= above || firstSequence > until) && mayHaveDeposedLeader !== true;
  }
}

/** Returns, for each filter with a wildcard, the prefix of the subjects that the filter visits. */
export function visitedPrefixes(consumers: readonly Pick<ConsumerState, "filters">[]): readonly string[] {
  return consumers.flatMap(({ filters }) =>
    filters.flatMap((filter) => /^(.+?\.)[*>](?:\.|$)/.exec(filter)?.[1] ?? []),
  );
}

/** The length of a long scan's next list. It grows, because nats-server may visit every subject to begin one. */
export function longerBatch(count: number): number {
  return Math.min(count * 2, MAX_BATCH_MESSAGES);
}

function widestGap(start: number, messages: readonly StoredMessage[]): readonly [above: number, until: number] {
  let widest: readonly [number, number] = [start, start];
  for (const [index, { sequence }] of messages.entries()) {
    const above = messages[index - 1]?.sequence ?? start;
    if (sequence - 1 - above > widest[1] - widest[0]) widest = [above, sequence - 1];
  }
  return widest;
}
