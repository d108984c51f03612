// Decides where a queue's incoming messages are stored, and republishes stored messages that would otherwise be
// stranded: those enqueued before forwarding was set, dead letters whose target was away, and those that the consumer
// has skipped.

import { fields, type Message } from "@amqp/codec10";
import { TRANSFER_SUFFIX, withoutNamespace } from "../descriptions/addresses.ts";
import { MAX_FORWARD_HOPS } from "../descriptions/forwarding.ts";
import { readMessage, toDeadLetter, withProperties } from "../message.ts";
import { type NewMessage, ttlHeader } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import { withFitting } from "./cut-details.ts";
import { type DeadLetterReason, sessionFailure } from "./dead-letter-reason.ts";
import type { PlannedQueue } from "./settlement-plans.ts";
import { type Route, routed, type Target } from "./target.ts";

/** The record of a republished message must outlive another gateway's attempt to republish the same message. */
const MOVED_RECORD_TTL_MS = 3_600_000;

const HOP_LIMIT_REASON = "MaxTransferHopCountExceeded";

/** A stored dead letter cannot be forwarded yet. */
class NotForwarded extends Error {}

/** The members of `Queue` that forwarding uses. */
interface ForwardingQueue extends Omit<Target, "options">, PlannedQueue {
  readonly transferDeadLetters: Target | undefined;
}

export interface QueueContext {
  readonly store: Store;
  /** Finds a forwarding target; undefined if the entity does not exist or is disabled. */
  find(path: string): Target | undefined;
}

export class Forwarding {
  readonly #queue: ForwardingQueue;
  readonly #store: Store;
  readonly #context: QueueContext;
  /** The last pass did not finish, or scheduled messages may have become active since. */
  #mayForward = false;
  /** Resolves when the passes started so far have ended. */
  #passes: Promise<unknown> = Promise.resolve();
  /** Highest sequence already checked for skipped messages. */
  #checkedSequence = 0;

