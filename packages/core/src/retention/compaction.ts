/**
 * Removes unneeded messages from the middle of the stream, while one queue's old message holds the trim up.
 *
 * That takes a purge for each group of subjects, which `removable.ts` plans. The log names the queue that keeps the
 * most messages. docs/contributors/design/trim.md explains why no needed message is removed.
 */
import { isLiteralSubject } from "@amqp/jetstream/util";
import { UsualDuration } from "@amqp/util";
import type { StreamState, TrimmedStream } from "../ports/jetstream.ts";
import { consumerFields } from "../ports/records/shown-name.ts";
import { checkpointSubject, isCheckpointSubject } from "../storage/checkpoints.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import { recordsLike } from "../storage/transaction.ts";
import type { RetentionContext } from "./context.ts";
import { Crowding } from "./crowding.ts";
import type { Floor } from "./floor.ts";
import { isCheaperSingly } from "./purges.ts";
import { type Removable, removable, removableLike } from "./removable.ts";
import type { ScatteredMessages } from "./scattered.ts";
import { headsWanted, messagesWanted, recordsWanted } from "./spared.ts";
import { removeSuperseded } from "./superseded.ts";
import type { RetentionView } from "./view.ts";

/**
 * The growth, or the share of the size limit, that makes a compaction urgent. Higher values save purges and use more
 * disk.
 */
const MIN_GROWTH_MESSAGES = 10_000;
const MIN_GROWTH_BYTES = 32 * 1024 * 1024;
const NEARLY_FULL_RATIO = 0.5;
/** The pause after a compaction, as a multiple of its duration. A higher factor loads NATS less and uses more disk. */
const PAUSE_FACTOR = 20;
/** A single slow compaction counts for at most this long, so that one wait for NATS causes no long pause. */
const PLAUSIBLE_DURATION_MS = 50;
/**
 * The pause between two compactions: at least, with little traffic, and at most while they remove nothing. Shorter
 * pauses free space sooner, and read all consumers more often.
 */
const MIN_PAUSE_MS = 1_000;
const QUIET_PAUSE_MS = 10_000;
const MAX_QUIET_PAUSE_MS = 60_000;
/**
 * If there are more subjects than this, whole exchanges are examined instead. That saves the listing, and finds fewer
 * removable messages.
 */
const MAX_LISTED_SUBJECTS = 100_000;
/**
 * The subjects that a run examines, largest first, and the purges that it sends. Higher limits remove more, in longer
 * runs.
 */
const MAX_EXAMINED_SUBJECTS = 10_000;
const MAX_PURGES = 100;
/** Minimum share of the stream for deleting messages one by one, since finding them reads the whole stream. */
const MIN_SCATTERED_RATIO = 0.05;
/** A subject with more messages is cheaper to purge. */
const MAX_SCATTERED_PER_SUBJECT = 100;
/** The pause between two steps of a purge. It lets publishes pass, and keeps the fence up longer. */
const STEP_PAUSE_MS = 50;

interface Listed {
  /** The subjects or branches to plan purges for, with their numbers of messages. Those of checkpoints are left out. */
  readonly subjects: ReadonlyMap<string, number>;
  /** Further subjects contain a wildcard. No filter matches only them, so their messages are deleted singly. */
  readonly hasWildcards: boolean;
}

export class Compaction {
  readonly #context: RetentionContext;
  readonly #stream: TrimmedStream;
  readonly #scattered: ScatteredMessages;
  /** The stream after the last compaction, with the last sequence that was read before it. */
  #afterLastRun: StreamState | undefined;
  readonly #crowding: Crowding = new Crowding();
  readonly #durations: UsualDuration = new UsualDuration(PLAUSIBLE_DURATION_MS);
  #next = Number.NEGATIVE_INFINITY;
  #nextQuiet = Number.NEGATIVE_INFINITY;
  #quietPause: number = QUIET_PAUSE_MS;
  /** The sequence up to which each filter was purged. No new message is stored below it. */
  #purged: ReadonlyMap<string, number> = new Map();
  /** The queue that was logged last, and how many messages it kept. */
  #lastWarning: { readonly queue: string; readonly messages: number } | undefined;

