/**
 * Length limits. The state enforces `drop-head` on what it knows of; here it learns of the rest. Under
 * `reject-publish`, a gateway stores messages only within the room that it has reserved here.
 */
import { dropHeadLimit, keepsDeadLetters } from "../../policies/effective.ts";
import { JetStreamUnavailable } from "../../ports/jetstream.ts";
import { isWithin } from "../../routing/admission.ts";
import { pause } from "../clock.ts";
import { type Size, UNLIMITED } from "../protocol.ts";
import type { Gateway } from "../state/view.ts";
import { BacklogReader } from "./backlog-reader.ts";
import type { Reads } from "./reads.ts";
import type { LevelStorage, QueueParts } from "./storage.ts";
import { StreamEnd } from "./stream-end.ts";

/** Within this much of a limit, sizes are exact: the stream is read, and one gateway at a time publishes. */
const MARGIN: Size = { messages: 1_000, bytes: 1024 * 1024 };
/** A full queue is counted again while a consumer has credit, because its messages are about to be delivered. */
const MAX_RECOUNTS = 20;
const RECOUNT_DELAY_MS = 5;
/**
 * Reading a backlog again is followed by a pause of this multiple of its duration, because a count can be too low by
 * chance.
 */
const REREAD_PAUSE_FACTOR = 10;

interface Reservation {
  readonly id: number;
  readonly room: Size;
  reclaim(): void;
}

export class Limits {
  readonly #parts: QueueParts;
  readonly #reads: Reads;
  readonly #tails: Map<LevelStorage, BacklogReader> = new Map();
  readonly #reservations: Map<Gateway, Reservation> = new Map();
  #reserving: Promise<unknown> = Promise.resolve();
  #mayRereadAt = 0;
  #checking: Promise<boolean> | undefined;

  constructor(parts: QueueParts, reads: Reads) {
    this.#parts = parts;
    this.#reads = reads;
  }

