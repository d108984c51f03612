/**
 * One cursor, and the feeds that share it. It reads while any of them wants more, so the slow ones delay nobody.
 *
 * The cursor has no filter, unless the lane is busy and most messages are for other gateways. A filter is dropped as soon as it could hide
 * a message from a feed, or keeps the position from reaching the stream's end.
 */
import type { Log } from "../logger.ts";
import { type JetStream, type PulledMessage, Reader } from "../ports/jetstream.ts";
import { isCheckpointSubject } from "../storage/checkpoints.ts";
import { RecentMessages, toPulled } from "./recent.ts";

const WINDOW_BYTES: number = 4 * 1024 * 1024;
/** Reading so many bytes costs as much as one more message. */
const BYTES_PER_MESSAGE = 4_096;
/** A filter is considered each time that the lane has read so many small messages in vain. */
const FILTER_COST_MESSAGES = 2_000;
/** With a smaller share of the messages, the position would lag too far behind the stream's end. */
const MIN_FILTERED_SHARE = 0.05;
const MAX_FILTERED_SHARE = 0.6;
const FILTER_PAUSE_TICKS = 3;

/** The cost of reading, in small messages. */
export function workOf(messages: number, bytes: number): number {
  return messages + bytes / BYTES_PER_MESSAGE;
}

export class Lane<Member> {
  readonly feeds: Set<Member> = new Set();
  readonly wanting: Set<Member> = new Set();
  readonly recent: RecentMessages;
  readonly reader: Reader<PulledMessage>;
  /** Its feeds have been offered every message up to this sequence. */
  position: number;
  /** The cost of its reads since its feeds last looked for a shortcut, in small messages, and its position at that time. */
  work: number = 0;
  reviewedAt: number;
  /** The ticks since a feed last wanted more. */
  idleTicks: number = 0;
  #latest: PulledMessage | undefined;
  #filters: readonly string[] | undefined;
  #filteredUpTo = 0;
  #filterPauseTicks = 0;
  /** The cost of the reads that its feeds have needed lately, and of the others. */
  #useful = 0;
  #wasted = 0;
  #positionAtTick: number | undefined;

  /** `sort` returns whether a feed has listed the message. */
  constructor(jetstream: JetStream, above: number, sort: (message: PulledMessage) => boolean, log: Log) {
    this.position = above;
    this.reviewedAt = above;
    this.recent = new RecentMessages(above);
    this.reader = new Reader<PulledMessage>(
      {
        openCursor: (position) => jetstream.openCursor(this.#filters ?? [">"], position, true),
        nextAbove: (position) => jetstream.nextAbove(">", position),
        read: (sequence) => jetstream.readMessage(sequence).then((message) => message && toPulled(message)),
      },
      above,
      {
        room: () => (this.wanting.size > 0 ? WINDOW_BYTES : 0),
        message: (message) => {
          // A feed that has missed only checkpoints can join at once, as thousands do after a gateway's crash.
          if (!isCheckpointSubject(message.subject)) this.recent.add(message);
          const work = workOf(1, message.body.length);
          this.work += work;
          this.#latest = message;
          if (this.#filters !== undefined) this.#filteredUpTo = message.sequence;
          if (sort(message)) this.#useful += work;
          else this.#wasted += work;
          this.position = message.sequence;
        },
      },
      log,
    );
  }

  /** How many messages followed the latest one when it was sent. */
  get lag(): number | undefined {
    return this.#latest?.pending;
  }

  /** A feed at this position or above finds all the messages that it lacks among the recent ones. */
  get start(): number {
    return Math.max(this.recent.above, this.#filteredUpTo);
  }

  /** Sets the filters of all its feeds if that pays. `choose` returns undefined where NATS would filter slowly. */
  considerFilters(choose: (lane: this) => readonly string[] | undefined): void {
    if (this.#wasted < FILTER_COST_MESSAGES) return;
    const share = this.#useful / (this.#useful + this.#wasted);
    this.#useful = 0;
    this.#wasted = 0;
    if (this.#filters !== undefined || this.#filterPauseTicks > 0) return;
    if (share >= MIN_FILTERED_SHARE && share <= MAX_FILTERED_SHARE) this.#setFilters(choose(this));
  }

  dropFilters(): void {
    if (this.#filters !== undefined) this.#filterPauseTicks = FILTER_PAUSE_TICKS;
    this.#setFilters(undefined);
  }

  /** Once a second. */
  tick(): void {
    this.idleTicks = this.wanting.size > 0 ? 0 : this.idleTicks + 1;
    this.#filterPauseTicks--;
    if (this.position === this.#positionAtTick) {
      this.#setFilters(undefined);
      this.reader.check();
    }
    this.#positionAtTick = this.position;
    this.recent.tick(this.position);
  }

  close(): void {
    this.reader.close();
    this.recent.dropUpTo(this.position);
  }

  #setFilters(filters: readonly string[] | undefined): void {
    if (filters === this.#filters) return;
    this.#filters = filters;
    this.reader.leave();
    this.reader.resume();
  }
}
