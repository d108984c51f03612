/**
 * Reads a stream in order from a sequence on, and follows its end.
 *
 * A cursor acknowledges nothing and has no replica. Whenever it may have lost a message, another one takes its place
 * behind the last message that arrived, so none is skipped or repeated. That is all that the loss of a server takes.
 */

import { Count, Lifetime } from "@amqp/util";
import type { Log } from "../log.ts";
import { untilDone } from "../util/background.ts";
import type { Delivery } from "./delivery.ts";
import type { Cursor, Pull } from "./pull.ts";

const MAX_WINDOW_MESSAGES = 1_024;
const FIRST_WINDOW_MESSAGES = 16;
/** Stands for the subject and the headers. */
const MESSAGE_OVERHEAD_BYTES = 256;
const RETRY_DELAY_MS = 500;
/** How long a cursor may stay behind the stream's leader without a delivery. */
const MAX_SILENCE_MS = 500;

/** The messages that a {@link Reader} reads. */
export interface ReaderSource<Message> {
  openCursor(above: number): Promise<Cursor<Message>>;
  /**
   * The likely size of a message. Without it, one small message at the start can cause a request for many large ones.
   */
  readonly averageBytes?: number;
  /** The next sequence, as the stream's leader has it. */
  nextAbove(above: number): Promise<number | undefined>;
  /** If this method exists, the reader goes on one message at a time while NATS gives it no cursor. */
  read?(sequence: number): Promise<Message | undefined>;
  /** Asked before each cursor. A stream that was deleted and created again is read from its start. */
  isReplaced?(position: number): Promise<boolean>;
}

/** Receives the messages of a {@link Reader}. */
export interface ReaderSink<Message> {
  /**
   * The bytes that may be on their way, judged by earlier messages. After 0, the reader waits for
   * {@link Reader.resume}.
   */
  room(): number;
  message(message: Message): void;
}

interface Reading<Message> {
  readonly cursor: Cursor<Message>;
  readonly pull: Pull;
  requested: number;
  received: number;
}

/** An ordered cursor that replaces itself. It begins with the first call of {@link Reader.resume}. */
export class Reader<Message extends Delivery> {
  /** The highest sequence that has arrived, or that was skipped at the start. */
  position: number;
  /** How many messages it has requested at once lately. */
  window: number = FIRST_WINDOW_MESSAGES;
  readonly #source: ReaderSource<Message>;
  readonly #sink: ReaderSink<Message>;
  readonly #log: Log;
  readonly #lifetime: Lifetime = new Lifetime();
  readonly #cursors: Count = new Count("cursors");
  #averageBytes: number;
  #reading: Reading<Message> | undefined;
  #isOpening: boolean = false;
  /** Counts the calls of {@link leave}, which also give up a cursor that is being opened. */
  #departures = 0;
  #isChecking: boolean = false;

  constructor(source: ReaderSource<Message>, above: number, sink: ReaderSink<Message>, log: Log) {
    this.#source = source;
    this.position = above;
    this.#averageBytes = source.averageBytes === undefined ? 0 : source.averageBytes + MESSAGE_OVERHEAD_BYTES;
    this.#sink = sink;
    this.#log = log;
  }

  /** Whether the cursor has an open request, so that a new message arrives without delay. */
  get isListening(): boolean {
    return (this.#reading?.requested ?? 0) > 0;
  }

  /** Requests messages if the sink has room. */
  resume(): void {
    const room = this.#sink.room();
    if (room <= 0) return;
    const reading = this.#reading;
    if (reading === undefined) {
      if (!this.#isOpening && !this.#lifetime.hasEnded) void this.#open();
      return;
    }
    if (this.#averageBytes > 0) this.window = Math.min(MAX_WINDOW_MESSAGES, Math.ceil(room / this.#averageBytes));
    const wanted = this.window - reading.requested;
    if (wanted < this.window / 2) return;
    reading.requested += wanted;
    reading.pull.request(wanted, /* wait */ true);
  }

  /**
   * Replaces a silent cursor: no later message reveals that the last ones were lost in transit, or that its server is
   * cut off.
   */
  check(): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    void this.#compareWithLeader()
      .catch(() => undefined)
      .then(() => {
        this.#isChecking = false;
      });
  }

  /** Gives up the cursor and the messages on their way. The next cursor reads them again. */
  leave(): void {
    this.#departures++;
    const reading = this.#reading;
    this.#reading = undefined;
    if (reading !== undefined) this.#cursors.add(-1);
    void reading?.pull
      .drain()
      .catch(() => undefined)
      .then(() => reading.cursor.close());
  }

  close(): void {
    this.#lifetime.end();
    this.leave();
  }

  async #open(): Promise<void> {
    this.#isOpening = true;
    const departures = this.#departures;
    const task = { name: "side-reader", failure: "a stream cannot be read", log: this.#log, delayMs: RETRY_DELAY_MS };
    const cursor = await untilDone({ ...task, signal: this.#lifetime.signal }, async () => {
      if ((await this.#source.isReplaced?.(this.position)) === true) this.position = 0;
      return await this.#source.openCursor(this.position).catch((error: unknown) => {
        this.check();
        throw error;
      });
    });
    this.#isOpening = false;
    if (cursor === undefined || departures !== this.#departures) {
      cursor?.close();
      return this.#lifetime.hasEnded ? undefined : this.resume();
    }
    const pull = cursor.openPull({
      message: (message) => {
        if (this.#reading !== reading) return;
        reading.requested--;
        if (message.deliverySequence === ++reading.received) this.#pass(message);
        else this.leave();
        this.resume();
      },
      ended: (missing, reason) => {
        if (this.#reading !== reading) return;
        reading.requested -= missing;
        if (reason === "gone" || reason === "lost") this.leave();
        else this.check();
        this.resume();
      },
    });
    const reading: Reading<Message> = { cursor, pull, requested: 0, received: 0 };
    this.#reading = reading;
    this.#cursors.add(1);
    this.resume();
  }

  #pass(message: Message): void {
    // A cursor for a sequence beyond its server's end can start at that end.
    if (message.sequence <= this.position) return;
    const bytes = (message.omittedBytes ?? message.body.length) + MESSAGE_OVERHEAD_BYTES;
    this.#averageBytes = this.#averageBytes === 0 ? bytes : (this.#averageBytes * 7 + bytes) / 8;
    this.position = message.sequence;
    this.#sink.message(message);
  }

  async #compareWithLeader(): Promise<void> {
    do {
      const { position } = this;
      const reading = this.#reading;
      const received = reading?.received;
      const isStuck = (): boolean =>
        position === this.position &&
        received === reading?.received &&
        !this.#lifetime.hasEnded &&
        this.#sink.room() > 0;
      const next = isStuck() ? await this.#source.nextAbove(position) : undefined;
      if (next === undefined || !isStuck()) return;
      if (reading !== undefined) {
        await this.#lifetime.sleep(MAX_SILENCE_MS);
        if (!isStuck() || this.#reading !== reading) return;
        this.leave();
        this.resume();
      }
      const message = await this.#source.read?.(next);
      if (message === undefined || !isStuck()) return;
      this.#pass(message);
    } while (this.#reading === undefined);
  }
}
