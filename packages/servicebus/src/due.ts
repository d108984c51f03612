// Forwards the messages that arrive for an entity which keeps none (a topic, or a forwarding queue): scheduled messages
// that are due, and those that other NATS clients write there. One consumer serves all entities and gateways. It is
// read ahead, and the entities take turns, so that the backlog of one does not delay the others.

import type { Pull } from "@amqp/core/ports";
import type { Delivery, DeliverySink } from "@amqp/jetstream/internal";
import { TaskStatus, untilDone } from "@amqp/jetstream/util";
import { type Backoff, backoffMs } from "@amqp/util";
import { DueBacklog, type DueMessage } from "./due-backlog.ts";
import { readMessage, withId } from "./message.ts";
import { StorageFullError } from "./nats/admission.ts";
import type { NewMessage } from "./nats/batches.ts";
import type { Store } from "./nats/store.ts";
import { Records } from "./queue/records.ts";
import { routed, type Target } from "./queue/target.ts";

const CONSUMER = "$due";
const CONTESTED_TEXT = "another gateway has received the same message";
/** How long a gateway may take for a message before another gateway receives it. */
const ACK_WAIT_MS = 30_000;
const MAX_PULL_MESSAGES = 1_000;
/** Waiting messages are kept without their bodies. */
const MAX_WAITING_MESSAGES = 50_000;
/** The messages of one turn share their round trips to NATS. */
const TURN_MESSAGES = 100;
const TURN_BYTES: number = 1024 * 1024;
/** A copy is stored before its message is deleted, so a turn takes at most this part of the reserve. */
const TURN_RESERVE_RATIO: number = 1 / 8;
const REOPEN_DELAY_MS = 500;
/** Short enough for a message that NATS has refused to follow within 30 seconds of room appearing. */
const REDELIVERY_BACKOFF: Backoff = { delayMs: 1_000, maxDelayMs: 20_000 };

/** The entities, as far as due messages need them. */
export interface DueTargets {
  /** The entity whose messages are published on that subject. */
  find(subject: string): Target | undefined;
  /** Changes with any entity. */
  version(): number;
}

export class DueMessages implements DeliverySink {
  readonly #store: Store;
  readonly #status: TaskStatus;
  readonly #records: Records;
  readonly #targets: DueTargets;
  readonly #backlog: DueBacklog;
  #pull: Pull | undefined;
  #isClosed: boolean = false;
  /** The waiting messages by subject, in the order of the subjects' turns, and then by sequence. */
  readonly #waiting: Map<string, Map<number, DueMessage>> = new Map();
  #waitingCount = 0;
  #requested = 0;
  /** Undefined while no message waits. */
  #sending: Promise<void> | undefined;

