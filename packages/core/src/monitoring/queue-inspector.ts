/**
 * Reports on queues: their counts from JetStream's consumer list, their use from each gateway, and their oldest
 * messages from the stream.
 */

import type { Queue } from "@amqp/topology";
import { toWord } from "@amqp/translator";
import { atMost, forEachConcurrently, OBJECT_COST, Slices } from "@amqp/util";
import type { ConsumerState, StreamState, WholeMessage } from "../ports/jetstream.ts";
import { usesReader } from "../ports/records/queue-storage.ts";
import type { Gathered, QueueDetails, QueueListOptions, QueueReport, QueueUse } from "../ports/reporting/reports.ts";
import { findConsumer } from "../storage/consumer-state.ts";
import { intervalsOf, isWidened, segmentsAbove } from "../storage/stream-search.ts";
import { ownConsumers, TenantJetStream } from "../storage/tenant.ts";
import type { MonitoringContext } from "./context.ts";
import type { Listings } from "./listings.ts";
import { type LevelStates, sum, toReport, toStreamReport } from "./queue-reports.ts";
import { knownReaderStates, readLevelState } from "./reader-counts.ts";

/** Queue counts are cached, since several users may poll them at once. */
const COUNTS_MAX_AGE_MS = 2_000;
/** A list of queues waits this long for the counts that are read singly. */
const COUNT_TIMEOUT_MS = 2_000;
/** Queues whose oldest message is looked for at once. */
const SEARCH_CONCURRENCY = 32;
/** This is the size of one page of JetStream's consumer list. */
const MAX_SINGLY_COUNTED_QUEUES = 256;
/** A smaller part of the stream's consumers is cheaper to read singly than from their list. */
const MIN_LISTED_QUEUES = 8;
const MIN_LISTED_RATIO = 0.2;
/** Parts of the stream that are searched for a queue's oldest message. */
const MAX_SEARCHES_PER_QUEUE = 32;

export type Head = Pick<QueueDetails, "oldestTimestamp"> & { readonly oldest: number };

interface QueueNumbers {
  readonly consumers: ReadonlyMap<string, ConsumerState>;
  /** The streams of stream queues, by queue id. */
  readonly retained: ReadonlyMap<number, StreamState>;
  /** Queues whose consumer is missing or has no leader. Their numbers are unknown, not 0. */
  readonly uncounted: ReadonlySet<string>;
  readonly uses: ReadonlyMap<string, QueueUse>;
  readonly missing: readonly string[];
  /** Undefined if the counters are incomplete. */
  readonly at: number | undefined;
}

export class QueueInspector {
  readonly #context: MonitoringContext;
  readonly #listings: Listings;
  readonly #timestampOf: (message: WholeMessage) => number | undefined;
  #numbers: { readonly at: number; readonly read: Promise<QueueNumbers> } | undefined;

  constructor(
    context: MonitoringContext,
    listings: Listings,
    timestampOf: (message: WholeMessage) => number | undefined,
  ) {
    this.#context = context;
    this.#listings = listings;
    this.#timestampOf = timestampOf;
  }

