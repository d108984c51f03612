/**
 * Moves one queue of RabbitMQ in rounds: it takes a known number of messages, stores them, cancels its consumer, and
 * acknowledges. Between rounds it holds nothing, so a stop returns nothing.
 *
 * RabbitMQ counts every returned message towards a quorum queue's delivery limit. Messages that have failed before are
 * therefore taken one at a time, and one that is on its last delivery is replaced by a copy instead of being returned.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isRefusal } from "@amqp/core/ports";
import { fromRequeuedCopy, type OutgoingMessage, type Relay } from "@amqp/protocols";
import { sizeOf, takeBatch, withRemedy } from "../shovels/endpoint.ts";
import type { RemoteDelivery, RemoteEndpoint } from "../shovels/remote.ts";
import type { LiveQueue } from "./rabbitmq.ts";
import { consumersRemedy } from "./report.ts";
import { StoredMessages } from "./stored-messages.ts";
import type { Turn, Turns } from "./turns.ts";

const MAX_ROUND_MESSAGES = 500;
const ROUND_BYTES = 4 * 1024 * 1024;
const POLL_INTERVAL_MS = 500;
const RETRY_DELAY_MS = 1_000;
/** A round outlasts an election or a lapsed lease before it returns its messages. */
const MAX_ROUND_RETRIES = 15;
/** Each copy changes the queue's order, so a blocked queue makes few. */
const DELAY_AFTER_COPY_MS = 60_000;
/** Counted messages can expire, or go to another consumer. */
const DELIVERY_TIMEOUT_MS = 1_000;
/** A quorum queue counts a cancelled consumer until it has applied the acknowledgements. */
const MAX_RECOUNT_DELAY_MS = 1_024;

export interface QueueMoverOptions {
  readonly queue: LiveQueue;
  /** How often a message may be returned. */
  readonly deliveryLimit: number;
  /** Whether to take messages also from a queue that has other consumers. */
  readonly isForced: boolean;
  readonly turns: Turns;
  openSource(lost: (error: Error) => void): Promise<RemoteEndpoint>;
  /** Called before each round, and while the queue waits. Rejects if the queue does not exist here. */
  destination(): Promise<Relay>;
  /** Whether the login may publish to the default exchange of RabbitMQ. */
  readonly mayCopy: boolean;
  waits(reason: string): void;
}

export class QueueMover {
  readonly queue: LiveQueue;
  moved = 0;
  /** Messages that have left RabbitMQ, including those that were moved before a connection was lost. */
  cleared = 0;
  /** Ready on RabbitMQ, or in the current round. Undefined until it is counted. */
  left: number | undefined;
  /** The reason why the mover is waiting. */
  reason: string | undefined;
  /** It has consumers, or a message that cannot be moved: waiting does not help. */
  needsUser: boolean = false;
  readonly #options: QueueMoverOptions;
  readonly #stopping: AbortController = new AbortController();
  readonly #ended: Promise<void>;
  readonly #stored: StoredMessages = new StoredMessages();
  #roundSize = 1;
  #sourceFailure: Error | undefined;
  #wake: () => void = () => undefined;

  constructor(options: QueueMoverOptions) {
    this.#options = options;
    this.queue = options.queue;
    this.#ended = this.#run();
  }

  /** Messages that may have been stored here without leaving RabbitMQ. */
  get uncertain(): number {
    return this.#stored.uncertain;
  }

