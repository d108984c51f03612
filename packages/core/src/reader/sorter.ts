/**
 * Reads a stream once for all queues without a consumer that this gateway owns, and sorts its messages into their feeds.
 *
 * Feeds at about the same position share a lane. Lanes merge when they meet, so usually there is one, at the stream's end.
 */
import { atMost, Lifetime, Limiter } from "@amqp/jetstream/util";
import { antichain, FilterIndex } from "@amqp/translator";
import type { Log } from "../logger.ts";
import type { ReaderPosition } from "../ports/checkpoint.ts";
import { type JetStream, JetStreamUnavailable, type PulledMessage, type StoredMessage } from "../ports/jetstream.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import type { Feed } from "./feed.ts";
import { Lane, workOf } from "./lane.ts";
import { isCheapToSearch, seek } from "./seek.ts";
import { StreamFacts } from "./stream-facts.ts";

const MAX_LANES = 8;
/** A feed waits for a lane that is at most so far behind it. */
const NEAR_SEQUENCES = 2_000;
/** A search for a feed's next messages costs as much as reading so many. */
const SEEK_COST_MESSAGES = 500;
/** To list a backlog, NATS passes over the other queues' messages between its own. Further backlogs share a lane, which does that once. */
const MAX_BACKLOG_SEEKS = 2;
const MAX_LANE_FILTERS = 256;
const TICK_MS = 1_000;
/** Less than the time after which NATS deletes an unused cursor. */
const MAX_IDLE_TICKS = 20;
/** The runs of sequences in all feeds together, at 16 bytes each, apart from a minimum for each feed. */
const MAX_RUNS = 4_000_000;
const MIN_RUNS = 1_024;
const FIRST_PAUSE_MS = 10;
const MAX_PAUSE_MS = 320;
/** How long a wait for the stream's end relies on the next message of a lane with filters. */
const FILTERED_WAIT_MS = 30;
/** How long a report waits for the lane at the stream's end. */
const REPORT_WAIT_MS = 500;
const REPORT_COST_MESSAGES = 20;
const REQUEST_CONCURRENCY = 32;

export class Sorter {
  readonly facts: StreamFacts;
  /** For the reads and counts of single queues. */
  readonly requests: Limiter = new Limiter(REQUEST_CONCURRENCY);
  /** The cursors with which single queues read their backlogs. */
  backlogCursors: number = 0;
  readonly feeds: Set<Feed> = new Set();
  readonly #jetstream: JetStream;
  readonly #log: Log;
  readonly #index: FilterIndex<Feed> = new FilterIndex();
  /** The feeds whose filters have changed, and those that look for a lane. */
  readonly #unindexed: Set<Feed> = new Set();
  readonly #unplaced: Set<Feed> = new Set();
  readonly #seeking: Set<Feed> = new Set();
  readonly #checks: Set<() => void> = new Set();
  /** Ascending after each step. */
  #lanes: Lane<Feed>[] = [];
  #matched: { readonly subject: string; readonly feeds: ReadonlySet<Feed> } | undefined;
  /** Ends with the last feed. */
  #lifetime: Lifetime | undefined;
  #isScheduled: boolean = false;
  /** The highest end that anybody has waited for, or that a lane has heard of. */
  #end = 0;
  /** The feeds that have begun with a search lately. When thousands begin one after the other, a lane for all is cheaper. */
  #firstSeeks = 0;
  #backlogSeeks = 0;

  constructor(jetstream: JetStream, log: Log) {
    this.#jetstream = jetstream;
    this.#log = log;
    this.facts = new StreamFacts(jetstream);
  }

  add(feed: Feed): void {
    if (this.feeds.size === 0) {
      this.#lifetime = new Lifetime();
      this.#lifetime.every(TICK_MS, () => this.#tick());
    }
    this.feeds.add(feed);
    this.#unindexed.add(feed);
    this.#unplaced.add(feed);
    this.#changed();
  }

  remove(feed: Feed): void {
    if (!this.feeds.delete(feed)) return;
    this.#detach(feed);
    this.#unplaced.delete(feed);
    this.#unindexed.delete(feed);
    this.#setFilters(feed, []);
    if (this.feeds.size === 0) this.#lifetime?.end();
    this.#changed();
  }

  bindingChanged(feed: Feed): void {
    if (this.feeds.has(feed)) this.#unindexed.add(feed);
    feed.lane?.dropFilters();
  }

