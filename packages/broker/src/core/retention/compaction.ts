/**
 * Removing messages that no queue needs from the middle of the stream, above one that a queue keeps for long.
 *
 * `trim.ts` removes up to the first message that is still needed, in one purge; this needs one purge for each part of the
 * subjects, which `removable.ts` finds. The queue that keeps most is named in the log. Why nothing needed is removed:
 * docs/design-notes.md.
 */
import { FilterIndex, intersects, PREDECLARED, toWord } from "@amqp/translator";
import type { ReplicaContext } from "../context.ts";
import type { ConsumerState, StreamState, TrimmedStream } from "../jetstream.ts";
import { recordFilter, recordsLike } from "../transaction.ts";
import { type FirstWanted, type Removable, removable, settledTo, type WantedInterval } from "./removable.ts";
import { ScatteredMessages } from "./scattered.ts";
import type { RetentionView } from "./view.ts";

/** What must have been published since the last compaction, in messages or octets, unless there is little traffic. */
const MESSAGES = 10_000;
const OCTETS = 32 * 1024 * 1024;
/** The part of its size limit at which a stream is nearly full. */
const NEARLY_FULL = 0.5;
/** A compaction takes at most 1/PART of the time. */
const PART = 20;
/** Between two compactions, milliseconds: at least; with little traffic; and at most, while they remove nothing. */
const LEAST_PAUSE = 1_000;
const QUIET_PAUSE = 10_000;
const LONGEST_PAUSE = 60_000;
/** With more subjects than this, whole exchanges are examined instead of single subjects. */
const MOST_SUBJECTS = 100_000;
/** How many subjects are examined, those with most messages first, and how many purges are made at a time. */
const SUBJECTS = 10_000;
const PURGES = 100;
/** Which part of all messages those must be that are removed one by one, since all are read to find them. */
const SCATTERED = 0.05;
/** Filters searched at once. */
const AT_ONCE = 16;

/** With the consumer that needs it. */
export interface WantedBy extends WantedInterval {
  readonly by: ConsumerState;
}

export class Compaction {
  readonly #context: ReplicaContext;
  readonly #stream: TrimmedStream;
  readonly #scattered: ScatteredMessages;
  readonly #forgotten: (filters: readonly string[]) => void;
  /** The stream after the last compaction, with the last sequence that was read before it. */
  #left: StreamState | undefined;
  /** How long the last compaction took, milliseconds; an upper estimate before the first one. */
  #took = 50;
  #next = Number.NEGATIVE_INFINITY;
  #nextQuiet = Number.NEGATIVE_INFINITY;
  #quietPause: number = QUIET_PAUSE;
  /** Up to where each filter was purged: nothing new is stored below that. */
  #purged: ReadonlyMap<string, number> = new Map();
  /** The queue that was logged last, and how many messages it kept. */
  #named: { readonly queue: string; readonly messages: number } | undefined;

  /** `forgotten`: called with the filters of purges, after which servers have forgotten naks. */
  constructor(context: ReplicaContext, stream: TrimmedStream, forgotten: (filters: readonly string[]) => void) {
    this.#context = context;
    this.#stream = stream;
    this.#scattered = new ScatteredMessages(context, stream);
    this.#forgotten = forgotten;
  }

  /** Whether a compaction may be worthwhile. */
  isDue(stream: StreamState): boolean {
    // What was removed since then counts as room for more.
    if (this.#left !== undefined) {
      const { messages, bytes } = this.#left;
      this.#left = {
        ...this.#left,
        messages: Math.min(messages, stream.messages),
        bytes: Math.min(bytes, stream.bytes),
      };
    }
    return performance.now() >= (this.#isMuch(stream) ? this.#next : this.#nextQuiet);
  }