  get isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** Finishes the current round. Never rejects. */
  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#ended;
  }

  async #run(): Promise<void> {
    while (!this.isStopped) {
      let source: RemoteEndpoint | undefined;
      this.#sourceFailure = undefined;
      this.#roundSize = 1;
      try {
        source = await this.#options.openSource((error) => this.#lose(error));
        await this.#follow(source);
      } catch (error) {
        this.#wait((error as Error).message, { needsUser: error instanceof NeedsUser });
        // Only an answer shows that the last acknowledgement has arrived.
        await source?.count(this.queue.name).then(
          () => this.#stored.acknowledged(),
          () => this.#stored.connectionLost({ willReturn: false }),
        );
      }
      // This returns the unacknowledged messages together, and so in their order.
      await source?.close();
      do {
        await this.#pause(RETRY_DELAY_MS);
        await this.#options.destination().catch(() => undefined);
      } while (this.needsUser && !this.isStopped);
    }
  }

  async #follow(source: RemoteEndpoint): Promise<void> {
    let ready = await this.#count(source);
    while (!this.isStopped) {
      const destination = await this.#options.destination();
      if (ready === 0) await this.#pause(POLL_INTERVAL_MS);
      else {
        this.#requireCopies();
        const turn = await this.#options.turns.take();
        try {
          if (turn.hasWaited && !this.isStopped) ready = await this.#count(source);
          if (ready > 0 && !this.isStopped)
            await this.#round(source, destination, Math.min(ready, this.#roundSize), turn);
        } finally {
          turn.end();
        }
      }
      ready = await this.#count(source, ready > 0);
      this.cleared += this.#stored.acknowledged();
    }
  }

  /** Any message can be on its last delivery, and only a copy saves it if it cannot be moved. */
  #requireCopies(): void {
    if (!Number.isFinite(this.#options.deliveryLimit) || this.#options.mayCopy) return;
    throw new NeedsUser(
      "it has a delivery limit: grant this user the right to write to amq.default on RabbitMQ, and run the command again",
    );
  }

  /** Resolves to the number of messages that may be taken now. */
  async #count(source: RemoteEndpoint, hasConsumed: boolean = false): Promise<number> {
    for (let delayMs = 2; ; delayMs *= 2) {
      const { messages, consumers } = await source.count(this.queue.name);
      this.left = messages;
      if (consumers === 0 || this.#options.isForced) {
        if (this.needsUser || messages === 0) this.#wait(undefined);
        return messages;
      }
      if (!hasConsumed || delayMs > MAX_RECOUNT_DELAY_MS) {
        this.#wait(consumersRemedy(consumers), { needsUser: true });
        // The queue's other consumers may return messages.
        this.#roundSize = 1;
        return 0;
      }
      await sleep(delayMs);
    }
  }

  async #round(source: RemoteEndpoint, destination: Relay, size: number, turn: Turn): Promise<void> {
    const held = new Set<RemoteDelivery>();
    let [received, largest, isComplete] = [0, 1, false];
    let lastStored: RemoteDelivery | undefined;
    let cancelled: Promise<void> | undefined;
    const lose = (error: Error): void => this.#lose(error);
    const cancel = (): Promise<void> =>
      (cancelled ??= subscribing
        .then((end) => end())
        .then(() => {
          isComplete = true;
          this.#wake();
        }, lose));
    const deliver = (delivery: RemoteDelivery): void => {
      if (isComplete) source.release(delivery);
      else held.add(delivery);
      largest = Math.max(largest, sizeOf(delivery.message));
      if (++received === size) void cancel();
      this.#wake();
    };
    const stored: Stored = (delivery, { isNew }) => {
      this.#stored.add(delivery);
      held.delete(delivery);
      source.release(delivery);
      lastStored = delivery;
      if (isNew) this.moved++;
      else this.#wait(undefined);
      this.left = Math.max(0, (this.left ?? 0) - 1);
    };
    const subscribing = source.subscribe(this.queue.name, { prefetch: size, arguments: {} }, deliver, lose);
    subscribing.catch(lose);
    // The answer to the count comes behind the deliveries that are in transit.
    const timer = setTimeout(() => source.count(this.queue.name).then(cancel, lose), DELIVERY_TIMEOUT_MS);
    try {
      while (!isComplete || held.size > 0) {
        if (this.#sourceFailure !== undefined) throw this.#sourceFailure;
        const [first] = held;
        if (first === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
        else if (this.#stored.recognise(first)) stored(first, { isNew: false });
        else if (size === 1 && this.queue.type === "quorum") {
          for (const delivery of held) source.release(delivery);
          await cancel();
          await this.#storeOrKeep(source, destination, held, stored, turn);
        } else await this.#store(destination, held, stored, this.reason === undefined ? MAX_ROUND_RETRIES : 0);
      }
    } finally {
      clearTimeout(timer);
      isComplete = true;
      for (const delivery of held) source.release(delivery);
      await cancel();
      if (this.#sourceFailure !== undefined) this.#stored.connectionLost({ willReturn: !this.#options.isForced });
      else if (lastStored !== undefined) source.acknowledge(lastStored, { withEarlier: true });
    }
    const mayReturn = lastStored?.failures === 0 && this.#options.deliveryLimit > 0;
    this.#roundSize = mayReturn ? Math.min(MAX_ROUND_MESSAGES, Math.ceil(ROUND_BYTES / largest)) : 1;
  }

  /** Stores the first batch of `held`. */
  async #store(destination: Relay, held: Set<RemoteDelivery>, stored: Stored, retries: number): Promise<void> {
    for (let retry = 0; ; retry++) {
      const batch = takeBatch(held, this.#stored.mayBeAmong(held) ? 1 : undefined);
      try {
        await destination.store(batch.map(toOutgoing), (index) =>
          stored(batch[index] as RemoteDelivery, { isNew: true }),
        );
        return this.#wait(undefined);
      } catch (thrown) {
        const error = thrown as Error;
        const rest = batch.filter((delivery) => held.has(delivery));
        if (error.cause === "unknown") {
          this.#stored.unrecognisable += rest.length;
          throw new NeedsUser(`${error.message}: run the command again when NATS answers`);
        }
        if (isRefusal(error.cause) && rest[0] !== undefined) throw new Unmovable(rest[0], error);
        this.#wait(error.message);
        if (retry >= retries || this.isStopped) throw error;
        await sleep(RETRY_DELAY_MS);
        if (this.#sourceFailure !== undefined) throw this.#sourceFailure;
      }
    }
  }

  /** Holds a quorum queue's single message while it cannot be stored, and never returns it after its last delivery. */
  async #storeOrKeep(
    source: RemoteEndpoint,
    destination: Relay,
    held: Set<RemoteDelivery>,
    stored: Stored,
    turn: Turn,
  ): Promise<void> {
    const [delivery] = held;
    if (delivery === undefined) return;
    const isLast = delivery.failures >= this.#options.deliveryLimit;
    for (;;) {
      try {
        return await this.#store(destination, held, stored, isLast ? MAX_ROUND_RETRIES : 0);
      } catch (error) {
        turn.giveWay(sizeOf(delivery.message));
        if (isLast) await this.#requeueCopy(source, delivery, error as Error);
        if (isLast || error instanceof NeedsUser || this.isStopped) throw error;
      }
      await this.#pause(RETRY_DELAY_MS);
      if (this.#sourceFailure !== undefined) throw this.#sourceFailure;
      await this.#options.destination().catch(() => undefined);
    }
  }

  async #requeueCopy(source: RemoteEndpoint, delivery: RemoteDelivery, cause: Error): Promise<void> {
    for (;;) {
      try {
        await source.requeueCopy(delivery);
        if (!(cause instanceof NeedsUser)) await this.#pause(DELAY_AFTER_COPY_MS);
        return;
      } catch (error) {
        const risk = `${cause.message}. RabbitMQ drops or dead-letters it when this command ends, unless it accepts a copy: ${(error as Error).message}`;
        this.#wait(risk);
        if (this.isStopped) throw new Error(risk);
        await this.#pause(DELAY_AFTER_COPY_MS);
      }
    }
  }

  #lose(error: Error): void {
    this.#sourceFailure ??= error;
    this.#wake();
  }

  #wait(reason: string | undefined, { needsUser = false }: { readonly needsUser?: boolean } = {}): void {
    if (reason !== undefined && reason !== this.reason) this.#options.waits(reason);
    this.reason = reason;
    this.needsUser = needsUser;
  }

  async #pause(delayMs: number): Promise<void> {
    await sleep(delayMs, undefined, { signal: this.#stopping.signal }).catch(() => undefined);
  }
}

type Stored = (delivery: RemoteDelivery, options: { isNew: boolean }) => void;

/** The queue is not read again in this run. */
class NeedsUser extends Error {}

/** This broker refuses the message itself. */
class Unmovable extends NeedsUser {
  constructor({ message, messageId }: RemoteDelivery, refusal: Error) {
    const name = messageId === undefined ? `with the routing key '${message.routingKey}'` : `'${messageId}'`;
    const reason = withRemedy(refusal);
    const remedy = reason === refusal.message ? ": take it out of its queue" : "";
    super(`the message ${name} cannot be moved: ${reason}${remedy}, and run the command again`);
  }
}

/**
 * Addresses a delivery to its queue on this broker. Only this queue gets the message, but its consumers see the
 * exchange and key that they dispatch on.
 */
function toOutgoing({ message, queue }: RemoteDelivery): OutgoingMessage {
  const { properties, body, ...origin } = fromRequeuedCopy(message);
  return { exchange: "", routingKey: queue, mandatory: true, properties, body, origin };
}
