// Forwards the messages that arrive for an entity which keeps none (a topic, or a forwarding queue): scheduled messages that are
// due, and those that other NATS clients write there. One consumer serves all entities and replicas.

import type { Pull, PulledMessage, PullSink } from "../core/ports/jetstream.ts";
import type { Log } from "../logger.ts";
import { TaskStatus, untilDone } from "../util/background.ts";
import { type Backoff, backoffMs } from "../util/retry.ts";
import type { Target } from "./entities/target.ts";
import { readMessage, withId } from "./message.ts";
import type { NewMessage } from "./nats/batches.ts";
import type { Store } from "./nats/store.ts";
import { type MessageRecord, Records } from "./queue/records.ts";

const CONSUMER = "$due";
const CONTESTED_TEXT = "another gateway has received the same message";
/** How long a replica may take for a message before another replica receives it. */
const ACK_WAIT_MS = 30_000;
const MAX_PULL_MESSAGES = 50;
const REOPEN_DELAY_MS = 500;
const REDELIVERY_BACKOFF: Backoff = { delayMs: 1_000, maxDelayMs: 600_000 };

export class DueMessages implements PullSink {
  readonly #store: Store;
  readonly #log: Log;
  readonly #status: TaskStatus;
  readonly #records: Records;
  /** The entity whose messages are published on that subject. */
  readonly #find: (subject: string) => Target | undefined;
  #pull: Pull | undefined;
  #isClosed: boolean = false;
  #latest: Promise<void> = Promise.resolve();

  constructor(store: Store, log: Log, find: (subject: string) => Target | undefined) {
    this.#store = store;
    this.#log = log;
    this.#status = new TaskStatus({
      name: "servicebus-schedule",
      failure: "scheduled messages could not be enqueued",
      log,
    });
    this.#find = find;
    this.#records = new Records(store, `${store.root}.${CONSUMER}.r`);
  }

  async open(): Promise<void> {
    await this.#store.consumers.open(CONSUMER, `${this.#store.root}.*.m.due`, ACK_WAIT_MS);
    if (this.#isClosed) return;
    this.#pull = this.#store.consumers.pull(CONSUMER, this);
    this.#pull.request(MAX_PULL_MESSAGES, true);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#pull?.drain();
    await this.#latest;
  }

  /** PullSink. */
  message(message: PulledMessage): void {
    const { restarts } = this.#store;
    // One after the other, to keep their order.
    this.#latest = this.#latest
      // A server that was started again hands it out again.
      .then(() => (restarts === this.#store.restarts ? this.#send(message) : undefined))
      .catch((error: unknown) => {
        this.#log.warn({ err: error, subject: message.subject }, "a message that is due is sent on later");
        this.#status.failed(error);
        this.#store.consumers.nak(message.ackSubject, backoffMs(REDELIVERY_BACKOFF, message.attempts));
      })
      .then(() => this.#pull?.request(1, true));
  }

  /** PullSink. */
  ended(missing: number, why: string): void {
    const pull = this.#pull;
    if (why !== "gone") pull?.request(missing, true);
    else if (pull !== undefined) {
      this.#pull = undefined;
      void pull.drain().then(() => this.#reopen());
    }
  }

  /** The consumer was deleted, or a restarted server could not load it. */
  async #reopen(): Promise<void> {
    const task = {
      name: "servicebus-schedule-consumer",
      failure: "the consumer of scheduled messages could not be created",
      log: this.#log,
      delayMs: REOPEN_DELAY_MS,
      isWanted: (): boolean => !this.#isClosed,
    };
    await untilDone(task, () => this.open());
  }

  async #send({ sequence, attempts, subject, body }: PulledMessage): Promise<void> {
    const record = attempts > 1 ? await this.#records.read(sequence) : undefined;
    const target = this.#find(subject);
    if (target === undefined) return; // its entity is not in the file any more: it comes again
    const copies = record?.state === "moved" ? [] : target.copies(withId(readMessage(body)));
    if (copies.length > 0) await this.#storeOnce(sequence, copies, record);
    await this.#store.remove(sequence);
    await this.#records.remove(sequence);
    this.#status.succeeded();
  }

  /** The intent fences the batch of a replica that received the message earlier: see records.ts. */
  async #storeOnce(sequence: number, copies: readonly NewMessage[], record: MessageRecord | undefined): Promise<void> {
    const intent = await this.#records.writeIntent(sequence, 0, record, {});
    if (intent === undefined) throw new Error(CONTESTED_TEXT);
    if ((await this.#store.getOrProveGone(sequence)) === undefined) return;
    const all = [...copies, this.#records.toMoved(sequence, intent)];
    // Nearly always one batch.
    for (let from = 0, size = this.#store.maxBatchMessages; from < all.length; from += size) {
      if ((await this.#store.append(all.slice(from, from + size))) === undefined) throw new Error(CONTESTED_TEXT);
    }
  }
}
