/**
 * Stream queues on this gateway. Each consumer reads the queue's stream by itself, from its own offset: the offset of a
 * message is its sequence minus 1, plus the queue's initial offset. Settling a delivery changes nothing in the stream,
 * and only returns credit.
 */

import type { Queue, Topology } from "@amqp/topology";
import { fromSubject, toName } from "@amqp/translator";
import { nextTurn } from "@amqp/util";
import { childLogger, type Log } from "../logger.ts";
import type { Credit, CreditWaiter } from "../ports/credit.ts";
import { readArguments } from "../ports/difference.ts";
import type { JetStream, PulledMessage, QueueStream } from "../ports/jetstream.ts";
import type { Delivery, Properties, PropertyCodec } from "../ports/message.ts";
import type { QueueCounters } from "../ports/reporting/reports.ts";
import type { Browser, StreamOffset, SubscribeOptions, Subscriber, Subscription } from "../ports/virtual-host.ts";
import { QueueTraffic } from "../queue/client/traffic.ts";
import type { AlarmLabels } from "../util/alarms.ts";
import type { Receiver } from "../util/stalls.ts";
import { Tail } from "./tail.ts";

export class StreamQueues {
  readonly #jetstream: JetStream;
  readonly #topology: Topology;
  readonly #codec: PropertyCodec;
  readonly #log: Log;
  readonly #consumers: Map<string, Set<StreamConsumer>> = new Map();
  /** The traffic of each queue that has had a consumer here. */
  readonly #traffic: Map<string, QueueTraffic> = new Map();

  constructor(jetstream: JetStream, topology: Topology, codec: PropertyCodec, log: Log) {
    this.#jetstream = jetstream;
    this.#topology = topology;
    this.#codec = codec;
    this.#log = log;
  }

  streamOf(queue: Queue): QueueStream {
    return this.#jetstream.sideStreams.ofQueue(this.#topology.root, queue);
  }

  /** The messages that the queue retains. */
  async count(queue: Queue): Promise<number> {
    return (await this.streamOf(queue).state()).messages;
  }

  consumerCount(queue: string): number {
    return this.#consumers.get(queue)?.size ?? 0;
  }

