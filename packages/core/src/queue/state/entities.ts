/** The parts of a queue's state: messages in priority levels, and the consumers and gateways that hold them. */
import { Fifo } from "@amqp/util";
import type { DeathReason, Properties } from "../../ports/message.ts";
import type { DiscardedMessage } from "../../ports/reporting/discards.ts";
import type { ConsumerSpec, Message } from "../protocol.ts";
import { Backlog } from "./backlog.ts";
import { Progress } from "./progress.ts";
import { ReadyList } from "./ready-list.ts";
import type { Member } from "./turns.ts";

/** A message that JetStream has delivered to the queue's owner and that is not settled. */
export class Entry {
  readonly level: Level;
  readonly sequence: number;
  /** The sequence of the level's previous message; undefined if it arrived in a takeover. */
  follows: number | undefined;
  /** Undefined until it has arrived: a gateway may report a delivery of the previous owner first. */
  ackSubject: string | undefined;
  /** Undefined before it has arrived, and above the memory budget. */
  message: Message | undefined;
  /** Stands for {@link message} in an idle queue, which keeps no large bodies. */
  envelope: DiscardedMessage | undefined;
  /** The part of the memory budget that {@link message} takes. */
  cachedBytes: number = 0;
  bodyBytes: number = 0;
  /** When it was stored, in milliseconds since the epoch, and its own time to live. */
  time: number = 0;
  lifetimeMs: number | undefined;
  /** Whether a client other than the present holder may have received the message. */
  isSeen: boolean = false;
  /** It was on its way to a gateway, and came back. */
  isReturned: boolean = false;
  failures: number = 0;
  /** Returns that were no failure. The next owner does not learn of them. */
  releases: number = 0;
  /** Replace the stored ones, after a consumer has amended them. */
  properties: Properties | undefined;
  /** Null if it has none; undefined if that has not been looked up. */
  group: string | null | undefined;
  /** Whether a binding holds it is not known yet. */
  isUndecided: boolean = false;
  /** It was purged or went over the length limit before it arrived. */
  fate: "purged" | "maxlen" | undefined;
  /** The gateway whose client has it. */
  holder: Gateway | undefined;
  consumer: Consumer | undefined;
  /** Set while its dead letter is being stored. */
  death: DeathReason | undefined;

  constructor(level: Level, sequence: number) {
    this.level = level;
    this.sequence = sequence;
  }

  get isReady(): boolean {
    return this.holder === undefined && this.death === undefined;
  }

  /** The memory budget has kept nothing of its message. */
  get isEvicted(): boolean {
    return this.message === undefined && this.envelope === undefined;
  }

  /** Later messages wait for one that is not. */
  get isDeliverable(): boolean {
    return this.message !== undefined && !this.isUndecided;
  }
}

/** A level's knowledge of its JetStream consumer. A level on the reader keeps the initial values. */
export class LevelConsumer {
  /** How many messages JetStream counted as unacknowledged, and did not deliver to the latest takeover. */
  undeliverable: number = 0;
  /** The undeliverable messages lie at or below this sequence, and have no entries. */
  unknownUpTo: number = 0;
  /** A rebuilt consumer delivers settled messages up to this sequence again. */
  replaysUpTo: number = 0;
  /** The repeated messages that the latest takeover has left above the position, ascending. */
  repeats: readonly number[] = [];
  /** See `ConsumerState.created`, as the latest takeover has found it. */
  created: string | undefined;
  /** The consumer has passed these without a delivery, so a purge need not pull them. */
  skippedUpTo: number = 0;
}

/** The messages of one priority, which are stored like a queue of their own. Most queues have one level. */
export class Level {
  readonly name: string;
  readonly priority: number;
  readonly progress: Progress;
  readonly ready: ReadyList<Entry> = new ReadyList();
  readonly backlog: Backlog = new Backlog();
  readonly consumer: LevelConsumer = new LevelConsumer();
  /** Every unsettled message up to {@link position} has an entry. Nothing is delivered or acknowledged otherwise. */
  isSynced: boolean = false;
  /** Settled while it was not synced. */
  readonly deferred: { readonly entry: Entry; readonly how: "ack" | "term" }[] = [];
  /** The highest sequence that JetStream has delivered. */
  position: number = 0;
  /** The stream may have a message above the position, so lower levels wait. */
  hasMore: boolean = true;
  /** See {@link expect}; zero once the stream has been searched up to there. */
  expectedUpTo: number = 0;
  /** JetStream's count of the messages behind the latest arrival. */
  pending: number = 0;
  /** How many ready messages the running operations need. */
  asked: number = 0;
  /**
   * How many the consumers leave to the running gets and drains, which would otherwise wait for the end of a backlog.
   */
  reserved: number = 0;
  /** The running gets and drains, including those that have reserved nothing yet. */
  takers: number = 0;
  /** A message up to this sequence may have been delivered under an earlier owner. */
  flaggedUpTo: number = 0;
  /**
   * A message up to this sequence may even have been acknowledged, before a crash or a restore lost the record of that.
   */
  suspectUpTo: number = 0;
  highestDelivered: number = 0;
  /**
   * The previous owner handed over all counts. Otherwise those of JetStream stand in, which include the pulls of
   * takeovers.
   */
  knowsCounts: boolean = false;
  /** Messages up to these sequences are removed when they arrive. */
  overflowUpTo: number = 0;
  purgeUpTo: number = 0;
  purged: number = 0;
  /** As in RabbitMQ, a purge counts the expired messages that waited behind a live one, and no others. */
  hasPurgedLive: boolean = false;
  /** Removed without a delivery since the last pull. More are likely to follow. */
  dropped: number = 0;

