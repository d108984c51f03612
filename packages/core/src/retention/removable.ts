/**
 * Decides which messages of the stream can be removed, without I/O.
 *
 * `wantedBy` returns the intervals that a consumer may still need. `removable` plans as few purges as possible from the
 * oldest needed message of each filter. One purge covers a whole branch of subjects if no consumer needs an old message
 * in it.
 */
import { isLiteralSubject } from "@amqp/jetstream/util";
import type { Queue } from "@amqp/topology";
import { intersects } from "@amqp/translator";
import type { ConsumerState, StoredMessage } from "../ports/jetstream.ts";
import { intervalsOf, type QueueBindings, uncovered } from "../storage/stream-search.ts";

/** Messages that match the filter above `above`, up to `until` (absent: without end). */
export interface WantedInterval {
  readonly filter: string;
  readonly above: number;
  readonly until: number | undefined;
  /** It includes messages that no binding holds: see {@link outsideOf}. */
  readonly isOutside?: boolean;
}

/**
 * Returns the intervals that a consumer may still need. `queue` is its queue, if this topology has one. Messages from
 * before a bind or after an unbind are not needed, although the consumer's filters match them. A filter without a
 * binding's record needs all its unsettled messages, because that record may be about to be written.
 */
export function wantedBy(state: ConsumerState, topology: QueueBindings, queue: Queue | undefined): WantedInterval[] {
  const start = settledTo(state);
  const filters = state.filters.length === 0 ? [">"] : state.filters;
  if (queue === undefined) return filters.map((filter) => ({ filter, above: start, until: undefined }));
  const wanted: WantedInterval[] = [];
  const intervals = intervalsOf(topology, queue);
  const unsettled = intervals.map((interval) => ({ ...interval, from: Math.max(start, interval.from) }));
  // The consumer's position says nothing about a filter that it lacks, as after a late update by a former leader.
  for (const { filters: own, from: above, until } of [...unsettled, ...uncovered(intervals, filters)]) {
    if (until === undefined || until > above) for (const filter of own) wanted.push({ filter, above, until });
  }
  const recorded = new Set(topology.filters(queue.name));
  for (const filter of filters) if (!recorded.has(filter)) wanted.push({ filter, above: start, until: undefined });
  return wanted;
}

/**
 * The filters on which the queue's consumer may still deliver messages outside `wanted`. Those must be deleted one by
 * one. If a purge removes an unacknowledged message, nats-server lets the next ack move the ack floor past all earlier
 * ones, which are lost.
 */
export function outsideOf(state: ConsumerState, wanted: readonly WantedInterval[], queue: Queue): WantedInterval[] {
  const start = Math.max(settledTo(state), queue.from);
  const whole = new Set(
    wanted.flatMap(({ filter, above, until }) => (above <= start && until === undefined ? filter : [])),
  );
  return state.filters
    .filter((filter) => !whole.has(filter))
    .map((filter) => ({ filter, above: start, until: undefined, isOutside: true }));
}

/**
 * The sequence up to which the consumer has settled everything: its ack floor, or its last delivery if no ack is
 * pending.
 */
export function settledTo({ ackPending, ackFloor, delivered }: ConsumerState): number {
  return ackPending > 0 ? ackFloor : Math.max(ackFloor, delivered);
}

/** The oldest message of this filter that a consumer may still need; newer ones may be needed too. */
export interface FirstWanted {
  readonly filter: string;
  readonly first: number;
  /** The consumer that needs it; undefined if none does, but it must not be purged. */
  readonly by: string | undefined;
}

/** Nothing that matches the filter below that sequence is needed. */
export interface Removable {
  readonly filter: string;
  readonly below: number;
  /** How many messages match the filter in all. */
  readonly messages: number;
  /** The consumer that needs the message at `below`; undefined if none does. */
  readonly wantedBy: string | undefined;
  /** Ascending sequences under `below`, at which a long purge lets publishes pass. */
  readonly pauses?: readonly number[];
}

interface Subject {
  readonly words: readonly string[];
  readonly messages: number;
}

interface WantedOn extends FirstWanted, FilterOnPath {}

/**
 * Plans the purges that remove unneeded messages up to `end`.
 *
 * `subjects` has the message count of each literal subject, or of whole branches (`a.b.>`) if there are too many.
 * `wants` are the messages that consumers may need. A branch with a needed message below `old` is split into smaller
 * purges.
 */
