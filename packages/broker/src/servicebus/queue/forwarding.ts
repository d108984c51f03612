// Decides where a queue's incoming messages are stored, and republishes stored messages that would otherwise be stranded:
// those enqueued before forwarding was set, and those that the consumer has skipped.
import { fields, type Message } from "@amqp/codec10";
import { TRANSFER_SUFFIX } from "../entities/addresses.ts";
import type { QueueOptions } from "../entities/description.ts";
import { MAX_FORWARD_HOPS } from "../entities/forwarding.ts";
import type { Target } from "../entities/target.ts";
import { readMessage, toDeadLetter } from "../message.ts";
import { type NewMessage, ttlHeader } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import type { Records } from "./records.ts";

/** The record of a republished message must outlive another replica's attempt to republish the same message. */
const MOVED_RECORD_TTL_MS = 3_600_000;

/** The members of `Queue` that forwarding uses. */
interface ForwardingQueue extends Target {
  readonly options: QueueOptions;
  readonly deadLetters: Target | undefined;
  readonly transferDeadLetters: Target | undefined;
  readonly subject: string;
  readonly records: Records;
  readonly active: string;
}

interface ForwardingContext {
  readonly store: Store;
  find(path: string): Target | undefined;
}

export class Forwarding {
  readonly #queue: ForwardingQueue;
  readonly #store: Store;
  readonly #context: ForwardingContext;
  /** The last pass did not finish, or scheduled messages may have become active since. */
  #mayForward = false;
  /** Highest sequence already checked for skipped messages. */
  #checkedSequence = 0;

  constructor(queue: ForwardingQueue, context: ForwardingContext) {
    this.#queue = queue;
    this.#store = context.store;
    this.#context = context;
  }

  /** The path of the forwarding target, if any. */
  get target(): string | undefined {
    const { deadLetters, options, subject } = this.#queue;
    if (deadLetters !== undefined) return options.forwardTo;
    return subject.endsWith(TRANSFER_SUFFIX) ? undefined : options.forwardDeadLettersTo;
  }

  /** The copies to store for a message that has been forwarded `hops` times. */
  route(message: Message, hops: number): readonly NewMessage[] {
    const forward = this.target;
    if (forward === undefined) return [{ subject: this.#queue.active, payload: message.octets }];
    const target = this.#context.find(forward);
    if (target !== undefined && hops < MAX_FORWARD_HOPS) return target.copies(message, hops + 1);
    // A dead letter that cannot be forwarded stays in its dead-letter queue.
    if (this.#queue.deadLetters === undefined) return [{ subject: this.#queue.active, payload: message.octets }];
    const [reason, description] =
      target === undefined
        ? ["ForwardingTargetNotFound", `The entity '${forward}' does not exist or is disabled.`]
        : ["MaxTransferHopCountExceeded", `The message was forwarded ${hops} times before.`];
    return this.undeliverable(message, reason, description, hops, this.#queue.transferDeadLetters);
  }

  /** The dead letter to store for a message that cannot be enqueued. The reason is omitted if it does not fit. */
  undeliverable(
    message: Message,
    reason: string,
    description: string,
    hops: number,
    into: Target = this.#queue.deadLetters ?? this.#queue,
  ): readonly NewMessage[] {
    const why = fields({ DeadLetterReason: reason, DeadLetterErrorDescription: description });
    const letter = toDeadLetter(message, this.#queue.name, 0, why);
    return into.copies(letter.octets.length > this.#store.largest ? message : letter, hops);
  }

  /**
   * Forwards, in order, the messages that were enqueued before ForwardTo was set. Messages scheduled before then arrive
   * later, so {@link forwardPending} repeats the pass while any remain, and after a failure.
   */
  async forwardAll(): Promise<void> {
    this.#mayForward = false;
    const target = this.target;
    if (target === undefined) return;
    let isDone = false;
    try {
      if (this.#context.find(target) === undefined) return;
      const scheduled = await this.#store.subjects(`${this.#queue.scheduled}.*`);
      await this.#republish(1, Number.POSITIVE_INFINITY);
      isDone = scheduled.size === 0;
    } finally {
      this.#mayForward ||= !isDone;
    }
  }

  async forwardPending(): Promise<void> {
    if (this.#mayForward) await this.forwardAll();
  }

  /**
   * Republishes unsettled messages that the consumer has skipped, which happens when a server is killed twice within seconds
   * (15 of 580,000 messages under 90 kills). Settled messages are deleted and deferred ones have a record, so any other
   * message below the ack floor would never be delivered.
   */
  async recoverSkipped(consumer: string): Promise<void> {
    const floor = await this.#store.consumers.ackFloor(consumer);
    if (floor > this.#checkedSequence) await this.#republish(this.#checkedSequence + 1, floor);
    this.#checkedSequence = Math.max(floor, this.#checkedSequence);
  }

  /** A recreated consumer may skip any message, so the next recovery starts from the beginning. */
  resetRecovery(): void {
    this.#checkedSequence = 0;
  }

  /** Replaces each message, unless deferred, with a new copy. If several replicas try, only one succeeds. */
  async #republish(from: number, to: number): Promise<void> {
    for (let next = from; next <= to; ) {
      const messages = await this.#store.browse(this.#queue.active, next, 100);
      if (messages.length === 0) return;
      for (const { sequence } of messages) {
        if (sequence > to) return;
        next = sequence + 1;
        // Read the record first, because it is deleted after the message.
        const record = await this.#queue.records.read(sequence);
        // Browsing may read from a lagging follower; the leader knows whether the message still exists.
        const stored = await this.#store.get({ seq: sequence });
        if (stored === undefined || record?.state === "deferred") continue;
        if (record?.state !== "moved") {
          const moved = this.#queue.records.toMoved(sequence, record);
          const headers = { ...moved.headers, "Nats-TTL": ttlHeader(MOVED_RECORD_TTL_MS) };
          await this.#store.append([{ ...moved, headers }, ...this.#queue.copies(readMessage(stored.payload))]);
        }
        await this.#store.remove(sequence);
      }
    }
  }
}