  get receivers(): readonly Receiver[] {
    return [...this.#consumers.values()].flatMap((all) => [...all]);
  }

  uses(): { queue: string; consumers: number; unacked: number; counters: QueueCounters }[] {
    return [...this.#traffic].map(([queue, traffic]) => ({
      queue,
      consumers: this.consumerCount(queue),
      unacked: [...(this.#consumers.get(queue) ?? [])].reduce((sum, { unacked }) => sum + unacked, 0),
      counters: { ...traffic, removed: 0 },
    }));
  }

  /** Starts a consumer of a stream queue. Undefined if the queue was deleted before the consumer could start. */
  async subscribe(queue: Queue, subscriber: Subscriber, options: SubscribeOptions): Promise<Subscription | undefined> {
    const stream = this.streamOf(queue);
    const log = childLogger(this.#log, { queue: toName(queue.name) });
    const above = await startOf(stream, options.offset ?? "next", initialOffsetOf(queue), log).catch(
      (error: unknown) => {
        if (this.#exists(queue)) throw error;
      },
    );
    if (above === undefined || !this.#exists(queue)) return undefined;
    const traffic = this.#traffic.get(queue.name) ?? new QueueTraffic();
    this.#traffic.set(queue.name, traffic);
    const consumer = new StreamConsumer(
      queue,
      traffic,
      subscriber,
      options,
      this.#toDeliveries(queue),
      (arrived) => new Tail(stream, above, arrived, this.#log),
    );
    this.#consumers.getOrInsertComputed(queue.name, () => new Set()).add(consumer);
    return { cancel: async () => this.#end(queue.name, consumer), fetch: (count) => consumer.fetch(count) };
  }

  /** Reads from the first retained message. */
  browse(queue: Queue): Browser {
    let arrived = (): void => undefined;
    const tail = new Tail(this.streamOf(queue), 0, () => arrived(), this.#log);
    const toDelivery = this.#toDeliveries(queue);
    return {
      read: async (count) => {
        const found: Delivery[] = [];
        while (found.length < count && this.#exists(queue) && (await tail.hasMore()))
          found.push(toDelivery(tail.take() as PulledMessage, undefined));
        return this.#exists(queue) ? found : undefined;
      },
      more: () =>
        new Promise((resolve) => {
          arrived = resolve;
        }),
      // Only its retention removes messages, and consumers return none.
      take: async () => [],
      putBack: async () => undefined,
      async *looping() {},
      removeLooping: async () => false,
      close: () => tail.close(),
    };
  }

  queueChanged(name: string, queue: Queue | undefined): void {
    if (queue?.state !== "ready") this.#traffic.delete(name);
    for (const consumer of [...(this.#consumers.get(name) ?? [])]) {
      if (queue?.state === "ready" && queue.id === consumer.queueId) continue;
      this.#end(name, consumer);
      consumer.subscriber.cancelled();
    }
  }

  close(): void {
    for (const [queue, all] of this.#consumers) for (const consumer of all) this.#end(queue, consumer);
  }

  #exists({ name, id }: Queue): boolean {
    const present = this.#topology.queue(name);
    return present?.state === "ready" && present.id === id;
  }

  #end(queue: string, consumer: StreamConsumer): void {
    consumer.close();
    const all = this.#consumers.get(queue);
    if (all?.delete(consumer) === true && all.size === 0) this.#consumers.delete(queue);
  }

  #toDeliveries(queue: Queue): ToDelivery {
    const { name } = queue;
    const initialOffset = initialOffsetOf(queue);
    const direct = { exchange: "", routingKey: toName(name) };
    const withOffset = this.#codec.offsetWriter();
    let origin: string | undefined;
    let address = direct;
    return (message, settled) => {
      if (message.routed?.origin !== origin) {
        origin = message.routed?.origin;
        address = fromSubject(origin ?? "", this.#topology.root) ?? direct;
      }
      const properties = withOffset(message, initialOffset + message.sequence - 1);
      return new StreamDelivery(name, message, address, properties, settled);
    };
  }
}

function initialOffsetOf(queue: Queue): number {
  const [, offset = 0] = readArguments(queue.arguments).get("x-stream-initial-offset") ?? [];
  return Number(offset);
}

/** The sequence above which a consumer starts. */
async function startOf(stream: QueueStream, offset: StreamOffset, initialOffset: number, log: Log): Promise<number> {
  if (offset === "first") return 0;
  const { lastSequence } = await stream.state();
  if (typeof offset === "number") {
    const nextOffset = initialOffset + lastSequence;
    if (offset > nextOffset)
      log.warn(
        { offset, nextOffset },
        "a consumer starts beyond the end of a stream queue, and skips the messages up to its offset: NATS may have lost data",
      );
    return Math.max(0, offset - initialOffset);
  }
  if (offset === "next") return lastSequence;
  if (offset === "last") return Math.max(0, lastSequence - 1);
  // A later message must not be taken for the start: those before it were stored after the consumer began.
  return Math.min(lastSequence, ((await stream.nextAbove(offset)) ?? Number.POSITIVE_INFINITY) - 1);
}

type ToDelivery = (message: PulledMessage, settled: (() => void) | undefined) => StreamDelivery;

class StreamConsumer implements CreditWaiter, Receiver {
  readonly queueId: number;
  readonly labels: AlarmLabels;
  progress = 0;
  readonly subscriber: Subscriber;
  unacked = 0;
  readonly #traffic: QueueTraffic;
  readonly #options: SubscribeOptions;
  readonly #toDelivery: ToDelivery;
  readonly #tail: Tail;
  readonly #settled: (() => void) | undefined;
  /** A message that its subscriber could not send. It comes next. */
  #unsent: PulledMessage | undefined;
  #isScheduled: boolean = false;
  #isClosed: boolean = false;

  constructor(
    queue: Queue,
    traffic: QueueTraffic,
    subscriber: Subscriber,
    options: SubscribeOptions,
    toDelivery: ToDelivery,
    openTail: (arrived: () => void) => Tail,
  ) {
    this.queueId = queue.id;
    this.labels = { queue: toName(queue.name) };
    this.subscriber = subscriber;
    this.#options = options;
    this.#toDelivery = toDelivery;
    this.#traffic = traffic;
    const settled = (): void => {
      this.unacked--;
      traffic.acknowledged++;
    };
    this.#settled = options.acknowledge ? settled : undefined;
    this.#tail = openTail(() => this.credited());
    for (const credit of options.credits) credit.join(this);
  }

  get hasCredit(): boolean {
    return this.#options.credits.every(({ wanted }) => wanted > 0);
  }

  async findReady(): Promise<number | undefined> {
    return (await this.#tail.isBehind()) ? 0 : undefined;
  }

  /** Deliveries grant credit themselves, so they are not made within this call. */
  credited(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#dispatch();
      this.#isScheduled = false;
    });
  }

  async fetch(count: number): Promise<number> {
    let delivered = 0;
    while (delivered < count && !this.#isClosed && (this.#unsent !== undefined || (await this.#tail.hasMore()))) {
      const outcome = this.#deliverNext([]);
      // The queue is not empty. The subscriber asks again, unless it ends in the next turn.
      if (outcome === "unsent") return await nextTurn().then(() => count);
      if (outcome === "sent") delivered++;
    }
    return delivered;
  }

  close(): void {
    this.#isClosed = true;
    this.#tail.close();
    for (const credit of this.#options.credits) credit.leave(this);
  }

  #dispatch(): void {
    const { credits } = this.#options;
    while (!this.#isClosed && credits.every(({ wanted }) => wanted > 0))
      if (this.#deliverNext(credits) !== "sent") return;
  }

  /** Delivers the next message that has arrived and passes the filter. */
  #deliverNext(credits: readonly Credit[]): "sent" | "unsent" | "none" {
    for (let message = this.#unsent ?? this.#tail.take(); message !== undefined; message = this.#tail.take()) {
      this.#unsent = undefined;
      this.progress++;
      const delivery = this.#toDelivery(message, this.#settled);
      if (this.#options.accepts?.(delivery) === false) continue;
      for (const credit of credits) credit.take(this);
      if (delivery.isPending) this.unacked++;
      this.#traffic.delivered++;
      this.subscriber.deliver(delivery);
      // No client can have settled it within that call.
      if (!delivery.isSettled) return "sent";
      this.#unsent = message;
      return "unsent";
    }
    return "none";
  }
}

class StreamDelivery implements Delivery {
  readonly queue: string;
  readonly sequence: number;
  readonly exchange: string;
  readonly routingKey: string;
  readonly properties: Properties;
  readonly format: Delivery["format"];
  readonly body: Uint8Array;
  readonly time: number;
  readonly redelivered: boolean = false;
  readonly deliveryCount: number = 0;
  readonly isDeadLetter: boolean;
  readonly isRetained: true = true;
  isSettled: boolean = false;
  #settled: (() => void) | undefined;

  constructor(
    queue: string,
    message: PulledMessage,
    address: Pick<Delivery, "exchange" | "routingKey">,
    properties: Properties,
    settled: (() => void) | undefined,
  ) {
    this.queue = queue;
    this.sequence = message.sequence;
    this.exchange = address.exchange;
    this.routingKey = address.routingKey;
    this.properties = properties;
    this.format = message.format;
    this.isDeadLetter = message.routed?.isDeadLetter === true;
    this.body = message.body;
    this.time = message.time;
    this.#settled = settled;
  }

  get isPending(): boolean {
    return this.#settled !== undefined;
  }

  settle(): void {
    this.isSettled = true;
    this.#settled?.();
    this.#settled = undefined;
  }
}
