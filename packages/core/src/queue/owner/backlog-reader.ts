/**
 * Follows a level's stored messages with a cursor and records their sizes, for length limits that are too large to keep
 * in memory.
 */

import { Fetch, JetStreamUnavailable, type PulledMessage } from "../../ports/jetstream.ts";
import { shownName } from "../../ports/records/shown-name.ts";
import type { OwnerParts } from "./parts.ts";
import type { LevelStorage } from "./storage.ts";

const BATCH_MESSAGES = 500;
/** The cursor is closed when it has not been needed for so many ticks. */
const IDLE_TICKS = 3;
const SEARCH_INTERVAL_MS = 100;

export class BacklogReader {
  readonly #parts: OwnerParts;
  readonly #storage: LevelStorage;
  #readTo = 0;
  #idleTicks = 0;
  #reading: { failure?: unknown } | undefined;

  constructor(parts: OwnerParts, storage: LevelStorage) {
    this.#parts = parts;
    this.#storage = storage;
  }

  get #position(): number {
    return Math.max(this.#readTo, this.#storage.level.position, this.#storage.level.purgeUpTo);
  }

  follow(): void {
    this.#idleTicks = 0;
    if (this.#reading !== undefined) return;
    const reading: { failure?: unknown } = {};
    this.#reading = reading;
    void this.#read(reading)
      .catch((error: unknown) => {
        reading.failure = error;
        this.#parts.log.debug(
          { err: error, queue: shownName(this.#storage.level.name) },
          "the length limit was not checked",
        );
      })
      .then(() => {
        if (this.#reading === reading) this.stop();
        this.#parts.changed();
      });
  }

  stop(): void {
    this.#reading = undefined;
  }

  /** Forgets the recorded sizes, so that the next `reach` reads them again. */
  reset(): void {
    this.stop();
    this.#readTo = 0;
    this.#parts.state.backlogOutdated(this.#storage.level);
  }

  tick(): void {
    if (++this.#idleTicks > IDLE_TICKS) this.stop();
  }

  /** Resolves when the backlog has every message up to `end`. */
  async reach(end: number): Promise<void> {
    const { conditions, clock, jetstream } = this.#parts;
    let deadline = clock.elapsed() + jetstream.outageTimeoutMs;
    for (;;) {
      const before = this.#position;
      if (before >= end || !(await this.#storage.membership.hasAbove(before, end))) return;
      this.follow();
      const reading = this.#reading;
      await conditions.until(() => this.#position > before || this.#reading !== reading, SEARCH_INTERVAL_MS);
      if (reading?.failure !== undefined) throw reading.failure;
      if (this.#position > before) deadline = clock.elapsed() + jetstream.outageTimeoutMs;
      else if (clock.elapsed() > deadline || this.#parts.hasEnded())
        throw new JetStreamUnavailable(`queue '${shownName(this.#storage.level.name)}' cannot be measured`);
    }
  }

  async #read(reading: object): Promise<void> {
    const { jetstream, topology } = this.#parts;
    const cursor = await jetstream.openCursor(
      topology.filters(this.#storage.level.name),
      this.#position,
      /* isReplaced */ false,
      /* withBodies */ false,
    );
    const fetch = new Fetch<PulledMessage>(
      (sink) => cursor.openPull(sink),
      () => undefined,
    );
    try {
      let isEmpty = false;
      while (this.#reading === reading) {
        const { messages, reason } = await fetch.request(isEmpty ? 1 : BATCH_MESSAGES, isEmpty);
        // Such a batch may lack a message before its last one, so the next cursor reads it again.
        if (reason === "gone" || reason === "lost") return;
        if (!messages.every((message) => this.#storage.membership.holds(message))) await topology.sync();
        if (this.#reading !== reading) return;
        for (const message of messages) this.#add(message);
        this.#parts.changed();
        isEmpty = reason !== undefined;
      }
    } finally {
      await fetch.close().finally(() => cursor.close());
    }
  }

  /** A message is dropped only for newer ones that are certainly in the queue, so every lag errs towards keeping it. */
  #add(message: PulledMessage): void {
    if (message.sequence <= this.#position) return;
    this.#readTo = message.sequence;
    if (this.#storage.membership.has(message))
      this.#parts.state.foundInBacklog(this.#storage.level, message.sequence, message.omittedBytes ?? 0);
  }
}
