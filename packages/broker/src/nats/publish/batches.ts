/**
 * Publishes messages atomically: the stream stores all of them contiguously, or none (NATS ADR-50).
 *
 * A batch whose answer was lost is sent again under the same message id, by which JetStream detects a duplicate. So the outcome
 * is certain, as long as JetStream answers before the timeout.
 */
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Publication, PublishOutcome } from "../../core/ports/jetstream.ts";
import type { Log } from "../../logger.ts";
import { batchLimitOf, Code, isLeaderless, JetStreamError, wasInterrupted } from "../api/api.ts";
import type { Connection } from "../connection/connection.ts";
import { PropsHeader, toPayload } from "../consume/message.ts";
import { NO_PUB_ACK, type PubAck, parsePubAck } from "./pub-ack.ts";
import { isFull } from "./publisher.ts";

export interface BatchesOptions {
  /** The connection of the publishes, so that a batch is ordered after earlier ones. */
  readonly connection: Connection;
  /** How long the outcome may be uncertain, milliseconds. */
  readonly timeout: number;
  /** So many octets were refused because the stream is full. */
  full(octets: number): void;
  /** Resolves when the stream's messages are on the disk. */
  readonly sync?: (() => Promise<void>) | undefined;
  readonly log: Log;
}

/** The timeout of one attempt, and the delay between two. */
const ATTEMPT_TIMEOUT_MS = 5_000;
const RETRY_DELAY_MS = 100;

/** One attempt's answer: `again`: not stored, and it may work in a moment; `silent`: it may be stored. */
type Answer = PublishOutcome | "late" | "again" | "silent";

/** Errors after which the batch is sent again. The limit on concurrent batches has no code in some versions, only a text. */
const RETRIED_CODES: ReadonlySet<number> = new Set([Code.noResponders, Code.duplicateInProcess, Code.batchIncomplete]);
const TOO_MANY_BATCHES_TEXT = "too many inflight";

interface EncodedMessage {
  readonly subject: string;
  readonly head: Uint8Array;
  readonly payload: Uint8Array;
}

export class Batches {
  readonly #options: BatchesOptions;
  readonly #header: PropsHeader = new PropsHeader();
  /** Subjects of the batches under way that this login may not publish to. */
  readonly #denied: Set<string> = new Set<string>();
  #running = 0;

  constructor(options: BatchesOptions) {
    this.#options = options;
  }

  /** @throws JetStreamError if the server allows no batch of that many messages */
  async publish(messages: readonly Publication[]): Promise<PublishOutcome | "late"> {
    const { timeout } = this.#options;
    const id = randomBytes(12).toString("base64url");
    const end = Date.now() + timeout;
    let isCertain = true;
    this.#running++;
    try {
      for (;;) {
        const answer = await this.#attempt(messages, id);
        if (answer === "stored") return (await this.#options.sync?.().catch(() => "unknown" as const)) ?? answer;
        if (answer !== "again" && answer !== "silent") return answer;
        if (answer === "silent") isCertain = false;
        if (Date.now() + RETRY_DELAY_MS > end) return isCertain ? "refused" : "unknown";
        await sleep(RETRY_DELAY_MS, undefined, { ref: false });
      }
    } finally {
      if (--this.#running === 0) this.#denied.clear();
    }
  }

  /** The server does not permit publishing to that subject: it stores none of the batch. */
  denied(subject: string): void {
    if (this.#running > 0) this.#denied.add(subject);
  }

  async #attempt(messages: readonly Publication[], id: string): Promise<Answer> {
    const { connection, log } = this.#options;
    if (!connection.isUp) return "again";
    const encoded = this.#encode(messages, id);
    const large = encoded.find(({ head, payload }) => head.length + payload.length > connection.maxPayload);
    if (large !== undefined) {
      const size = large.head.length + large.payload.length;
      log.warn({}, `a batch has a message of ${size} octets, where NATS takes ${connection.maxPayload}`);
      return "refused";
    }
    const known = connection.guard?.highest ?? 0;
    const last = encoded.pop() as EncodedMessage;
    try {
      for (const { subject, head, payload } of encoded) connection.wire.publish(subject, "", payload, head);
      const options = { headers: last.head, timeout: ATTEMPT_TIMEOUT_MS, atOnce: true };
      const answer = await connection.request(last.subject, last.payload, options);
      const ack = parsePubAck(answer);
      if (ack === undefined) throw new Error(NO_PUB_ACK.description);
      const isNew = ack.error === undefined && !ack.isDuplicate;
      if (isNew && connection.guard?.mayConfirm(ack.seq, messages.length, known) === false) return "unknown";
      return this.#read(ack, messages);
    } catch (error) {
      if (error instanceof JetStreamError) throw error;
      if (messages.some(({ subject }) => this.#denied.has(subject))) return "denied";
      log.debug({ err: error }, "a batch of publishes was not answered; asking again");
      return "silent";
    }
  }

  #read({ error }: PubAck, messages: readonly Publication[]): Answer {
    if (error === undefined) return "stored";
    const { code: cause, description } = error;
    if (messages.some(({ subject }) => this.#denied.has(subject))) return "denied";
    // An earlier, unanswered attempt stored the batch: no other batch has its message id.
    if (cause === Code.batchDuplicate) return "stored";
    if (cause === Code.wrongSequence) return "late";
    // A deposed leader reports its own pending writes as conflicts, while its successor stores the batch.
    if (cause === Code.wrongSequenceNow || wasInterrupted(cause, description)) return "silent";
    if (isLeaderless(cause) || RETRIED_CODES.has(cause) || description.includes(TOO_MANY_BATCHES_TEXT)) return "again";
    if (Number.isFinite(batchLimitOf(description)))
      throw new JetStreamError(description, { code: cause, timeout: false });
    if (isFull(cause, description)) {
      this.#options.full(messages.reduce((sum, { body }) => body.reduce((all, { length }) => all + length, sum), 0));
      return "full";
    }
    this.#options.log.warn({}, `a batch of ${messages.length} publishes was refused: ${cause} ${description}`);
    return "refused";
  }

  /** Each message with the headers that make them a batch. */
  #encode(messages: readonly Publication[], id: string): EncodedMessage[] {
    const batch = randomBytes(12).toString("base64url");
    return messages.map(({ subject, properties, format, routed, body, first }, place) => {
      const lines = [`Nats-Batch-Id: ${batch}`, `Nats-Batch-Sequence: ${place + 1}`];
      if (place === 0) lines.push(`Nats-Msg-Id: ${id}`);
      if (first) lines.push("Nats-Expected-Last-Subject-Sequence: 0");
      if (place === messages.length - 1) lines.push("Nats-Batch-Commit: 1");
      const block = this.#header.block(properties, format, routed);
      const more = Buffer.from(`${lines.join("\r\n")}\r\n\r\n`, "latin1");
      // Before the empty line that ends the block.
      const head = Buffer.concat([block.subarray(0, block.length - 2), more]);
      return { subject, head, payload: Buffer.concat(toPayload(properties, body, routed)) };
    });
  }
}
