/**
 * Fetches messages ahead for a client that takes a backlog quickly, one at a time, so that it does not wait for NATS.
 *
 * JetStream counts them as delivered; for clients they are still ready. Only a single replica on a single server reads ahead: while
 * it does, the shared pull and gets take their messages from here, and everything else first has them given back.
 */
import type { Queue, Topology } from "@amqp/topology";
import type { JetStream, PulledMessage } from "../ports/jetstream.ts";
import { Fetch } from "../storage/fetch.ts";
import type { Dispatcher, QueueOptions } from "./dispatcher.ts";
import type { GivenBack } from "./given-back.ts";
import type { SharedPull } from "./pull.ts";
import type { RedeliveredFlag, UnseenRange } from "./redelivered.ts";
import type { Settlements } from "./settlements.ts";
import type { UnackedDeliveries } from "./unacked.ts";

const BATCH_MESSAGES = 32;
const REFILL_AT_MESSAGES = 16;
export const MAX_HELD_MESSAGES: number = BATCH_MESSAGES + REFILL_AT_MESSAGES;
const MAX_BODY_BYTES: number = 32 * 1024;
/** Reading ahead begins after this many small requests in quick succession. */
const MIN_STREAK = 32;
const SMALL_REQUEST_MESSAGES = 4;
const MAX_INTERVAL_MS = 10;
const IDLE_MS = 1_000;

interface Parts {
  readonly name: string;
  readonly jetstream: JetStream;
  readonly topology: Topology;
  readonly options: QueueOptions;
  readonly dispatcher: Dispatcher;
  readonly sharedPull: SharedPull;
  readonly settlements: Settlements;
  readonly redelivered: RedeliveredFlag;
  readonly unacked: UnackedDeliveries;
  readonly givenBack: GivenBack;
}