  /** Whether the feed's owner would take more messages than the feed has. */
  want(feed: Feed, isWanted: boolean): void {
    feed.isWanted = isWanted;
    feed.isFull &&= feed.sequences.runs > MIN_RUNS / 2;
    const { lane } = feed;
    if (!needsLane(feed)) lane?.wanting.delete(feed);
    else if (lane?.wanting.has(feed) === true) return;
    else if (lane === undefined || !isNear(lane, feed) || (lane.idleTicks > 0 && this.#paysToSeek(feed, 1)))
      this.relocate(feed);
    else if (lane.wanting.add(feed).size === 1) lane.reader.resume();
  }

  /** Finds the feed a lane at its position. */
  relocate(feed: Feed): void {
    if (!this.feeds.has(feed) || feed.isFull || this.#seeking.has(feed)) return;
    this.#detach(feed);
    this.#unplaced.add(feed);
    this.#changed();
  }

  /** A recent message. See `RecentMessages`. */
  find(sequence: number, use: "peek" | "take"): PulledMessage | undefined {
    for (const { recent } of this.#lanes) {
      const message = recent[use](sequence);
      if (message !== undefined) return message;
    }
    return undefined;
  }

  /** Resolves when the feed has listed the messages up to `end` or is full, or as soon as `isEnough`. */
  async reach(feed: Feed, end: number, isEnough?: () => boolean): Promise<void> {
    const isOver = (): boolean =>
      this.facts.isEmpty(feed.position, end) || feed.isFull || !this.feeds.has(feed) || isEnough?.() === true;
    feed.waiters = [...feed.waiters, isOver];
    this.#end = Math.max(this.#end, end);
    try {
      for (
        let pauseMs = FIRST_PAUSE_MS, since = performance.now();
        !isOver();
        pauseMs = Math.min(pauseMs * 2, MAX_PAUSE_MS)
      ) {
        this.want(feed, feed.isWanted);
        const before = feed.lane?.position ?? feed.position;
        await this.#until(isOver, pauseMs);
        if (!isOver() && pauseMs > FILTERED_WAIT_MS && before === feed.lane?.position) feed.lane.dropFilters();
        if (isOver() || before !== (feed.lane?.position ?? feed.position)) since = performance.now();
        else if (performance.now() - since < this.#jetstream.outageTimeoutMs)
          await this.facts.search(feed.position, end);
        else throw new JetStreamUnavailable("JetStream does not deliver the stream's messages");
      }
    } finally {
      feed.waiters = feed.waiters.filter((each) => each !== isOver);
      this.want(feed, feed.isWanted);
    }
    if (!this.feeds.has(feed)) throw new JetStreamUnavailable("the queue's owner has ended");
  }

  /** The positions of the feeds, by default of all virtual hosts. Those that follow the stream's end have passed `end`. */
  async positions(end: number, root?: string, queue?: string): Promise<ReaderPosition[]> {
    const front = this.#lanes.at(-1);
    // Reading a short way for many feeds is cheaper than a search for each.
    const [
      leading = [...(front?.feeds ?? this.feeds)].find(
        ({ position }, _, { length }) => end - position < length * REPORT_COST_MESSAGES,
      ),
    ] = front?.wanting ?? [];
    const deadline = performance.now() + REPORT_WAIT_MS;
    if (leading !== undefined)
      await atMost(
        REPORT_WAIT_MS,
        this.reach(leading, end, () => performance.now() > deadline),
      );
    return [...this.feeds].flatMap(({ owner }) => {
      const isMeant = (root ?? owner.topology.root) === owner.topology.root && (queue ?? owner.name) === owner.name;
      return (isMeant && owner.report(end)) || [];
    });
  }

  async #until(condition: () => boolean, timeoutMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = (): void => {
      if (condition()) resolve();
    };
    this.#checks.add(check);
    await atMost(timeoutMs, promise);
    this.#checks.delete(check);
  }

  #changed(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      if (this.#unplaced.size > 0) this.#place();
      for (const lane of this.#lanes)
        if (lane.feeds.size === 0) this.#close(lane);
        else if (lane.work > NEAR_SEQUENCES + SEEK_COST_MESSAGES * lane.wanting.size) this.#review(lane);
      if (this.#lanes.length > 1) this.#merge();
      else this.#lanes[0]?.considerFilters((lane) => this.#filtersOf(lane));
      for (const check of this.#checks) check();
    });
  }

  get #mayFilter(): boolean {
    return this.facts.latest !== undefined && !HeaderScan.reads(this.facts.latest);
  }

  #filtersOf({ feeds }: Lane<Feed>): readonly string[] | undefined {
    if (!this.#mayFilter || feeds.size > MAX_LANE_FILTERS) return undefined;
    const filters = [...feeds].flatMap(({ owner }) => owner.topology.filters(owner.name));
    return filters.length <= MAX_LANE_FILTERS ? antichain(filters) : undefined;
  }

  #matching({ subject }: StoredMessage): ReadonlySet<Feed> {
    if (this.#unindexed.size > 0) {
      for (const feed of this.#unindexed) this.#setFilters(feed, feed.owner.topology.filters(feed.owner.name));
      this.#unindexed.clear();
    }
    if (this.#matched?.subject !== subject) this.#matched = { subject, feeds: this.#index.collect(subject, new Set()) };
    return this.#matched.feeds;
  }

  #setFilters(feed: Feed, filters: readonly string[]): void {
    for (const filter of feed.filters) this.#index.remove(filter, feed);
    for (const filter of filters) this.#index.add(filter, feed);
    feed.filters = filters;
    this.#matched = undefined;
  }

  #place(): void {
    const wanting = [...this.#unplaced].filter(needsLane);
    const { length: lanes } = this.#lanes;
    for (const feed of wanting) feed.skipSettled();
    for (const feed of wanting) if (this.#paysToSeek(feed, wanting.length)) void this.#seek(feed);
    const byLane = Map.groupBy(
      wanting.filter((feed) => !this.#seeking.has(feed)).sort((a, b) => a.position - b.position),
      (feed) => this.#lanes.findLast((lane) => isNear(lane, feed)) ?? this.#open(feed.position),
    );
    for (const [lane, joining] of byLane) this.#join(lane, joining);
    // The others ride along, which spares them a pass of their own later.
    const others = [...(this.#lanes.length > lanes ? this.feeds : this.#unplaced)].filter(
      (feed) => feed.lane === undefined && !feed.isFull && !this.#seeking.has(feed),
    );
    this.#unplaced.clear();
    this.#merge();
    for (const [lane, joining] of Map.groupBy(others, ({ position }) =>
      this.#lanes.findLast(({ start }) => start <= position),
    ))
      if (lane !== undefined) this.#join(lane, joining);
  }

  #open(above: number): Lane<Feed> {
    const sort = (message: PulledMessage): boolean => {
      let isListed = false;
      for (const feed of this.#matching(message)) {
        if (feed.lane !== lane || !feed.offer(message)) continue;
        lane.recent.expect(message.sequence);
        isListed = true;
      }
      this.#changed();
      return isListed;
    };
    // The new lane has to be able to meet them.
    for (const each of this.#lanes) each.dropFilters();
    const lane: Lane<Feed> = new Lane(this.#jetstream, above, sort, this.#log);
    this.#lanes.push(lane);
    return lane;
  }

  /** The feeds have no lane, and this one still has the messages that they lack. */
  #join(lane: Lane<Feed>, feeds: readonly Feed[]): void {
    const joining = new Set(feeds);
    lane.dropFilters();
    const missed = lane.recent.since(feeds.reduce((min, { position }) => Math.min(min, position), lane.position));
    // For a broadcast, the index returns every feed each time that a few join.
    const areFew = feeds.length * missed.length < this.feeds.size / 2;
    for (const message of missed)
      for (const feed of areFew ? feeds.filter((each) => each.matches(message)) : this.#matching(message))
        if (joining.has(feed) && feed.offer(message)) lane.recent.expect(message.sequence);
    for (const feed of feeds) {
      feed.lane = lane;
      feed.hasBacklog = false;
      lane.feeds.add(feed);
      if (needsLane(feed)) lane.wanting.add(feed);
    }
  }

  #detach(feed: Feed): void {
    feed.moveTo(feed.position);
    feed.lane?.feeds.delete(feed);
    feed.lane?.wanting.delete(feed);
    feed.lane = undefined;
  }

  /** Returns its feeds. */
  #close(lane: Lane<Feed>): readonly Feed[] {
    const feeds = [...lane.feeds];
    for (const feed of feeds) this.#detach(feed);
    this.#lanes = this.#lanes.filter((each) => each !== lane);
    lane.close();
    return feeds;
  }

  /** If there are too many lanes, the feeds of one wait for the next lane behind them, but never those of the first. */
  #merge(): void {
    for (;;) {
      const lanes = this.#lanes.sort((a, b) => a.position - b.position);
      const pairs = lanes.slice(1).map((front, index) => ({ rear: lanes[index] as Lane<Feed>, front }));
      const met = pairs.find(({ rear, front }) => rear.position >= front.start);
      const distance = ({ rear, front }: (typeof pairs)[number]): number => front.position - rear.position;
      const pair =
        met ?? (lanes.length > MAX_LANES ? pairs.slice(0, -1).sort((a, b) => distance(a) - distance(b))[0] : undefined);
      if (pair === undefined) break;
      const { rear, front } = pair;
      // A lane that has read only checkpoints stays, because further feeds can join it from far behind.
      if (met !== undefined && rear.feeds.size <= front.feeds.size && !(this.#firstSeeks > 0 && rear.recent.isEmpty))
        this.#join(front, this.#close(rear));
      else this.#join(rear, this.#close(front));
    }
    for (const { reader } of this.#lanes) reader.resume();
  }

  /** Whether searches cost less than the lane that so many feeds would share. */
  #paysToSeek(feed: Feed, feeds: number): boolean {
    const { maySeek, owner } = feed;
    const stream = this.facts.latest;
    if (!maySeek || stream === undefined) return false;
    if (feed.hasBacklog && this.#backlogSeeks >= MAX_BACKLOG_SEEKS) return false;
    const position = Math.max(feed.position, this.#lanes.findLast((lane) => isNear(lane, feed))?.position ?? 0);
    const distance = Math.max(stream.lastSequence, this.#end) - Math.max(position, stream.firstSequence);
    const work = workOf(distance, (distance * stream.bytes) / (stream.messages || 1));
    return (
      work >
        NEAR_SEQUENCES +
          SEEK_COST_MESSAGES * (feeds + Math.max(this.#seeking.size, feed.hasSought ? 0 : this.#firstSeeks)) &&
      isCheapToSearch(stream, owner.topology.filters(owner.name))
    );
  }

  async #seek(feed: Feed): Promise<void> {
    this.#seeking.add(feed);
    if (!feed.hasSought) this.#firstSeeks++;
    feed.hasSought = true;
    const backlogs = Number(feed.hasBacklog);
    this.#backlogSeeks += backlogs;
    feed.maySeek = await this.requests
      .run(async () => seek(this.#jetstream, await this.facts.read(), feed))
      .catch((err: unknown) => {
        this.#log.debug({ err }, "searching for a queue's next messages failed");
        return false;
      });
    this.#backlogSeeks -= backlogs;
    this.#seeking.delete(feed);
    // The owner has not seen the list yet, which may be all that it needs.
    feed.isWanted &&= feed.sequences.length === 0;
    this.relocate(feed);
  }

  /** The feeds for which a lane has found nothing for as long as a search takes look for a shortcut. */
  #review(lane: Lane<Feed>): void {
    const { reviewedAt, position, lag = 0 } = lane;
    lane.work = 0;
    lane.reviewedAt = position;
    if (lag < position - reviewedAt) return;
    // The stream's known end may be a second old.
    this.#end = Math.max(this.#end, position + lag);
    for (const feed of [...lane.wanting].filter((each) => each.isStarvingSince(reviewedAt))) {
      feed.maySeek = true;
      this.relocate(feed);
    }
  }

  #tick(): void {
    this.facts.forgetGaps();
    this.#firstSeeks >>= 1;
    for (const lane of this.#lanes) {
      if (!this.#mayFilter) lane.dropFilters();
      lane.tick();
      if (lane.idleTicks > MAX_IDLE_TICKS) this.#close(lane);
    }
    let runs = 0;
    for (const { sequences } of this.feeds) runs += sequences.runs;
    const isGrowing = (this.#lanes.at(-1)?.position ?? 0) > (this.facts.latest?.lastSequence ?? 0);
    if ((isGrowing || runs > 0) && this.#jetstream.isConnected) void this.facts.read().catch(() => undefined);
    if (runs <= MAX_RUNS) return;
    for (const feed of this.feeds) {
      feed.isFull ||= feed.sequences.runs > MIN_RUNS;
      if (feed.isFull) this.#detach(feed);
    }
    this.#changed();
  }
}

function needsLane({ isWanted, waiters, isFull }: Feed): boolean {
  return (isWanted || waiters.some((isOver) => !isOver())) && !isFull;
}

function isNear({ start, position }: Lane<Feed>, feed: Feed): boolean {
  return start <= feed.position && feed.position <= position + NEAR_SEQUENCES;
}
