/** Stores delayed messages, after the leader has created their stream and begun to watch it. */
import type { Log } from "../logger.ts";
import type { DelayStream, PublishSink } from "../ports/jetstream.ts";
import { type Delayed, encodeDelayed, isRetry, LATEST_DUE_AT } from "./delayed.ts";
import type { Wait } from "./waiting-publishes.ts";

/** How long delayed messages are refused after their stream could not be created. */
const RETRY_DELAY_MS = 2_000;

export class Delays {
  readonly #stream: () => DelayStream;
  readonly #open: () => Promise<unknown>;
  readonly #log: Log;
  #state: "closed" | "failed" | DelayStream | Promise<unknown> = "closed";
  #order = 0;

  constructor(stream: () => DelayStream, open: () => Promise<unknown>, log: Log) {
    this.#stream = stream;
    this.#open = open;
    this.#log = log;
  }

  get isFull(): boolean {
    return this.#opened?.isFull === true;
  }

  /** The promise to await before {@link store}, if any. */
  ready(): Wait | undefined {
    if (this.#state === "closed") this.#state = this.#opening();
    return this.#state instanceof Promise ? this.#state : undefined;
  }

  store({ address, content }: Delayed, sink: PublishSink, tag: number): void {
    const dueAt = Math.min(address.dueAt, LATEST_DUE_AT);
    const payload = encodeDelayed({ address: { ...address, dueAt, order: ++this.#order }, content });
    if (this.#opened === undefined) queueMicrotask(() => sink.published(tag, "refused"));
    else
      this.#opened.schedule(
        dueAt,
        payload,
        sink,
        tag,
        address.isDeadLetter === true || isRetry(address) ? undefined : content,
      );
  }

  get #opened(): DelayStream | undefined {
    return typeof this.#state === "string" || this.#state instanceof Promise ? undefined : this.#state;
  }

  async #opening(): Promise<void> {
    try {
      await this.#open();
      this.#state = this.#stream();
    } catch (err) {
      this.#log.error({ err }, "delayed messages are refused: their stream could not be created");
      this.#state = "failed";
      setTimeout(() => {
        this.#state = "closed";
      }, RETRY_DELAY_MS).unref();
    }
  }
}
