/** Reads a side stream in order from a sequence on, a little ahead of its user, and follows its end. */

import { Fifo, Lifetime, within } from "@amqp/util";
import type { Log } from "../logger.ts";
import { type PulledMessage, Reader, type SideReader } from "../ports/jetstream.ts";

const READ_AHEAD_MESSAGES = 1_024;
const READ_AHEAD_BYTES: number = 2 * 1024 * 1024;
/** Messages are requested by the size of earlier ones. If larger ones fill this much, the rest is read again later. */
const MAX_BUFFERED_BYTES: number = 4 * READ_AHEAD_BYTES;

const RECHECK_INTERVAL_MS = 1_000;

export class Tail {
  readonly #stream: SideReader;
  readonly #arrived: () => void;
  readonly #reader: Reader<PulledMessage>;
  readonly #buffer: Fifo<PulledMessage> = new Fifo();
  #bufferedBytes = 0;
  /** When the latest message was stored; 0 if none has arrived. */
  #lastTime = 0;
  #created: string | undefined;
  readonly #unfollow: () => void;

  readonly #lifetime: Lifetime = new Lifetime();
  #wake: (() => void) | undefined;

  /** Reads above sequence `above`. `arrived` is called for each message that {@link take} can return. */
  constructor(stream: SideReader, above: number, arrived: () => void, log: Log) {
    this.#stream = stream;
    this.#arrived = arrived;
    this.#unfollow = stream.follow();
    this.#reader = new Reader<PulledMessage>(
      {
        openCursor: (position) => stream.openCursor(position),
        nextAbove: (position) => stream.nextAbove(position),
        isReplaced: (position) => this.#isReplaced(position),
      },
      above,
      {
        room: () => (this.#buffer.length < READ_AHEAD_MESSAGES ? READ_AHEAD_BYTES - this.#bufferedBytes : 0),
        message: (message) => this.#received(message),
      },
      log,
    );
    this.#reader.resume();
  }

  /** Whether a message is left to take, here or in the stream. */
  async isBehind(): Promise<boolean> {
    return this.#buffer.length > 0 || (await this.#stream.nextAbove(this.#reader.position)) !== undefined;
  }

  take(): PulledMessage | undefined {
    const message = this.#buffer.shift();
    if (message === undefined) return undefined;
    this.#bufferedBytes -= sizeOf(message);
    this.#reader.resume();
    return message;
  }

  /** Resolves to true when there is a message to take; to false if the stream has no more now. One call at a time. */
  async hasMore(): Promise<boolean> {
    while (this.#buffer.length === 0 && !this.#lifetime.hasEnded) {
      const last = this.#reader.position;
      const next = await this.#stream.nextAbove(last);
      if (last !== this.#reader.position) continue;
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
    this.#reader.close();
    this.#wake?.();
  }

  async #isReplaced(position: number): Promise<boolean> {
    const { created, lastSequence } = await this.#stream.state();
    const before = this.#created ?? created;
    this.#created = created;
    const isLater = this.#lastTime > 0 ? Date.parse(created) >= Math.floor(this.#lastTime) : lastSequence < position;
    return created !== before && isLater;
  }

  #received(message: PulledMessage): void {
    this.#lastTime = message.time;
    this.#bufferedBytes += sizeOf(message);
    this.#buffer.push(message);
    if (this.#bufferedBytes > MAX_BUFFERED_BYTES) this.#reader.leave();
    this.#wake?.();
    this.#arrived();
  }
}

function sizeOf({ body, properties }: PulledMessage): number {
  return body.length + properties.length + 1;
}
