/**
 * One write that is safe to repeat: a single message, or an atomic batch (NATS ADR-50), under one message id.
 *
 * It is sent again until JetStream answers, which recognises a duplicate by the id. So it is stored exactly once across a lost
 * connection or a change of leader, as long as the stream's duplicate window lasts.
 */
import { Buffer } from "node:buffer";
import type { StreamSettings } from "@amqp/topology";
import { nuid } from "@nats-io/nats-core";
import type { PublishOutcome } from "../../core/ports/jetstream.ts";
import { Code, isBatchTransient, isTransient, wasInterrupted } from "../api/api.ts";
import { isNoResponders } from "../client-errors.ts";
import type { Connection, ConnectionGuard } from "../connection/connection.ts";
import type { Outgoing } from "../connection/wire.ts";
import { isFull, type PubAck, type PubAckError, parsePubAck } from "./pub-ack.ts";

/** An upper bound for the headers that make a message part of a batch. */
export const BATCH_HEADER_BYTES = 140;

/** A leader that steps down drops writes silently. A single server that is silent is busy, and a repeat would only add to that. */
const REPLICATED_SILENCE_MS = 400;
const MAX_SILENCE_MS = 5_000;
const SILENCE_PER_MESSAGE_MS = 0.5;
const SILENCE_PER_BYTE_MS = 0.000_2;
const FIRST_RETRY_DELAY_MS = 20;
const MAX_RETRY_DELAY_MS = 500;
/** A repeat has to arrive within the duplicate window, too. */
const USABLE_WINDOW_RATIO = 0.75;

export interface BatchOptions {
  readonly link: Connection;
  /** The rollback check of the stream. */
  readonly guard: ConnectionGuard | undefined;
  /** How long the outcome may be uncertain, in milliseconds. */
  readonly timeout: number;
  /** The stream's configuration, as far as it is known. */
  settings(): StreamSettings;
}

/** Nothing is stored unless the outcome is `stored` or `unknown`. `refused` without an error: no leader took it in time. */
export interface BatchResult {
  readonly outcome: Exclude<PublishOutcome, "rejected">;
  readonly error?: PubAckError;
  /** The subject that was `denied`. */
  readonly subject?: string;
}

export interface BatchListener {
  /** Called once. The messages' bytes are not used afterwards. */
  ended(result: BatchResult): void;
  /** An attempt found no leader. */
  leaderless?(reason: string, elapsedMs: number): void;
}

export function isReplicated({ num_replicas: replicas = 1 }: StreamSettings): boolean {
  return replicas > 1;
}

/** A header block with further lines, each of which ends with CRLF. */
export function withLines(head: Uint8Array, lines: string): Uint8Array {
  // The lines come before the empty line that ends the block.
  const block = Buffer.allocUnsafe(head.length + lines.length);
  block.set(head);
  block.write(`${lines}\r\n`, head.length - 2, "latin1");
  return block;
}