export function removable(
  subjects: ReadonlyMap<string, number>,
  wants: readonly FirstWanted[],
  end: number,
  old: number,
): Removable[] {
  const found: Removable[] = [];

  function add(path: readonly string[], within: readonly Subject[], wanted: readonly WantedOn[]): void {
    if (within.length === 0) return;
    let oldest: FirstWanted | undefined;
    // If two filters need the same message, the later one is named.
    for (const want of wanted) if (want.first <= Math.min(oldest?.first ?? end, end)) oldest = want;
    found.push({
      filter: path.join("."),
      below: oldest?.first ?? end + 1,
      messages: within.reduce((sum, { messages }) => sum + messages, 0),
      wantedBy: oldest?.by,
    });
  }

  /** `wanted`: the filters that may match a subject beginning with `path`. */
  function visit(path: readonly string[], within: readonly Subject[], wanted: readonly WantedOn[]): void {
    const depth = path.length;
    const endsHere = ({ words }: { readonly words: readonly string[] }): boolean => words.length === depth;
    add(
      path,
      within.filter(endsHere),
      wanted.filter((want) => want.isRest || endsHere(want)),
    );
    const beyond = within.filter((subject) => !endsHere(subject));
    const wantedBeyond = wanted.filter((want) => want.isRest || !endsHere(want));
    const isWhole = depth > 0 && wantedBeyond.every(({ first }) => first >= old);
    const whole = beyond.filter(({ words }) => isWhole || words[depth] === ">");
    add([...path, ">"], whole, wantedBeyond);
    if (whole.length > 0) return;
    const matching = byNextWord(wantedBeyond, depth);
    for (const [word, some] of Map.groupBy(beyond, ({ words }) => words[depth] ?? ""))
      visit([...path, word], some, matching(word));
  }

  const split = (filter: string): readonly string[] => filter.split(".");
  visit(
    [],
    [...subjects].map(([subject, messages]) => ({ words: split(subject), messages })),
    wants.map((want) => ({ ...want, words: split(want.filter), isRest: false })),
  );
  return found;
}

/**
 * The smallest step of a long purge. Smaller steps need more purges, and larger ones lock the stream longer: about 10
 * µs for each message with a subject of its own.
 */
const MIN_STEP_MESSAGES = 5_000;

/** A sampled message, which represents `messages` stored ones. */
export interface Sample extends Pick<StoredMessage, "subject" | "sequence"> {
  readonly messages: number;
}

/**
 * Plans purges for routing keys that contain an id, and so have few messages on each subject. Each word of a sample's
 * key becomes a wildcard, unless the filter would then match a needed message at or before the sample.
 */
export function removableLike(
  samples: readonly Sample[],
  root: string,
  wants: readonly FirstWanted[],
  end: number,
): Removable[] {
  const found = new Map<string, Removable>();
  const firstOn = (words: readonly string[]): number => {
    const filter = words.join(".");
    return wants.reduce(
      (min, want) => (want.first < min && intersects(want.filter, filter) ? want.first : min),
      end + 1,
    );
  };
  for (const { subject, sequence, messages } of samples) {
    if (!isLiteralSubject(subject)) continue;
    let words = subject.split(".");
    const depth = root.split(".").length;
    const exchangeAt = words[depth]?.startsWith("@") === true ? depth + 1 : depth;
    if (!subject.startsWith(`${root}.`) || words[exchangeAt]?.startsWith("$") !== false) continue;
    for (let index = exchangeAt + 1; index < words.length; index++)
      if (firstOn(words.with(index, "*")) > sequence) words = words.with(index, "*");
    const filter = words.join(".");
    if (filter === subject) continue;
    const before = found.get(filter);
    found.set(filter, {
      filter,
      below: firstOn(words),
      messages: (before?.messages ?? 0) + messages,
      wantedBy: undefined,
      pauses: before === undefined || messages < MIN_STEP_MESSAGES ? [] : [...(before.pauses ?? []), sequence],
    });
  }
  return [...found.values()];
}

/** A filter that matches the words of a subject up to some depth. */
export interface FilterOnPath {
  readonly words: readonly string[];
  /** Its `>` was passed: it matches any further tokens. */
  readonly isRest: boolean;
}

/** Indexes filters that are longer than `depth`. The returned function finds those that match a subject's next word. */
export function byNextWord<T extends FilterOnPath>(filters: readonly T[], depth: number): (word: string) => T[] {
  const byWord = Map.groupBy(filters, ({ words, isRest }) => (isRest ? ">" : (words[depth] ?? "")));
  const anyWord = [...(byWord.get("*") ?? []), ...(byWord.get(">") ?? []).map((each) => ({ ...each, isRest: true }))];
  return (word) => [...anyWord, ...(byWord.get(word) ?? [])];
}