  #isMuch({ messages, bytes, maxBytes }: StreamState): boolean {
    const before = this.#left ?? { messages: 0, bytes: 0 };
    const isMore = messages - before.messages >= MESSAGES || bytes - before.bytes >= OCTETS;
    return isMore || bytes > maxBytes * NEARLY_FULL;
  }

  /** `wanted`: what the view's consumers may still need. `began`: when reading the view began. */
  async run(view: RetentionView, wanted: readonly WantedBy[], began: number): Promise<void> {
    const { stream: read, consumers: states } = view;
    if (this.#left?.created !== read.created) {
      this.#left = undefined;
      this.#purged = new Map();
    }
    const wants = await this.#wants(read, wanted);
    const old = this.#left?.lastSequence ?? read.lastSequence + 1;
    const plan = removable(
      await this.#subjects(read),
      [...wants, ...recordsWanted(this.#context.topology.root, states)],
      read.lastSequence,
      old,
    );
    const present = await this.#stream.streamState();
    const canPurge = read.canPurge && states.every((state) => state.canPurge !== false);
    // A purge makes the servers forget the naks of consumers whose filters it meets, and later messages may overtake
    // those. So while there is time, it spares consumers that may have any.
    const spared = this.#isMuch(present) ? [] : states.filter(({ ackPending }) => ackPending > 0);
    const removed = new Map<string, number>();
    try {
      if (canPurge) await this.#purge(plan.filter(meetsNone(spared)), view, removed);
      const scattered = this.#areScattered(plan, read) ? await this.#scattered.remove(view) : 0;
      if (scattered > 0) removed.set("scattered", scattered);
    } finally {
      this.#pause(began, removed.size > 0);
    }
    const left = await this.#stream.streamState();
    this.#context.log.debug({ removed: Object.fromEntries(removed), left: left.messages }, "compacted the stream");
    if (this.#left !== undefined) await this.#name(plan, removed, left);
    this.#left = { ...left, lastSequence: read.lastSequence };
  }

  /** For each filter, the first stored message that a consumer needs. */
  async #wants({ lastSequence }: StreamState, wanted: readonly WantedBy[]): Promise<readonly FirstWanted[]> {
    const wants: FirstWanted[] = [];
    for (let at = 0; at < wanted.length; at += AT_ONCE) {
      const some = wanted.slice(at, at + AT_ONCE).map(async ({ filter, above, until = lastSequence, by }) => {
        const first = await this.#stream.nextAbove(filter, above);
        if (first !== undefined && first <= Math.min(until, lastSequence)) wants.push({ filter, first, by: by.queue });
      });
      await Promise.all(some);
    }
    return wants;
  }

  async #subjects({ subjects, messages }: StreamState): Promise<ReadonlyMap<string, number>> {
    if (subjects > MOST_SUBJECTS) {
      const { topology } = this.#context;
      const predeclared = [...PREDECLARED.keys()].map((name) => toWord("exchange", name));
      const exchanges = ["_", "$txn", ...predeclared, ...[...topology.exchanges()].map(({ name }) => name)];
      return new Map(exchanges.map((name) => [`${topology.root}.${name}.>`, messages]));
    }
    const all = mergeRecords(await this.#stream.subjects());
    return all.size <= SUBJECTS ? all : new Map([...all].sort(([, a], [, b]) => b - a).slice(0, SUBJECTS));
  }

  /** `removed` receives the number of messages that each purge removed, if any. */
  async #purge(plan: readonly Removable[], view: RetentionView, removed: Map<string, number>): Promise<void> {
    const { firstSequence } = view.stream;
    const purged = new Map(plan.map(({ filter }) => [filter, this.#purged.get(filter) ?? firstSequence]));
    this.#purged = purged;
    const worth = plan
      .filter(({ filter, below }) => below > (purged.get(filter) ?? 0))
      .sort((a, b) => b.messages - a.messages)
      .slice(0, PURGES);
    try {
      for (const { filter, below } of worth) {
        const messages = await view.purge(filter, below);
        if (messages > 0) removed.set(filter, messages);
        purged.set(filter, below);
      }
    } finally {
      // Also after a purge without an answer.
      if (worth.length > 0) this.#forgotten(worth.map(({ filter }) => filter));
    }
  }

  /** Whether many subjects are left with messages that nobody needs. */
  #areScattered(plan: readonly Removable[], { messages, subjects }: StreamState): boolean {
    if (subjects > MOST_SUBJECTS) return true;
    const left = plan.filter(
      ({ filter, below, wantedBy }) => wantedBy === undefined && this.#purged.get(filter) !== below,
    );
    return left.length > PURGES && left.reduce((sum, each) => sum + each.messages, 0) > messages * SCATTERED;
  }

  #pause(began: number, didRemove: boolean): void {
    const now = performance.now();
    // One slow compaction on a busy machine says little about the next.
    const took = Math.min(now - began, this.#took);
    this.#took = now - began;
    this.#next = now + Math.max(took * PART, LEAST_PAUSE);
    this.#quietPause = didRemove ? QUIET_PAUSE : Math.min(this.#quietPause * 2, LONGEST_PAUSE);
    this.#nextQuiet = this.#next + this.#quietPause;
  }

  /** Logs which queue keeps most of what stays since the last compaction: once, and again when that has doubled. */
  async #name(plan: readonly Removable[], removed: ReadonlyMap<string, number>, left: StreamState): Promise<void> {
    const kept = new Map<string, { readonly messages: number; readonly first: number }>();
    for (const { filter, below, messages, wantedBy } of plan) {
      if (wantedBy === undefined || below > (this.#left?.lastSequence ?? 0)) continue;
      const before = kept.get(wantedBy) ?? { messages: 0, first: below };
      const more = messages - (removed.get(filter) ?? 0);
      kept.set(wantedBy, { messages: before.messages + more, first: Math.min(before.first, below) });
    }
    const [most] = [...kept].sort(([, a], [, b]) => b.messages - a.messages);
    if (most === undefined) return;
    const [queue, { messages, first }] = most;
    const isMuch = messages >= MESSAGES || (left.bytes / left.messages) * messages >= OCTETS;
    if (!isMuch || (this.#named?.queue === queue && messages < this.#named.messages * 2)) return;
    this.#named = { queue, messages };
    const since = new Date((await this.#stream.publishedAt(first)) ?? Date.now()).toISOString();
    this.#context.log.warn(
      { queue, messages, since },
      "a queue keeps much of the stream until it is consumed, purged or deleted",
    );
  }
}

/** The records of transactions have a subject each: those of a queue are removed as one. */
function mergeRecords(subjects: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const merged = new Map<string, number>();
  for (const [subject, messages] of subjects) {
    const branch = recordsLike(subject) ?? subject;
    merged.set(branch, (merged.get(branch) ?? 0) + messages);
  }
  return merged;
}

/** A queue needs the records above its ack floor: they say which of its messages are acknowledged. */
function recordsWanted(root: string, states: readonly ConsumerState[]): FirstWanted[] {
  return states.map((state) => ({
    filter: recordFilter(root, state.queue),
    first: settledTo(state) + 1,
    by: state.queue,
  }));
}

function meetsNone(states: readonly ConsumerState[]): (purge: Removable) => boolean {
  const filters = states.flatMap((state) => (state.filters.length === 0 ? [">"] : state.filters));
  const index = new FilterIndex<true>();
  for (const filter of filters) index.add(filter, true);
  return ({ filter }) =>
    !(filter.endsWith(">") ? filters.some((each) => intersects(each, filter)) : index.some(filter, () => true));
}