  constructor(context: RetentionContext, stream: TrimmedStream, scattered: ScatteredMessages) {
    this.#context = context;
    this.#stream = stream;
    this.#scattered = scattered;
  }

  /** Whether a compaction may be worthwhile. */
  isDue(stream: StreamState): boolean {
    // Measure growth from the stream's smallest size since the last compaction.
    if (this.#afterLastRun !== undefined) {
      const { messages, bytes } = this.#afterLastRun;
      this.#afterLastRun = {
        ...this.#afterLastRun,
        messages: Math.min(messages, stream.messages),
        bytes: Math.min(bytes, stream.bytes),
      };
    }
    if (this.#crowding.look(stream.subjects)) return true;
    return performance.now() >= (this.#isUrgent(stream) ? this.#next : this.#nextQuiet);
  }

  #isUrgent({ messages, bytes, maxBytes }: StreamState): boolean {
    const before = this.#afterLastRun ?? { messages: 0, bytes: 0 };
    const isMore = messages - before.messages >= MIN_GROWTH_MESSAGES || bytes - before.bytes >= MIN_GROWTH_BYTES;
    return isMore || bytes > maxBytes * NEARLY_FULL_RATIO;
  }

  /** Plans and runs one compaction. `began` is the time at which the read of the view began. */
  async run(view: RetentionView, { sequence: floor, wanted, marker }: Floor, began: number): Promise<void> {
    const read = { ...view.stream, firstSequence: floor + 1 };
    const states = view.inNats;
    this.#crowding.consumers = view.consumers.length;
    if (this.#afterLastRun?.created !== read.created) {
      this.#afterLastRun = undefined;
      this.#purged = new Map();
    }
    // A run that fails must not be repeated at once.
    this.#crowding.reset(read.subjects);
    const scannedFrom = performance.now();
    const wants = await messagesWanted(this.#context, view.stream, wanted);
    const scanMs = HeaderScan.reads(read) ? performance.now() - scannedFrom : 0;
    const old = this.#afterLastRun?.lastSequence ?? read.lastSequence + 1;
    const { subjects, hasWildcards } = await this.#subjects(read);
    const checkpoints = await this.#checkpointFilters();
    const { root } = this.#context.topology;
    const spared = [
      ...wants,
      ...headsWanted(states, wants, floor),
      ...(await recordsWanted(root, view, subjects, marker)),
      ...checkpoints.map((filter) => ({ filter, first: floor + 1, by: undefined })),
    ];
    const plan = removable(subjects, spared, read.lastSequence, old);
    // The older part of the stream's sequences is mostly gaps.
    const recent = Math.max(floor, read.lastSequence - read.messages);
    const samples = read.subjects > MAX_EXAMINED_SUBJECTS ? await view.sample(recent, read.lastSequence) : [];
    const alike = removableLike(samples, root, spared, read.lastSequence);
    const canPurge = read.canPurge && states.every((state) => state.canPurge !== false);
    const removed = new Map<string, number>();
    let purgedAt: number | undefined;
    try {
      const wasInterrupted =
        canPurge && !(await this.#purge([...alike, ...plan], view.sparing(spared), read.firstSequence, removed));
      purgedAt = performance.now();
      const isSingly = wasInterrupted || hasWildcards || this.#areScattered(plan, read);
      const scattered = isSingly ? await this.#scattered.remove(view) : 0;
      if (scattered > 0) removed.set("scattered", scattered);
      const superseded = await removeSuperseded(this.#stream, view, checkpoints);
      if (superseded > 0) removed.set("checkpoints", superseded);
    } finally {
      this.#scheduleNext((purgedAt ?? performance.now()) - began - scanMs, removed.size > 0);
    }
    const left = await this.#stream.streamState();
    this.#context.log.debug({ removed: Object.fromEntries(removed), left: left.messages }, "compacted the stream");
    if (this.#afterLastRun !== undefined) await this.#warnOfBacklog(plan, removed, left);
    this.#afterLastRun = { ...left, lastSequence: read.lastSequence };
    this.#crowding.reset(left.subjects);
  }

  /** Returns a filter for the checkpoints of each virtual host that has some in the stream. */
  async #checkpointFilters(): Promise<readonly string[]> {
    const { jetstream, topology } = this.#context;
    const filters = [topology.root, `${topology.root}.*`].map((root) => checkpointSubject(root, "*"));
    const subjects = (await Promise.all(filters.map((filter) => jetstream.subjectsOn(filter)))).flat();
    return [...new Set(subjects.filter(isCheckpointSubject).map((subject) => subject.replace(/[^.]+$/, "*")))];
  }

  async #subjects({ subjects, messages }: StreamState): Promise<Listed> {
    if (subjects > MAX_LISTED_SUBJECTS) {
      const { topology } = this.#context;
      const predeclared = [...topology.predeclared()].map(({ name }) => name);
      const exchanges = ["_", "$txn", ...predeclared, ...[...topology.exchanges()].map(({ name }) => name)];
      const branches = new Map(exchanges.map((name) => [`${topology.root}.${name}.>`, messages]));
      return { subjects: branches, hasWildcards: false };
    }
    const stored = await this.#stream.subjects();
    const literal = [...stored].filter(([subject]) => isLiteralSubject(subject));
    const all = mergeRecords(literal);
    const examined =
      all.size <= MAX_EXAMINED_SUBJECTS
        ? all
        : new Map([...all].sort(([, a], [, b]) => b - a).slice(0, MAX_EXAMINED_SUBJECTS));
    return { subjects: examined, hasWildcards: literal.length < stored.size };
  }

  /**
   * Runs the largest purges of the plan, and adds their message counts to `removed`. Resolves to false if the messages
   * have to be deleted singly: that is cheaper, or a queue at the head is being bound and may deliver some of them (see
   * `outsideOf`).
   */
  async #purge(
    plan: readonly Removable[],
    view: RetentionView,
    head: number,
    removed: Map<string, number>,
  ): Promise<boolean> {
    const purged = new Map(plan.map(({ filter }) => [filter, Math.max(this.#purged.get(filter) ?? 0, head)]));
    this.#purged = purged;
    const worth = plan
      .filter(({ filter, below }) => below > (purged.get(filter) ?? 0))
      // Breaks ties by `below`. Among thousands of subjects with one message each, that puts the unneeded ones first.
      .sort((a, b) => b.messages - a.messages || b.below - a.below)
      .slice(0, MAX_PURGES)
      // Checked before the fence stores them, because whoever lifts it repeats them.
      .filter((purge) => view.guard.allows(purge));
    const atHead = view.inNats.filter(
      ({ ackFloor, pending, ackPending }) => ackFloor < head && pending + ackPending > 0,
    );
    const mayBeExtended = (): boolean => atHead.some((state) => view.mayBeExtended(state));
    if (worth.length === 0) return true;
    const average = worth.reduce((sum, { messages }) => sum + messages, 0) / worth.length;
    if (isCheaperSingly(view.inNats, average, await view.visitsAfterPurge(head - 1)) || mayBeExtended()) return false;
    const fenced = { consumers: atHead.map(({ queue }) => queue), purges: worth, newest: view.stream.newest ?? 0 };
    return await this.#context.purgeFence.around(fenced, mayBeExtended, async () => {
      if (await view.mayBeRebuilt(atHead)) return false;
      for (const { filter, below, pauses = [] } of worth)
        for (const end of [...pauses, below]) {
          // A bind that waits for the fence need not wait for the remaining purges.
          if (mayBeExtended()) return false;
          const messages = await view.purge(filter, end);
          if (messages > 0) removed.set(filter, (removed.get(filter) ?? 0) + messages);
          purged.set(filter, end);
          if (end < below) await this.#context.lifetime.sleep(STEP_PAUSE_MS);
        }
      return true;
    });
  }

  /**
   * Whether the purges leave many unneeded messages, which are spread over many subjects or follow one that must not be
   * purged.
   */
  #areScattered(plan: readonly Removable[], read: StreamState): boolean {
    const { messages, subjects, firstSequence, lastSequence, canPurge } = read;
    const areMany = (some: readonly Removable[]): boolean =>
      some.reduce((sum, each) => sum + each.messages, 0) > messages * MIN_SCATTERED_RATIO;
    const outside = plan.filter(({ below, wantedBy }) => below <= lastSequence && wantedBy === undefined);
    if (subjects > MAX_EXAMINED_SUBJECTS || areMany(outside)) return true;
    const left = plan
      .filter(({ filter, below }) => below > (this.#purged.get(filter) ?? firstSequence))
      .filter((each) => !canPurge || each.messages <= MAX_SCATTERED_PER_SUBJECT);
    return left.length > MAX_PURGES && areMany(left);
  }

  #scheduleNext(durationMs: number, didRemove: boolean): void {
    const now = performance.now();
    this.#next = now + Math.max(this.#durations.after(durationMs) * PAUSE_FACTOR, MIN_PAUSE_MS);
    this.#quietPause = didRemove ? QUIET_PAUSE_MS : Math.min(this.#quietPause * 2, MAX_QUIET_PAUSE_MS);
    this.#nextQuiet = this.#next + this.#quietPause;
  }

  /** Warns of the queue that retains the most old messages: once, and again when their number has doubled. */
  async #warnOfBacklog(
    plan: readonly Removable[],
    removed: ReadonlyMap<string, number>,
    left: StreamState,
  ): Promise<void> {
    const kept = new Map<string, { readonly messages: number; readonly first: number }>();
    for (const { filter, below, messages, wantedBy } of plan) {
      if (wantedBy === undefined || below > (this.#afterLastRun?.lastSequence ?? 0)) continue;
      const before = kept.get(wantedBy) ?? { messages: 0, first: below };
      const more = messages - (removed.get(filter) ?? 0);
      // Among too many subjects to list, each branch has the whole stream's count.
      kept.set(wantedBy, {
        messages: Math.min(before.messages + more, left.messages),
        first: Math.min(before.first, below),
      });
    }
    const [most] = [...kept].sort(([, a], [, b]) => b.messages - a.messages);
    if (most === undefined) return;
    const [queue, { messages, first }] = most;
    const isMuch = messages >= MIN_GROWTH_MESSAGES || (left.bytes / left.messages) * messages >= MIN_GROWTH_BYTES;
    if (!isMuch || (this.#lastWarning?.queue === queue && messages < this.#lastWarning.messages * 2)) return;
    this.#lastWarning = { queue, messages };
    const since = new Date((await this.#stream.publishedAt(first)) ?? Date.now()).toISOString();
    this.#context.log.warn(
      { ...consumerFields(queue), messages, since },
      "a queue keeps much of the stream until it is consumed, purged or deleted",
    );
  }
}

/** Counts each queue's transaction records, which have a subject each, as one branch. Leaves the checkpoints out. */
function mergeRecords(subjects: Iterable<readonly [string, number]>): ReadonlyMap<string, number> {
  const merged = new Map<string, number>();
  for (const [subject, messages] of subjects) {
    if (isCheckpointSubject(subject)) continue;
    const branch = recordsLike(subject) ?? subject;
    merged.set(branch, (merged.get(branch) ?? 0) + messages);
  }
  return merged;
}