  async list(options?: QueueListOptions): Promise<Gathered<QueueReport>> {
    if (options?.isFresh === true) this.#numbers = undefined;
    const { topology, streamQueues } = this.#context;
    if (options?.skipsCounts === true) {
      const listed = [...topology.queues()].filter(({ state, level }) => state === "ready" && level === undefined);
      return { items: listed.map((queue) => ({ ...toReport(queue, [], undefined), ready: Number.NaN })), missing: [] };
    }
    const only = options?.only && [...options.only].flatMap((name) => topology.queue(toWord("queue", name)) ?? []);
    const { consumers, retained, uncounted, uses, missing, at } = await (only === undefined
      ? this.#recentNumbers(options?.isSample === true)
      : this.#readNumbers(only.flatMap((queue) => this.#withLevels(queue))));
    const items: QueueReport[] = [];
    const slices = new Slices();
    for (const queue of only ?? [...topology.queues()]) {
      await slices.wait(OBJECT_COST);
      if (queue.state !== "ready" || queue.level !== undefined) continue;
      const use = uses.get(queue.name);
      const levels = this.#withLevels(queue);
      const isStream = queue.type === "stream";
      const state = retained.get(queue.id);
      const isCounted = isStream ? state !== undefined : !levels.some(({ name }) => uncounted.has(name));
      if (!isCounted && options?.allowUncounted === true)
        items.push({ ...toReport(queue, [], use), ready: Number.NaN });
      else if (isStream)
        items.push(toStreamReport(queue, state ?? (await streamQueues.streamOf(queue).state()), use, at));
      else if (isCounted) {
        const states = levels.map(({ name }) => consumers.get(name));
        items.push(toReport(queue, states, use, at));
      } else items.push(toReport(queue, await Promise.all(levels.map((level) => this.#readState(level))), use));
    }
    return { items, missing };
  }

  async details(name: string): Promise<QueueDetails | undefined> {
    const { topology } = this.#context;
    const word = toWord("queue", name);
    if (topology.queue(word)?.state !== "ready") await topology.sync();
    // Do not query JetStream for an undeclared name: NATS closes the connection if a subject is too long.
    const declared = topology.queue(word);
    if (declared?.state !== "ready" || declared.level !== undefined) return undefined;
    if (declared.type === "stream") {
      const [state, uses] = await Promise.all([
        this.#context.streamQueues.streamOf(declared).state(),
        this.#listings.list("queues", word),
      ]);
      const at = uses.missing.length === 0 ? Date.now() : undefined;
      return { ...toStreamReport(declared, state, sum(uses.items).get(word), at), oldest: state.oldest };
    }
    const levels = this.#withLevels(declared);
    const [states, uses] = await Promise.all([
      Promise.all(levels.map((level) => this.#readState(level))),
      this.#listings.list("queues", word),
    ]);
    const queue = topology.queue(word);
    if (queue?.state !== "ready") return undefined;
    const own = uses.items.filter((use) => use.queue === word);
    const report = toReport(queue, states, sum(own).get(word), uses.missing.length === 0 ? Date.now() : undefined);
    const oldest = await this.#oldestAmong(levels, states);
    return {
      ...report,
      oldest: oldest?.time,
      oldestTimestamp: oldest && this.#timestampOf(oldest),
      oldestBodyBytes: oldest?.body.length,
    };
  }

  async heads(queues: readonly string[]): Promise<ReadonlyMap<string, Head>> {
    const found = new Map<string, Head>();
    await forEachConcurrently(queues, SEARCH_CONCURRENCY, async (name) => {
      const queue = this.#context.topology.queue(toWord("queue", name));
      // Nobody waits for the oldest message of a stream queue.
      if (queue?.state !== "ready" || queue.type === "stream") return;
      const levels = this.#withLevels(queue);
      const states = await Promise.all(
        levels.map((level) => (usesReader(level) ? this.#readState(level) : findConsumer(this.#context, level.name))),
      );
      const head = await this.#oldestAmong(levels, states);
      if (head !== undefined) found.set(name, { oldest: head.time, oldestTimestamp: this.#timestampOf(head) });
    });
    return found;
  }

  #recentNumbers(isSample: boolean): Promise<QueueNumbers> {
    const now = performance.now();
    if (this.#numbers !== undefined && now - this.#numbers.at <= COUNTS_MAX_AGE_MS) return this.#numbers.read;
    const read = this.#readNumbers();
    if (isSample) return read;
    this.#numbers = { at: now, read };
    read.catch(() => {
      this.#numbers = undefined;
    });
    return read;
  }

  async #readNumbers(only?: readonly Queue[]): Promise<QueueNumbers> {
    const startedAt = Date.now();
    const { topology } = this.#context;
    const wanted = (): readonly Queue[] => only ?? [...topology.queues()];
    const [all, known, uses] = await Promise.all([
      this.#listConsumers(wanted(), only === undefined),
      knownReaderStates(this.#context, wanted()),
      this.#listings.list("queues", undefined),
    ]);
    const states = [...all.filter(({ queue }) => !usesReader(topology.queue(queue))), ...known];
    const consumers = new Map(states.map((state) => [state.queue, state]));
    const uncounted = new Set<string>();
    const unlisted: Queue[] = [];
    for (const queue of wanted()) {
      const listed = consumers.get(queue.name);
      const isUnlisted = listed === undefined && queue.state === "ready" && queue.type !== "stream";
      if (isUnlisted) unlisted.push(queue);
      if (isUnlisted || listed?.isLeaderless === true) uncounted.add(queue.name);
    }
    // If the list was read, most unlisted queues were declared after that read.
    const reading = forEachConcurrently(unlisted, SEARCH_CONCURRENCY, (queue) =>
      this.#readState(queue).then(
        (state) => {
          if (state !== undefined) consumers.set(queue.name, state);
          uncounted.delete(queue.name);
        },
        () => undefined,
      ),
    );
    const at = uses.missing.length === 0 ? startedAt : undefined;
    const [retained] = await Promise.all([this.#countStreams(wanted()), atMost(COUNT_TIMEOUT_MS, reading)]);
    return { consumers, retained, uncounted, uses: sum(uses.items), missing: uses.missing, at };
  }

  /**
   * JetStream's list has the consumers of all virtual hosts on the stream. Empty if these queues are cheaper to read
   * singly.
   */
  async #listConsumers(queues: readonly Queue[], isAll: boolean): Promise<readonly ConsumerState[]> {
    const { jetstream } = this.#context;
    const isRoot = isAll && !(jetstream instanceof TenantJetStream);
    const count = queues.filter((queue) => !usesReader(queue)).length;
    if (count > (isRoot ? 0 : MAX_SINGLY_COUNTED_QUEUES)) return await ownConsumers(jetstream);
    // An overview must fail during an outage, even without a queue.
    if (isRoot && queues.length === 0) await jetstream.streamState();
    // On a cluster, the list asks each consumer too.
    if (count < MIN_LISTED_QUEUES || jetstream.isClustered) return [];
    const { consumers = count } = await jetstream.streamState();
    return count >= MIN_LISTED_RATIO * consumers ? await ownConsumers(jetstream) : [];
  }

  /** Leaves out a stream that does not answer in time. */
  async #countStreams(queues: readonly Queue[]): Promise<ReadonlyMap<number, StreamState>> {
    const { streamQueues } = this.#context;
    const retained = new Map<number, StreamState>();
    const streams = queues.filter(({ type, state }) => type === "stream" && state === "ready");
    await forEachConcurrently(streams, SEARCH_CONCURRENCY, async (queue) => {
      const counted = streamQueues
        .streamOf(queue)
        .state()
        .then((state) => retained.set(queue.id, state));
      await atMost(COUNT_TIMEOUT_MS, counted);
    });
    return retained;
  }

  /** Waits for an election or a rebuild, or rejects. */
  #readState({ name }: Queue): Promise<ConsumerState | undefined> {
    return readLevelState(this.#context, name);
  }

  #withLevels(queue: Queue): readonly Queue[] {
    return [queue, ...this.#context.topology.levelsOf(queue)];
  }

  async #oldestAmong(levels: readonly Queue[], states: LevelStates): Promise<WholeMessage | undefined> {
    const firsts = await Promise.all(levels.map((level, index) => this.#oldestIn(level, states[index])));
    return firsts.filter((first) => first !== undefined).sort((a, b) => a.time - b.time)[0];
  }

  /** The queue's oldest ready or unacknowledged message. */
  async #oldestIn(queue: Queue, state: ConsumerState | undefined): Promise<WholeMessage | undefined> {
    if (state === undefined || (state.pending === 0 && state.ackPending === 0)) return undefined;
    const { topology, jetstream } = this.#context;
    if (isWidened(topology, queue)) return undefined;
    const start = state.ackPending === 0 ? state.delivered : state.ackFloor;
    // An owner that has listed the first message stands right before it.
    const next = state.isReader === true ? await jetstream.readMessage(start + 1) : undefined;
    if (next !== undefined && topology.holds(queue.name, next.subject, next.sequence)) return next;
    let searches = 0;
    const segments = segmentsAbove(start, intervalsOf(topology, queue));
    for (const { above, until = Number.POSITIVE_INFINITY, filters } of segments) {
      searches += filters.length;
      if (searches > MAX_SEARCHES_PER_QUEUE) return undefined;
      const firsts = await Promise.all(filters.map((filter) => jetstream.messageAbove(filter, above)));
      const inside = firsts.flatMap((first) => (first === undefined || first.sequence > until ? [] : [first]));
      if (inside.length > 0) return inside.sort((a, b) => a.time - b.time)[0];
    }
    return undefined;
  }
}