  constructor(queue: ForwardingQueue, context: QueueContext) {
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

  /** Resolves when the stored messages that can be forwarded now have left. Never rejects. */
  get settled(): Promise<unknown> {
    return this.#passes;
  }

  /** The copies to store for a message that arrives at this queue. */
  route(message: Message, route: Route): readonly NewMessage[] {
    const path = this.target;
    const kept = [{ subject: this.#queue.active, payload: message.octets }];
    if (path === undefined) return kept;
    const isDeadLetter = this.#queue.deadLetters === undefined;
    // The dead letter of a message that has used up its hops gets one more.
    const sent = this.#send(message, path, route, MAX_FORWARD_HOPS + (isDeadLetter ? 1 : 0));
    if ("length" in sent) return sent;
    if (!isDeadLetter) return this.undeliverable(message, sent, route);
    if (sent.reason === HOP_LIMIT_REASON) route.onHopLimit?.();
    return kept;
  }

  /** The copies to store for a message that a client sends via this queue to the entity at `path`. */
  transfer(message: Message, path: string, route: Route): readonly NewMessage[] {
    const sent = this.#send(message, path, route, MAX_FORWARD_HOPS);
    return "length" in sent ? sent : this.undeliverable(message, sent, route, this.#queue.transferDeadLetters);
  }

  /** The target's copies, or the reason why it cannot take the message. */
  #send(message: Message, path: string, route: Route, maxHops: number): readonly NewMessage[] | DeadLetterReason {
    const { hops, claimRoom } = route;
    if (hops >= maxHops)
      return { reason: HOP_LIMIT_REASON, description: `The message was forwarded ${hops} times before.` };
    const target = this.#context.find(path);
    if (target === undefined) {
      const description = `The entity '${withoutNamespace(path)}' does not exist or is disabled.`;
      return { reason: "ForwardingTargetNotFound", description };
    }
    const failure = target.refuses(message) === undefined ? undefined : sessionFailure(message);
    if (failure !== undefined) return failure;
    const copies = target.copies(message, { ...route, hops: hops + 1 });
    if (claimRoom(target.due, copies)) return copies;
    return {
      reason: "ForwardingTargetFull",
      description: `The entity '${target.name}' has reached its MaxSizeInMegabytes.`,
    };
  }

  /** The dead letter to store for a message that cannot be enqueued. The reason is cut if it does not fit. */
  undeliverable(
    message: Message,
    { reason, description }: DeadLetterReason,
    route: Route,
    into: Target = this.#queue.deadLetters ?? this.#queue,
  ): readonly NewMessage[] {
    const why = fields({ DeadLetterReason: reason, DeadLetterErrorDescription: description });
    const letter = withFitting(why, this.#store.largest, (each) => toDeadLetter(message, this.#queue.name, 0, each));
    const [first, ...others] = into.copies(letter ?? message, route);
    if (first === undefined) return [];
    // The copies may be planned several times, but are stored once.
    const onStored = (sequence: number): void => {
      this.#store.discarded(this.#queue.active, { reason: "undeliverable", outcome: "dead_lettered", message });
      first.onStored?.(sequence);
    };
    return [{ ...first, onStored }, ...others];
  }

  /**
   * Forwards the stored messages in order. Messages scheduled before ForwardTo was set arrive later, so
   * {@link forwardPending} repeats the pass while any remain, and after a failure.
   */
  forwardAll(): Promise<void> {
    const pass = this.#passes.then(() => this.#forwardAll());
    this.#passes = pass.catch(() => undefined);
    return pass;
  }

  async #forwardAll(): Promise<void> {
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

  /** Any gateway may have left a dead letter here, so a dead-letter queue is always checked. */
  async forwardPending(): Promise<void> {
    const { deadLetters, active } = this.#queue;
    const hasDeadLetters =
      deadLetters === undefined && this.target !== undefined && (await this.#store.first(active)) !== undefined;
    if (this.#mayForward || hasDeadLetters) await this.forwardAll();
  }

  /**
   * Republishes unsettled messages that the consumer has skipped, which happens when a server is killed twice within
   * seconds (15 of 580,000 messages under 90 kills). Settled messages are deleted and deferred ones have a record, so
   * any other message below the ack floor would never be delivered.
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

  /** Replaces each message, unless deferred, with a new copy. Stops at a dead letter whose target is full. */
  async #republish(from: number, to: number): Promise<void> {
    const { target } = this;
    let deferred: ReadonlySet<number> | undefined;
    for await (const page of this.#store.list(this.#queue.active, { above: from - 1, upTo: to })) {
      // The first pass meets every deferred message, and a later one only the new ones.
      if (from === 1) deferred ??= await this.#queue.records.deferred();
      for (const { sequence } of page) {
        // Once the queue no longer forwards, the pass would meet its own copies.
        if (target !== this.target) return;
        if (deferred?.has(sequence) === true) continue;
        try {
          while (!(await this.#replace(sequence)));
        } catch (error) {
          if (error instanceof NotForwarded) return;
          throw error;
        }
      }
    }
  }

  /**
   * Replaces a message by its forwarded copies. False if the message's record has changed since it was read. If several
   * gateways try, only one stores the copies.
   */
  async #replace(sequence: number): Promise<boolean> {
    await this.#store.catchUp();
    // Read the record first, because it is deleted after the message.
    const record = await this.#queue.records.read(sequence);
    if (record?.state === "deferred") return true;
    // A listing may come from a lagging follower; the leader knows whether the message still exists.
    const stored = await this.#store.get({ seq: sequence });
    if (stored === undefined || !this.#canLeave(readMessage(stored.payload))) return true;
    if (record?.state !== "moved") {
      const moved = this.#queue.records.toMoved(sequence, record, { stored, lingers: true });
      const headers = { ...moved.headers, "Nats-TTL": ttlHeader(MOVED_RECORD_TTL_MS) };
      const message = readMessage(stored.payload);
      const changed = withFitting(record?.changed ?? [], this.#store.largest, (each) => withProperties(message, each));
      const copies = this.#copiesOf(changed ?? message);
      if ((await this.#store.append([{ ...moved, headers }, ...copies], { kind: "forward" })) === undefined)
        return false;
      if (copies.length === 0) this.#store.discarded(this.#queue.active, { reason: "unroutable", message });
    }
    await this.#store.remove(sequence);
    return true;
  }

  #canLeave(message: Message): boolean {
    try {
      if (this.#queue.deadLetters === undefined) this.#copiesOf(message);
      return true;
    } catch (error) {
      if (error instanceof NotForwarded) return false;
      throw error;
    }
  }

  /** @throws NotForwarded for a dead letter that would return here, or travel in a circle at every pass */
  #copiesOf(message: Message): readonly NewMessage[] {
    const { active, deadLetters } = this.#queue;
    const stay = (): void => {
      if (deadLetters === undefined && this.target !== undefined) throw new NotForwarded();
    };
    return routed((route) => {
      const copies = this.#queue.copies(message, { ...route, onHopLimit: stay });
      if (copies.some(({ subject }) => subject === active)) stay();
      return copies;
    });
  }
}
