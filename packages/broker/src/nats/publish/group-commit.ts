/**
 * Group commit, for a server that syncs every write to disk: the publishes that arrive while one group is being stored are
 * sent as one atomic batch (NATS ADR-50), which the server syncs as a whole.
 *
 * One group is under way at a time, so a refused batch can be repeated as single publishes before anything overtakes it.
 * Waiting publishes are already in the publisher's window, and share its timeouts.
 */
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import type { Connection } from "../connection/connection.ts";
import { HEADER_LIMIT } from "../consume/message.ts";
import type { InFlight, Publish } from "./in-flight.ts";

/** A smaller batch costs the server more than a sync for each message. */
const BATCH_MIN_MESSAGES = 16;
/** Half of the server's limit: clients refill their windows while the other half is stored. */
const BATCH_MAX_MESSAGES = 500;
const BATCH_MAX_BYTES: number = 4 * 1024 * 1024;
/** An upper bound for the headers that make a message part of a batch. */
export const BATCH_HEADER_BYTES = 100;
/** No batches for this long after one failed: a full stream or a missing permission would fail the next one too. */
const FAILURE_COOLDOWN_MS = 1_000;

export interface GroupCommitOptions {
  readonly link: Connection;
  readonly inbox: string;
  readonly inFlight: InFlight;
  /** Sends one publish with a reply subject of its own. */
  sendSingle(publish: Publish): void;
}

export class GroupCommit {
  readonly #options: GroupCommitOptions;
  /** Publishes, and between them the callbacks of {@link inOrder}. */
  #waiting: (Publish | (() => void))[] = [];
  /** The batch under way; empty if the group was sent singly. */
  #batch: readonly Publish[] = [];
  /** The number of the publish whose answer ends the group. */
  #last = 0;
  #singlesUntil = 0;
  #maxMessages: number = BATCH_MAX_MESSAGES;
  #isScheduled: boolean = false;

  constructor(options: GroupCommitOptions) {
    this.#options = options;
  }

  add(publish: Publish): void {
    this.#waiting.push(publish);
    this.schedule();
  }

  /** Calls `send` after the publishes added so far, and before later ones. */
  inOrder(send: () => void): void {
    this.#waiting.push(send);
    this.schedule();
  }

  /** Sends the next group if the last one has ended, once the sockets of this turn have been read. */
  schedule(): void {
    if (this.#isScheduled || this.#waiting.length === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      while (this.#waiting.length > 0 && this.#options.inFlight.find(this.#last) === undefined) this.#sendNext();
    });
  }

  /** If that publish commits the batch under way, ends the batch and returns its unanswered publishes. */
  takeBatch(number: number): readonly Publish[] | undefined {
    if (number !== this.#last || this.#batch.length === 0) return undefined;
    const batch = this.#batch.filter((publish) => this.#isUnanswered(publish));
    this.#batch = [];
    return batch;
  }

  /** Keeps later batches within the server's limit. */
  limitTo(messages: number): void {
    this.#maxMessages = Math.min(this.#maxMessages, messages);
  }

  /** A batch failed: sends these publishes of it singly, so that each gets its own answer. */
  fallBack(publishes: readonly Publish[]): void {
    this.#singlesUntil = performance.now() + FAILURE_COOLDOWN_MS;
    this.#sendSingly(publishes);
  }

  /** Removes and returns the publishes that have not been sent. */
  takeWaiting(): readonly Publish[] {
    const waiting = this.#waiting;
    this.#waiting = waiting.filter((each) => typeof each === "function");
    this.schedule();
    return waiting.filter((each) => typeof each !== "function").filter((publish) => this.#isUnanswered(publish));
  }

  #sendNext(): void {
    this.#batch = [];
    const count = this.#batchable();
    const group: Publish[] = [];
    for (const each of this.#waiting.splice(0, Math.max(1, count))) {
      if (typeof each === "function") each();
      else if (this.#isUnanswered(each)) group.push(each);
    }
    if (group.length < BATCH_MIN_MESSAGES || performance.now() < this.#singlesUntil) this.#sendSingly(group);
    else this.#sendBatch(group);
  }

  /** How many of the first waiting publishes fit into one batch. */
  #batchable(): number {
    const { maxPayload } = this.#options.link;
    let [count, bytes] = [0, 0];
    for (const each of this.#waiting) {
      if (typeof each === "function" || count === this.#maxMessages || bytes >= BATCH_MAX_BYTES) break;
      if (each.size + BATCH_HEADER_BYTES > maxPayload || each.head.length + BATCH_HEADER_BYTES > HEADER_LIMIT) break;
      count++;
      bytes += each.size;
    }
    return count;
  }

  #sendSingly(publishes: readonly Publish[]): void {
    for (const publish of publishes) {
      this.#last = publish.number;
      this.#options.sendSingle(publish);
    }
  }

  #sendBatch(batch: readonly Publish[]): void {
    const { link, inbox } = this.#options;
    const prefix = `Nats-Batch-Id: ${randomBytes(9).toString("base64url")}\r\nNats-Batch-Sequence: `;
    let sequence = 0;
    try {
      for (const { subject, head, body, number } of batch) {
        const commits = ++sequence === batch.length;
        const lines = `${prefix}${sequence}\r\n${commits ? "Nats-Batch-Commit: 1\r\n" : ""}\r\n`;
        // The lines replace the empty line that ends the header block.
        const block = Buffer.allocUnsafe(head.length - 2 + lines.length);
        block.set(head);
        block.write(lines, head.length - 2, "latin1");
        const payload = body.length === 1 ? (body[0] as Uint8Array) : Buffer.concat(body);
        link.wire.publish(subject, commits ? `${inbox}${number}` : "", payload, block);
        this.#last = number;
      }
      this.#batch = batch;
    } catch {
      // The commit was not sent. The single publishes report the cause.
      this.fallBack(batch);
    }
  }

  #isUnanswered(publish: Publish): boolean {
    return this.#options.inFlight.find(publish.number) === publish;
  }
}
