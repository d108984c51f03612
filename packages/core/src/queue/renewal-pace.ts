/**
 * Tells idle consumers how soon to renew their pulls while messages with many distinct keys pour into the stream.
 *
 * A consumer passes the messages of other queues only when a pull or a message of its own wakes it. If it is then more
 * than a block of the store behind, nats-server visits every subject that begins as its wildcard filters do, and holds
 * the stream's lock meanwhile. A consumer that is woken once in each block reads only the new messages.
 */
import type { StreamReader } from "../ports/jetstream.ts";
import { visitedPrefixes } from "../storage/header-scan.ts";
import type { Clock } from "./clock.ts";

/** If the stream has fewer subjects than this, the visits are cheaper than more renewals. */
const MIN_SUBJECTS = 10_000;
/** A block has 8 MiB. */
const RENEWAL_BYTES: number = 6 * 1024 * 1024;
/** No renewal can follow a stream that is faster. */
const MIN_RENEWAL_MS = 100;
/** Both lie between two readings of the stream, so a quiet stream is never read. */
const MIN_READING_MESSAGES = 2_000;
const MIN_READING_PAUSE_MS = 200;
const READING_VALID_MS = 5_000;
/** A pause of the publishers may be a stall, so the rate falls slowly. */
const RATE_DECAY = 0.8;
const SAMPLED_SUBJECTS = 4;

export class RenewalPace {
  readonly #stream: Pick<StreamReader, "streamState" | "messageAbove">;
  readonly #clock: Pick<Clock, "elapsed">;
  #highestArrival: number = 0;
  #reading: { readonly sequence: number; readonly at: number } = { sequence: 0, at: Number.NEGATIVE_INFINITY };
  #isReading: boolean = false;
  #bytesPerMs: number = 0;
  /** The subjects of a few recent messages; empty while the stream has few subjects. */
  #subjects: readonly string[] = [];

  constructor(stream: Pick<StreamReader, "streamState" | "messageAbove">, clock: Pick<Clock, "elapsed">) {
    this.#stream = stream;
    this.#clock = clock;
  }

  /** A consumer has delivered the message with that sequence. */
  arrived(sequence: number): void {
    if (sequence > this.#highestArrival) this.#highestArrival = sequence;
  }

  /** The longest time for which a pull should wait, in milliseconds; undefined for the usual time. */
  maxWaitMs(filters: () => readonly string[]): number | undefined {
    const age = this.#clock.elapsed() - this.#reading.at;
    const hasGrown = this.#highestArrival - this.#reading.sequence >= MIN_READING_MESSAGES;
    if (hasGrown && age >= MIN_READING_PAUSE_MS && !this.#isReading) void this.#read();
    const waitMs = RENEWAL_BYTES / this.#bytesPerMs;
    if (this.#subjects.length === 0 || age > READING_VALID_MS || waitMs < MIN_RENEWAL_MS) return undefined;
    const prefixes = visitedPrefixes([{ filters: filters() }]);
    return prefixes.some((prefix) => this.#subjects.some((subject) => subject.startsWith(prefix))) ? waitMs : undefined;
  }

  async #read(): Promise<void> {
    const before = this.#reading;
    this.#isReading = true;
    // An attempt that fails is not repeated at once.
    this.#reading = { sequence: this.#highestArrival, at: this.#clock.elapsed() };
    try {
      const { lastSequence, messages, bytes, subjects } = await this.#stream.streamState();
      const at = this.#clock.elapsed();
      const rate = (((lastSequence - before.sequence) / (at - before.at)) * bytes) / Math.max(messages, 1);
      this.#bytesPerMs = Math.max(rate, at - before.at > READING_VALID_MS ? 0 : this.#bytesPerMs * RATE_DECAY);
      this.#reading = { sequence: lastSequence, at };
      // Not the last message, which is often the one whose arrival has caused this reading.
      const above = lastSequence - MIN_READING_MESSAGES / 2;
      const sample = subjects < MIN_SUBJECTS ? undefined : await this.#stream.messageAbove(">", above);
      this.#subjects = sample === undefined ? [] : [...this.#subjects, sample.subject].slice(-SAMPLED_SUBJECTS);
    } catch {
      // The pulls keep their usual expiry.
      this.#subjects = [];
    } finally {
      this.#isReading = false;
    }
  }
}