export class ReadAhead {
  readonly #parts: () => Parts;
  #fetch: Fetch | undefined;
  #held: PulledMessage[] = [];
  #fetching: Promise<void> | undefined;
  #returning: Promise<void> | undefined;
  /** Rises when fetched messages stop being this replica's. */
  #generation = 0;
  #streak = 0;
  #askedAt = 0;
  #deliverySequence = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(parts: () => Parts) {
    this.#parts = parts;
  }

  get isActive(): boolean {
    return this.#held.length > 0 || this.#fetching !== undefined || this.#returning !== undefined;
  }

  /** Resolves when the messages under way are held, or removed if they are outside the queue. */
  get fetched(): Promise<void> | undefined {
    return this.#fetching;
  }

  holds(sequence: number): boolean {
    return this.#held.some((message) => message.sequence === sequence);
  }

  /** Called for every message that arrives from the queue's consumer. */
  observe({ deliverySequence, attempts, pending = 0, body }: PulledMessage): void {
    // A gap is a delivery to a NATS application that shares the consumer.
    const isNext = deliverySequence === this.#deliverySequence + 1;
    if (!isNext || attempts > 1 || pending < BATCH_MESSAGES || body.length > MAX_BODY_BYTES) this.#streak = 0;
    this.#deliverySequence = deliverySequence;
  }

  /**
   * Up to `count` messages from the head of the queue, or a promise after which to ask again. Undefined: JetStream has to be
   * asked.
   */
  take(count: number): readonly PulledMessage[] | Promise<void> | undefined {
    if (this.#returning !== undefined) return this.#returning;
    const now = performance.now();
    this.#streak = count <= SMALL_REQUEST_MESSAGES && now - this.#askedAt < MAX_INTERVAL_MS ? this.#streak + 1 : 0;
    this.#askedAt = now;
    const taken = this.#held.length > 0 ? this.#held.splice(0, count) : undefined;
    const isLow = this.#held.length <= REFILL_AT_MESSAGES && this.#fetching === undefined;
    if (this.#streak >= MIN_STREAK && isLow && this.#mayFetch) this.#fetching = this.#refill();
    return taken ?? this.#fetching;
  }

  /** Requeues all messages. Resolves when `Settlements` has them; undefined if it has. */
  giveBack(): Promise<void> | undefined {
    this.#streak = 0;
    this.#parts().givenBack.invalidateOrder();
    if (this.#fetching === undefined) this.#requeue();
    else
      this.#returning ??= this.#fetching.then(() => {
        this.#returning = undefined;
        this.#requeue();
      });
    return this.#returning;
  }

  /** The lease or the connection was lost: the next recovery requeues the messages. */
  drop(): void {
    this.#generation++;
    this.#streak = 0;
    this.#markUnseen(this.#held.splice(0));
  }

  async close(): Promise<void> {
    await this.giveBack();
    clearTimeout(this.#timer);
    await this.#fetch?.close().catch(() => undefined);
  }

  get #mayFetch(): boolean {
    const { name, jetstream, topology, options, sharedPull, unacked } = this.#parts();
    const isIdle = sharedPull.state === "idle" && !unacked.memory.isExhausted;
    return isIdle && !jetstream.isClustered && options.isAlone() && allowsReadAhead(topology.queue(name));
  }

  async #refill(): Promise<void> {
    const { name, jetstream, settlements, dispatcher, unacked, givenBack } = this.#parts();
    this.#fetch ??= new Fetch(
      (sink) => jetstream.openPull(name, sink),
      (stray) => settlements.requeue(stray),
    );
    const generation = this.#generation;
    const { messages, reason } = await this.#fetch.request(BATCH_MESSAGES);
    const { bindingFilter } = dispatcher;
    const isInside = messages.every((message) => bindingFilter.holds(message));
    const outside = isInside ? [] : await bindingFilter.findOutside(messages);
    this.#fetching = undefined;
    if (generation !== this.#generation) return this.#markUnseen(messages);
    for (const message of messages) {
      dispatcher.observe(message);
      if (unacked.renew(message)) continue;
      if (outside.includes(message)) settlements.ack(message);
      else this.#held.push(message);
    }
    if (reason !== undefined) this.#streak = 0;
    if (reason === "lost") void givenBack.restoreOrder();
    this.#giveBackWhenIdle();
  }

  #giveBackWhenIdle(): void {
    if (this.#timer !== undefined || this.#held.length === 0) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      if (performance.now() - this.#askedAt < IDLE_MS) this.#giveBackWhenIdle();
      else void this.giveBack();
    }, IDLE_MS).unref();
  }

  #requeue(): void {
    if (this.#held.length === 0) return;
    const messages = this.#held.splice(0);
    this.#markUnseen(messages);
    this.#parts().givenBack.expect(messages);
    for (const message of messages) this.#parts().settlements.requeue(message);
  }

  #markUnseen(messages: readonly PulledMessage[]): void {
    const { redelivered } = this.#parts();
    for (const range of firstDeliveries(messages)) redelivered.addUnseenRange(range);
    for (const { sequence, attempts } of messages) if (attempts > 1) redelivered.returned(sequence, attempts);
  }
}

/** Other queues decide at their head by age, length, priority or active consumer, or show a count that a crash would raise. */
export function allowsReadAhead(queue: Queue | undefined): boolean {
  if (queue?.type !== "classic" || queue.level !== undefined) return false;
  const { ttl, deadLetter, maxLength, maxBytes, maxPriority, deliveryLimit, isSingleActive } = queue.policy ?? {};
  return (
    (ttl ?? deadLetter ?? maxLength ?? maxBytes ?? maxPriority ?? deliveryLimit) === undefined &&
    isSingleActive !== true
  );
}

/** Sequence ranges that contain no first delivery of the queue but those among `messages`. */
export function firstDeliveries(
  messages: readonly Pick<PulledMessage, "sequence" | "deliverySequence" | "attempts">[],
): UnseenRange[] {
  const ranges: { readonly above: number; upTo: number }[] = [];
  let next: number | undefined;
  for (const { sequence, deliverySequence, attempts } of messages) {
    if (attempts > 1) continue;
    const last = ranges.at(-1);
    if (last !== undefined && deliverySequence === next && sequence > last.upTo) last.upTo = sequence;
    else ranges.push({ above: sequence - 1, upTo: sequence });
    next = deliverySequence + 1;
  }
  return ranges;
}
