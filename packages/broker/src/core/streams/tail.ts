/**
 * Reads a side stream in order from a sequence on, a little ahead of its user, and follows its end.
 *
 * A cursor acknowledges nothing and has no replica. Whenever it may have lost a message, another one takes its place behind the last
 * message that arrived: so none is skipped or repeated. A stream that was deleted and created again is read from its start.
 */

import { Fifo, Lifetime, untilDone, within } from "@amqp/jetstream/util";
import type { Log } from "../../logger.ts";
import type { Pull, PulledMessage, SideReader, StreamCursor } from "../ports/jetstream.ts";

const READ_AHEAD_MESSAGES = 1_024;
const READ_AHEAD_BYTES: number = 2 * 1024 * 1024;
/** Messages are requested by the size of earlier ones. If larger ones fill this much, the rest is read again later. */
const MAX_BUFFERED_BYTES: number = 4 * READ_AHEAD_BYTES;
const FIRST_REQUEST_MESSAGES = 16;
const RETRY_DELAY_MS = 500;
const RECHECK_INTERVAL_MS = 1_000;

interface Reading {
  readonly cursor: StreamCursor;
  readonly pull: Pull;
  requested: number;
  received: number;
}

export class Tail {
  readonly #reader: SideReader;
  readonly #arrived: () => void;
  readonly #log: Log;
  readonly #buffer: Fifo<PulledMessage> = new Fifo();
  #bufferedBytes = 0;
  #averageBytes: number = READ_AHEAD_BYTES / FIRST_REQUEST_MESSAGES;
  /** The highest sequence that has arrived, or that was skipped at the start. */
  #last: number;
  /** When that message was stored; 0 if none has arrived. */
  #lastTime = 0;
  #created: string | undefined;
  readonly #unfollow: () => void;
  #reading: Reading | undefined;
  #isOpening: boolean = false;
  readonly #lifetime: Lifetime = new Lifetime();
  #wake: (() => void) | undefined;

  /** Reads above sequence `above`. `arrived` is called for each message that {@link take} can return. */
  constructor(reader: SideReader, above: number, arrived: () => void, log: Log) {
    this.#reader = reader;
    this.#last = above;
    this.#arrived = arrived;
    this.#log = log;
    this.#unfollow = reader.follow();
    this.#request();
  }

  /** Whether a message is left to take, here or in the stream. */
  async isBehind(): Promise<boolean> {
    return this.#buffer.length > 0 || (await this.#reader.nextAbove(this.#last)) !== undefined;
  }

  take(): PulledMessage | undefined {
    const message = this.#buffer.shift();
    if (message === undefined) return undefined;
    this.#bufferedBytes -= sizeOf(message);
    this.#request();
    return message;
  }

  /** Resolves to true when there is a message to take; to false if the stream has no more now. One call at a time. */
  async hasMore(): Promise<boolean> {
    while (this.#buffer.length === 0 && !this.#lifetime.hasEnded) {
      const last = this.#last;
      const next = await this.#reader.nextAbove(last);
      if (last !== this.#last) continue;
      if (next === undefined) return false;
      const { promise: woken, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      await within(RECHECK_INTERVAL_MS, woken);
      this.#wake = undefined;
    }
    return !this.#lifetime.hasEnded;
  }

  close(): void {
    if (!this.#lifetime.hasEnded) this.#unfollow();
    this.#lifetime.end();
    this.#leave();
    this.#wake?.();
  }

  #request(): void {
    if (this.#lifetime.hasEnded || this.#bufferedBytes >= READ_AHEAD_BYTES) return;
    const reading = this.#reading;
    if (reading === undefined) {
      if (!this.#isOpening) void this.#open();
      return;
    }
    const window = Math.max(1, Math.min(READ_AHEAD_MESSAGES, Math.floor(READ_AHEAD_BYTES / this.#averageBytes)));
    const wanted = window - this.#buffer.length - reading.requested;
    if (wanted < window / 2) return;
    reading.requested += wanted;
    reading.pull.request(wanted, true);
  }

  async #open(): Promise<void> {
    this.#isOpening = true;
    const task = { name: "side-reader", failure: "a stream cannot be read", log: this.#log, delayMs: RETRY_DELAY_MS };
    const cursor = await untilDone({ ...task, signal: this.#lifetime.signal }, async () => {
      const { created, lastSequence } = await this.#reader.state();
      const isLater =
        this.#lastTime > 0 ? Date.parse(created) >= Math.floor(this.#lastTime) : lastSequence < this.#last;
      if (created !== (this.#created ?? created) && isLater) this.#last = 0;
      this.#created = created;
      return await this.#reader.openCursor(this.#last);
    });
    this.#isOpening = false;
    if (cursor === undefined || this.#lifetime.hasEnded) return cursor?.close();
    const pull = cursor.openPull({
      message: (message) => {
        if (this.#reading === reading) this.#received(reading, message);
      },
      ended: (missing, reason) => {
        if (this.#reading !== reading) return;
        reading.requested -= missing;
        if (reason === "gone" || reason === "lost") this.#leave();
        else void this.#replaceIfStuck(reading);
        this.#request();
      },
    });
    const reading: Reading = { cursor, pull, requested: 0, received: 0 };
    this.#reading = reading;
    this.#request();
  }

  #received(reading: Reading, message: PulledMessage): void {
    reading.requested--;
    if (message.deliverySequence !== ++reading.received || this.#bufferedBytes > MAX_BUFFERED_BYTES) this.#leave();
    // A cursor for a sequence beyond the stream's end can start at that end.
    else if (message.sequence > this.#last) {
      const bytes = sizeOf(message);
      this.#last = message.sequence;
      this.#lastTime = message.time;
      this.#averageBytes = reading.received === 1 ? bytes : (this.#averageBytes * 7 + bytes) / 8;
      this.#bufferedBytes += bytes;
      this.#buffer.push(message);
      this.#wake?.();
      this.#arrived();
    }
    this.#request();
  }

  /** No later message reveals that the last ones were lost in transit, or that the cursor's server is cut off. */
  async #replaceIfStuck(reading: Reading): Promise<void> {
    const last = this.#last;
    const next = await this.#reader.nextAbove(last).catch(() => undefined);
    if (next === undefined || last !== this.#last || this.#reading !== reading || reading.requested === 0) return;
    this.#leave();
    this.#request();
  }

  #leave(): void {
    const reading = this.#reading;
    this.#reading = undefined;
    void reading?.pull
      .drain()
      .catch(() => undefined)
      .then(() => reading.cursor.close());
  }
}

function sizeOf({ body, properties }: PulledMessage): number {
  return body.length + properties.length + 1;
}