  tick(): void {
    for (const tail of this.#tails.values()) tail.tick();
    void this.watch();
  }

  /** Begins to follow the backlog if it is near a `drop-head` limit, and resolves to whether it is. Never rejects. */
  watch(): Promise<boolean> | false {
    const { state } = this.#parts;
    if (!state.needsBacklog || state.hasCredit || state.size.messages === 0) return false;
    this.#checking ??= this.#isNearLimit()
      .catch(() => false)
      .then((isNear) => {
        this.#checking = undefined;
        if (isNear && !this.#parts.hasEnded()) for (const tail of this.#allTails()) tail.follow();
        return isNear;
      });
    return this.#checking;
  }

  /** The cursors' filters are out of date, or the owner has ended. */
  stop(): void {
    for (const tail of this.#tails.values()) tail.stop();
  }

  /** Resolves when the messages that are over a `drop-head` limit have left the queue, or when it `givesUp`. */
  async enforce(end: StreamEnd, givesUp: () => boolean = () => false): Promise<void> {
    const { state, log } = this.#parts;
    if (dropHeadLimit(state.policy) === undefined) return;
    const readAll = (isEnough: (storage: LevelStorage) => boolean): Promise<unknown> =>
      Promise.all(
        this.#parts
          .storages()
          .map((storage) =>
            this.#reads.readAll(storage, end, () => state.isCongested || givesUp() || isEnough(storage)),
          ),
      );
    await readAll(() => state.needsBacklog || state.hasCredit);
    if (!state.needsBacklog || state.hasCredit || !(await this.#isNearLimit())) return;
    // Without a spare consumer for the cursor, clients can still read and delete the queue.
    await this.#measure(end).catch((err: unknown) => log.debug({ err }, "the length limit was not checked"));
    await readAll(({ level }) => level.position >= level.overflowUpTo);
  }

  /**
   * Replaces the gateway's reservation; it has stored all messages of the previous one. `isAll`: there is no more room,
   * so what does not fit is to be rejected.
   */
  reserve(
    gateway: Gateway,
    load: Size,
    { id, reclaim, isWanted }: Omit<Reservation, "room"> & { isWanted(): boolean },
  ): Promise<{ readonly room: Size; readonly isAll: boolean }> {
    this.release(gateway);
    const reserving = this.#reserving.then(async () => {
      const granted = await this.#roomFor(load);
      if (granted.room.messages >= 1 && isWanted())
        this.#reservations.set(gateway, { id, room: granted.room, reclaim });
      return granted;
    });
    // After the answer, so that a gateway is not asked to release room that it has not heard of.
    this.#reserving = reserving.catch(() => undefined).then(() => new Promise<void>(this.#parts.clock.soon));
    return reserving;
  }

  /** Ends the gateway's reservation. With an `id`, it ends only that one. */
  release(gateway: Gateway, id?: number): void {
    if (id === undefined || this.#reservations.get(gateway)?.id === id) this.#reservations.delete(gateway);
    this.#parts.changed();
  }

  async #roomFor(load: Size): Promise<{ readonly room: Size; readonly isAll: boolean }> {
    const { state, clock } = this.#parts;
    for (let recounts = 0; ; recounts++) {
      const { maxLength = UNLIMITED, maxBytes = UNLIMITED } = state.policy ?? {};
      // A reserved message that is stored during the count counts twice, so only a count without reservations can
      // reject.
      const reserved = [...this.#reservations.values()].map(({ room }) => room);
      const unreserved = reserved.reduce(minus, { messages: maxLength, bytes: maxBytes });
      const isShared = reserved.length === 0 || isWithin(load, shareOf(unreserved));
      const ready = isShared ? await this.#size(minus(unreserved, load)) : unreserved;
      const free = minus(unreserved, ready);
      // Dead letters that wait for their target for ever would otherwise fill the memory.
      const room = keepsDeadLetters(state) ? minus(free, state.excessLetters) : free;
      if (isWithin(load, shareOf(room))) return { room: shareOf(room), isAll: false };
      if (reserved.length > 0) await this.#reclaim();
      else if (
        isWithin(load, room) ||
        ready.messages + ready.bytes === 0 ||
        recounts >= MAX_RECOUNTS ||
        !state.hasCredit
      )
        return { room, isAll: true };
      else await pause(clock, RECOUNT_DELAY_MS);
    }
  }

  async #reclaim(): Promise<void> {
    const { conditions, jetstream } = this.#parts;
    for (const reservation of this.#reservations.values()) reservation.reclaim();
    const isOver = (): boolean => this.#reservations.size === 0 || this.#parts.hasEnded();
    if (!(await conditions.until(isOver, jetstream.outageTimeoutMs)) || this.#parts.hasEnded())
      throw new JetStreamUnavailable("another gateway does not release its share of a queue's length limit");
  }

  /**
   * Measures the queue as far as the limits need it. A size above `allowed` causes a refusal, so it excludes expired
   * heads.
   */
  async #size(allowed: Size): Promise<Size> {
    const { state } = this.#parts;
    const end = new StreamEnd(this.#parts);
    if (state.policy?.maxBytes === undefined) return { messages: await this.#reads.count(end), bytes: 0 };
    await this.#measure(end);
    const measured = state.size;
    if (isWithin(measured, allowed)) return measured;
    const counted = await this.#reads.count(end);
    if (counted < Math.min(measured.messages, state.size.messages)) await this.#measureAgain(end);
    return state.size;
  }

  /** Reads the backlog's sizes again, since NATS's tools may have removed some of its messages. */
  async #measureAgain(end: StreamEnd): Promise<void> {
    const { clock } = this.#parts;
    const start = clock.elapsed();
    if (start < this.#mayRereadAt) return;
    for (const tail of this.#tails.values()) tail.reset();
    await this.#measure(end);
    this.#mayRereadAt = clock.elapsed() + (clock.elapsed() - start) * REREAD_PAUSE_FACTOR;
  }

  async #measure(end: StreamEnd): Promise<void> {
    await this.#parts.serving();
    const last = await end.read();
    await Promise.all(this.#allTails().map((tail) => tail.reach(last)));
    await this.#parts.serving();
  }

  async #isNearLimit(): Promise<boolean> {
    const limit = dropHeadLimit(this.#parts.state.policy);
    if (limit === undefined || Number.isFinite(limit.bytes)) return limit !== undefined;
    const counts = this.#parts.storages().map((storage) => storage.estimate());
    return (await Promise.all(counts)).reduce((sum, each) => sum + each, MARGIN.messages) > limit.messages;
  }

  #allTails(): BacklogReader[] {
    return this.#parts
      .storages()
      .map((storage) => this.#tails.getOrInsertComputed(storage, () => new BacklogReader(this.#parts, storage)));
  }
}

function minus(a: Size, b: Size): Size {
  return { messages: a.messages - b.messages, bytes: a.bytes - b.bytes };
}

/** The part of the room that a gateway may fill without asking again. */
function shareOf(room: Size): Size {
  const { messages, bytes } = minus(room, MARGIN);
  return { messages: Math.floor(messages / 2), bytes: Math.floor(bytes / 2) };
}