  constructor(store: Store, targets: DueTargets) {
    this.#store = store;
    this.#status = new TaskStatus({
      name: "servicebus-schedule",
      failure: "scheduled messages could not be enqueued",
      log: store.log,
    });
    this.#targets = targets;
    this.#backlog = new DueBacklog(store, {
      resume: (message) => this.#enqueue(message),
      routingVersion: targets.version,
    });
    this.#records = new Records(store, `${store.root}.${CONSUMER}.r`);
  }

  async open(): Promise<void> {
    await this.#store.consumers.open(CONSUMER, `${this.#store.root}.*.m.due`, ACK_WAIT_MS);
    if (this.#isClosed) return;
    this.#pull = this.#store.consumers.pull(CONSUMER, this);
    this.#requested = 0;
    this.#refill();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#pull?.drain();
    await this.#sending;
    for (const { ackSubject } of this.#backlog.takeAll()) this.#store.consumers.nak(ackSubject);
    for (const lane of this.#waiting.values())
      for (const { ackSubject } of lane.values()) this.#store.consumers.nak(ackSubject);
  }

  /** Implements `DeliverySink`: queues a message that is due. */
  message({ sequence, attempts, subject, ackSubject, body }: Delivery): void {
    this.#backlog.delete(sequence);
    this.#enqueue({ sequence, attempts, subject, ackSubject, bytes: body.length, restarts: this.#store.restarts });
    this.#requested = Math.max(0, this.#requested - 1);
    this.#refill();
  }

  #enqueue(message: DueMessage): void {
    const lane = this.#waiting.get(message.subject) ?? new Map<number, DueMessage>();
    if (!lane.has(message.sequence)) this.#waitingCount++;
    this.#waiting.set(message.subject, lane.set(message.sequence, message));
    this.#sending ??= Promise.resolve().then(() => this.#sendAll());
  }

  /** Implements `DeliverySink`: accounts for a pull that has ended. */
  ended(missing: number, why: string): void {
    const pull = this.#pull;
    this.#requested = Math.max(0, this.#requested - missing);
    if (why !== "gone") this.#refill();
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
      log: this.#store.log,
      delayMs: REOPEN_DELAY_MS,
      isWanted: (): boolean => !this.#isClosed,
    };
    await untilDone(task, () => this.open());
  }

  #refill(): void {
    if (this.#isClosed || this.#requested > MAX_PULL_MESSAGES / 2 || this.#waitingCount >= MAX_WAITING_MESSAGES) return;
    const count = MAX_PULL_MESSAGES - this.#requested;
    this.#requested += count;
    this.#pull?.request(count, /* wait */ true);
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.size > 0 && !this.#isClosed) {
      // A server that was started again hands the others out again.
      const turn = this.#nextTurn().filter(({ restarts }) => restarts === this.#store.restarts);
      const plans = await Promise.all(
        turn.map((message) => this.#plan(message).catch((error: unknown) => this.#failed(message, error))),
      );
      const sending: Promise<void>[] = [];
      for (const [index, message] of turn.entries()) {
        const messages = plans[index];
        if (messages === undefined) continue;
        sending.push(this.#send(message, messages).catch((error: unknown) => this.#failed(message, error)));
      }
      await Promise.all(sending);
      this.#refill();
    }
    this.#sending = undefined;
  }

  /** Takes an equal share of the first messages of each entity. */
  #nextTurn(): readonly DueMessage[] {
    const turn: DueMessage[] = [];
    const maxBytes = Math.min(TURN_BYTES, this.#store.admission.reserveBytes * TURN_RESERVE_RATIO);
    let bytes = 0;
    // An entity that has more messages is appended again, so the loop returns to it.
    for (const [subject, lane] of this.#waiting) {
      const [message] = lane.values();
      if (message === undefined || turn.length === TURN_MESSAGES || bytes > maxBytes) break;
      turn.push(message);
      bytes += message.bytes;
      lane.delete(message.sequence);
      this.#waiting.delete(subject);
      if (lane.size > 0) this.#waiting.set(subject, lane);
    }
    this.#waitingCount -= turn.length;
    return turn;
  }

  /**
   * The copies and the record to store. Undefined if the message waits for room, or its entity is not in the file any
   * more: it then comes again.
   */
  async #plan(due: DueMessage): Promise<readonly NewMessage[] | undefined> {
    const { sequence, attempts, subject } = due;
    const record = await (attempts > 1 ? this.#records.read(sequence) : this.#records.readIfKnown(sequence));
    await this.#store.catchUp();
    const target = this.#targets.find(subject);
    if (target === undefined) return undefined;
    if (record?.state === "moved") return [];
    if (this.#backlog.isInUse && (await this.#joinsBacklog(due, target))) return undefined;
    // The intent fences the batch of a gateway that received the message earlier: see records.ts.
    const intent = await this.#records.writeIntent(sequence, 0, record, {});
    if (intent === undefined) throw new Error(CONTESTED_TEXT);
    const stored = await this.#store.getOrProveGone(sequence);
    if (stored === undefined) return [];
    const message = withId(readMessage(stored.payload));
    const copies = routed((route) => target.copies(message, route));
    if (copies.length === 0) this.#store.discarded(subject, { reason: "unroutable", message });
    return copies.length === 0 ? [] : [...copies, this.#records.toMoved(sequence, intent, { stored })];
  }

  /**
   * Puts a message with several copies behind those that wait for room. It gets no intent yet, because those would fill
   * the reserve.
   */
  async #joinsBacklog(due: DueMessage, target: Target): Promise<boolean> {
    const stored = due.neededBytes === undefined ? await this.#store.get({ seq: due.sequence }) : undefined;
    const copies = stored === undefined ? [] : target.copies(readMessage(stored.payload));
    if (copies.length > 1) this.#backlog.add({ ...due, neededBytes: this.#store.admission.roomFor(copies) });
    return copies.length > 1;
  }

  async #send(due: DueMessage, messages: readonly NewMessage[]): Promise<void> {
    const { sequence } = due;
    try {
      if ((await this.#store.append(messages, { kind: "forward" })) === undefined) throw new Error(CONTESTED_TEXT);
    } catch (error) {
      if (!(error instanceof StorageFullError)) throw error;
      this.#backlog.add({ ...due, neededBytes: this.#store.admission.roomFor(messages) });
      return;
    }
    await this.#store.remove(sequence);
    await this.#records.remove(sequence);
    this.#status.succeeded();
  }

  #failed({ subject, ackSubject, attempts }: DueMessage, error: unknown): undefined {
    this.#store.log.warn({ err: error, subject }, "a due message could not be enqueued, and will be retried");
    this.#status.failed(error);
    this.#store.consumers.nak(ackSubject, backoffMs(REDELIVERY_BACKOFF, attempts));
  }
}