export class Batch {
  readonly #options: BatchOptions;
  readonly #listener: BatchListener;
  readonly #isAtomic: boolean;
  readonly #id: string = nuid.next();
  readonly #began: number = performance.now();
  /** Empty once it has ended. */
  #messages: readonly Outgoing[];
  /** The attempts that may have stored it, with the times at which they were sent. */
  readonly #doubtful: Map<number, number> = new Map();
  #attempts = 0;
  #retryDelayMs: number = FIRST_RETRY_DELAY_MS;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: BatchOptions, messages: readonly Outgoing[], isAtomic: boolean, listener: BatchListener) {
    this.#options = options;
    this.#messages = messages;
    this.#isAtomic = isAtomic;
    this.#listener = listener;
  }

  /** Makes an attempt now: the first one, or another after an election or a reconnect. */
  send(): void {
    const { link, timeout, settings } = this.#options;
    if (this.#messages.length === 0) return;
    const now = performance.now();
    const [doubtfulSince = now] = this.#doubtful.values();
    const windowMs = Number(settings().duplicate_window ?? Number.POSITIVE_INFINITY) / 1_000_000;
    if (now - this.#began > timeout) this.abandon();
    else if (!link.isUp || now - doubtfulSince > windowMs * USABLE_WINDOW_RATIO) this.#sendAfter(MAX_RETRY_DELAY_MS);
    else void this.#attempt(++this.#attempts, now);
  }

  /** The server has dropped a message to this subject, so that no attempt with such a message is complete. */
  denied(subject: string): void {
    if (this.#messages.some((message) => message.subject === subject)) this.#end({ outcome: "denied", subject });
  }

  abandon(): void {
    this.#end({ outcome: this.#doubtful.size > 0 ? "unknown" : "refused" });
  }

  async #attempt(attempt: number, now: number): Promise<void> {
    const { guard } = this.#options;
    const known = guard?.highest ?? 0;
    const count = this.#messages.length;
    this.#sendAfter(this.#silenceMs());
    this.#doubtful.set(attempt, now);
    let ack: PubAck | undefined;
    try {
      ack = parsePubAck(await this.#write(attempt));
    } catch (error) {
      if (!isNoResponders(error)) return;
    }
    if (this.#messages.length === 0) return;
    // An answer without a body is a status: 503 without a leader, or 429 from an overloaded one.
    if (ack === undefined)
      this.#refused(attempt, { code: Code.noResponders, description: "no leader takes publishes" });
    else if (ack.isDuplicate || ack.error?.code === Code.batchDuplicate) this.#end({ outcome: "stored" });
    else if (ack.error !== undefined) this.#refused(attempt, ack.error);
    else this.#end({ outcome: guard?.mayConfirm(ack.seq, count, known) === false ? "unknown" : "stored" });
  }

  #write(attempt: number): Promise<string> {
    const { link, timeout } = this.#options;
    const prefix = `Nats-Batch-Id: ${this.#id}${attempt}\r\nNats-Batch-Sequence: `;
    for (let sequence = 1; ; sequence++) {
      const { subject, head, body } = this.#messages[sequence - 1] as Outgoing;
      const isLast = sequence === this.#messages.length;
      let lines = sequence === 1 ? `Nats-Msg-Id: ${this.#id}\r\n` : "";
      if (this.#isAtomic) lines += `${prefix}${sequence}\r\n${isLast ? "Nats-Batch-Commit: 1\r\n" : ""}`;
      const headers = withLines(head, lines);
      // A repeat is copied: it may still wait for the socket when an earlier attempt is answered and the bodies are freed.
      const payload = body.length === 1 && attempt === 1 ? (body[0] as Uint8Array) : Buffer.concat(body);
      if (isLast) return link.request(subject, payload, { headers, timeout, atOnce: true });
      link.wire.publish(subject, "", payload, headers);
    }
  }

  #refused(attempt: number, error: PubAckError): void {
    const { code, description } = error;
    // The leader is still storing an earlier attempt, and will answer that one.
    if (code === Code.duplicateInProcess) return;
    // A deposed leader reports its own pending writes as conflicts, while its successor stores the batch.
    const isUndecided = code === Code.wrongSequenceNow || wasInterrupted(code, description);
    if (!isUndecided) this.#doubtful.delete(attempt);
    // A later attempt may still succeed.
    if (attempt < this.#attempts) return;
    if (isTransient(code)) this.#listener.leaderless?.(description, performance.now() - this.#began);
    if (isUndecided || isBatchTransient(code, description)) {
      this.#sendAfter(this.#retryDelayMs);
      this.#retryDelayMs = Math.min(this.#retryDelayMs * 2, MAX_RETRY_DELAY_MS);
    } else if (this.#doubtful.size > 0 && code !== Code.wrongSequence) {
      // The server checks its limits before it looks for the id.
      this.#end({ outcome: "unknown", error });
    } else this.#end({ outcome: isFull(code, description) ? "full" : "refused", error });
  }

  #silenceMs(): number {
    let base = isReplicated(this.#options.settings()) ? REPLICATED_SILENCE_MS : MAX_SILENCE_MS;
    for (const { size } of this.#messages) base += SILENCE_PER_MESSAGE_MS + size * SILENCE_PER_BYTE_MS;
    return Math.min(base * 2 ** this.#doubtful.size, MAX_SILENCE_MS);
  }

  #sendAfter(delayMs: number): void {
    clearTimeout(this.#timer);
    const attempts = this.#attempts;
    // The answer may wait in the socket of a busy process.
    this.#timer = setTimeout(() => setImmediate(() => attempts === this.#attempts && this.send()), delayMs).unref();
  }

  #end(result: BatchResult): void {
    if (this.#messages.length === 0) return;
    this.#messages = [];
    clearTimeout(this.#timer);
    this.#listener.ended(result);
  }
}
