/** Publishes the messages of transactions. The stream stores all messages of one contiguously, or none. */
import type { Publication, PublishOutcome } from "../../core/ports/jetstream.ts";
import type { Log } from "../../logger.ts";
import { batchLimitOf, Code, JetStreamError } from "../api/api.ts";
import type { Outgoing } from "../connection/wire.ts";
import { PropsHeader, toPayload } from "../consume/message.ts";
import { BATCH_HEADER_BYTES, Batch, type BatchOptions, type BatchResult, withLines } from "./batch.ts";

export interface BatchesOptions extends BatchOptions {
  /** So many bytes were refused because the stream is full. */
  full(bytes: number): void;
  /** Resolves when the stream's messages are on the disk. */
  readonly sync?: (() => Promise<void>) | undefined;
  readonly log: Log;
}

export class Batches {
  /** The transactions that JetStream has not answered yet. */
  readonly #running: Set<Batch> = new Set();
  readonly #options: BatchesOptions;
  readonly #header: PropsHeader = new PropsHeader();

  constructor(options: BatchesOptions) {
    this.#options = options;
  }

  /** @throws JetStreamError if the server allows no batch of that many messages */
  async publish(publications: readonly Publication[]): Promise<PublishOutcome | "late"> {
    const { link, log, sync } = this.#options;
    const messages = publications.map((each) => this.#encode(each));
    const large = messages.find(({ size }) => size + BATCH_HEADER_BYTES > link.maxPayload);
    if (large !== undefined) {
      log.warn(
        {},
        `a batch has a message of ${large.size + BATCH_HEADER_BYTES} octets, where NATS takes ${link.maxPayload}`,
      );
      return "refused";
    }
    const { promise, resolve: ended } = Promise.withResolvers<BatchResult>();
    const batch = new Batch(this.#options, messages, true, { ended });
    this.#running.add(batch);
    batch.send();
    const { outcome, error } = await promise;
    this.#running.delete(batch);
    if (outcome === "stored") return (await sync?.().catch(() => "unknown" as const)) ?? outcome;
    if (error === undefined) return outcome;
    const { code, description } = error;
    if (code === Code.wrongSequence) return "late";
    if (Number.isFinite(batchLimitOf(description))) throw new JetStreamError(description, { code, timeout: false });
    if (outcome === "full") this.#options.full(messages.reduce((sum, { size }) => sum + size, 0));
    else log.warn({}, `a batch of ${messages.length} publishes was refused: ${code} ${description}`);
    return outcome;
  }

  up(): void {
    for (const batch of this.#running) batch.send();
  }

  elected(): void {
    this.up();
  }

  denied(subject: string): void {
    for (const batch of this.#running) batch.denied(subject);
  }

  #encode({ subject, properties, format, routed, body: content, first }: Publication): Outgoing {
    const block = this.#header.block(properties, format, routed);
    const head = first ? withLines(block, "Nats-Expected-Last-Subject-Sequence: 0\r\n") : block;
    const body = toPayload(properties, content, routed);
    return { subject, head, body, size: body.reduce((sum, { length }) => sum + length, head.length) };
  }
}