  constructor(name: string, priority: number, progress: Progress = new Progress()) {
    this.progress = progress;
    this.name = name;
    this.priority = priority;
  }

  /**
   * Describes a pair of sequences that is out of order. No other pair has a fixed order: a rebuilt consumer moves the
   * position back, and a purge or a length limit runs ahead of it.
   */
  get disorder(): string | undefined {
    const { suspectUpTo, flaggedUpTo, position, consumer } = this;
    if (suspectUpTo > flaggedUpTo) return `messages are suspect up to ${suspectUpTo}, but flagged up to ${flaggedUpTo}`;
    if (consumer.unknownUpTo > position)
      return `messages are unknown up to ${consumer.unknownUpTo}, but delivered up to ${position}`;
    return undefined;
  }

  /** Clients may have received the messages up to that sequence under an earlier owner. */
  flagUpTo(sequence: number): void {
    this.flaggedUpTo = Math.max(this.flaggedUpTo, sequence);
  }

  /** The deliveries and settlements up to that sequence are not known. */
  suspect(upTo: number): void {
    this.suspectUpTo = Math.max(this.suspectUpTo, upTo);
    this.flagUpTo(upTo);
  }

  /** How many of the messages that JetStream counts above that sequence are settled. */
  repeatsAbove(sequence: number): number {
    return this.consumer.repeats.length - 1 - this.consumer.repeats.findLastIndex((each) => each <= sequence);
  }

  /** Records the settlement of a message that has no entry any more. */
  settled(sequence: number): void {
    this.progress.settled(sequence, this.isSynced && sequence > this.consumer.unknownUpTo);
  }

  /** The level has no further message up to that sequence. */
  passed(sequence: number): void {
    this.position = Math.max(this.position, sequence);
    this.backlog.removeUpTo(sequence);
  }

  inherited(seenUpTo: number, { knowsCounts }: { knowsCounts: boolean }): void {
    this.knowsCounts = knowsCounts;
    this.flagUpTo(seenUpTo);
  }

  replays(upTo: number): void {
    this.consumer.replaysUpTo = Math.max(this.consumer.replaysUpTo, upTo);
  }

  /**
   * JetStream has told how many messages follow the position. Unless a pull `isWatching`, new ones would go unnoticed.
   */
  announced(pending: number, { isWatching }: { isWatching: boolean }): void {
    this.pending = pending;
    this.hasMore = pending > 0 || !isWatching || this.position < this.expectedUpTo;
  }

  /** Messages up to that sequence may be on their way, so the level has more until a later one arrives. */
  expect(upTo: number): void {
    this.expectedUpTo = Math.max(this.expectedUpTo, upTo);
    this.hasMore ||= this.position < upTo;
  }

  /** Every message up to that sequence has arrived. */
  searched(upTo: number): void {
    if (upTo >= this.expectedUpTo) this.expectedUpTo = 0;
  }

  /** An operation needs so many ready messages; a negative count when it ends. */
  ask(count: number): void {
    this.asked += count;
  }

  /** A get or a drain keeps so many messages from the consumers; a negative count when it ends. */
  reserve(count: number): void {
    this.reserved += count;
  }

  countTaker(change: 1 | -1): void {
    this.takers += change;
  }

  takeDeferred(most: number = Number.POSITIVE_INFINITY): Level["deferred"] {
    return this.deferred.splice(0, most);
  }
}

/** A gateway that has joined the owner, which may be the owner's own. */
export class Gateway {
  readonly origin: string;
  readonly isRemote: boolean;
  readonly consumers: Map<number, Consumer> = new Map();
  /** Too many bytes are on their way to it. */
  isCongested: boolean = false;
  /** How many entries it holds. */
  held: number = 0;

  constructor(origin: string, isRemote: boolean) {
    this.origin = origin;
    this.isRemote = isRemote;
  }

  congestionChanged({ isCongested }: { isCongested: boolean }): void {
    this.isCongested = isCongested;
  }
}

export class Consumer implements Member {
  readonly gateway: Gateway;
  readonly spec: ConsumerSpec;
  readonly priority: number;
  readonly selects: ((entry: Entry) => boolean) | undefined;
  /** `spec.since`, corrected for steps of NATS's clock. */
  readonly subscribedAt: () => number;
  generation: number = 0;
  /** The deliveries of this session, and how many it allows in all. */
  sent: number = 0;
  allowed: number = 0;
  isPaced: boolean = false;
  /** The latest deliveries, which its gateway has not confirmed. */
  readonly inFlight: Fifo<Entry> = new Fifo();
  unsettled: number = 0;
  /** False while it waits to become the single active consumer, or to be replaced, and after its end. */
  isEligible: boolean = true;
  isCancelled: boolean = false;
  /** See `CreditEvent.hasEnded`. */
  hasCreditEnded: boolean = false;

  constructor(
    gateway: Gateway,
    spec: ConsumerSpec,
    selects: ((entry: Entry) => boolean) | undefined,
    subscribedAt: () => number,
  ) {
    this.subscribedAt = subscribedAt;
    this.gateway = gateway;
    this.spec = spec;
    this.priority = spec.priority;
    this.selects = selects;
  }

  get wanted(): number {
    return this.isEligible ? Math.max(this.allowed - this.sent, this.isPaced ? 1 : 0) : 0;
  }

  get hasRoom(): boolean {
    return this.allowed > this.sent && !this.gateway.isCongested;
  }

  sentOne(entry: Entry): void {
    this.sent++;
    if (this.gateway.isRemote) this.inFlight.push(entry);
  }

  /** Its gateway is about to report the present credit. */
  refused(): void {
    this.allowed = this.sent;
    this.isPaced = false;
  }
}
