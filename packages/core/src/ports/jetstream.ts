/**
 * The port to JetStream: publish to a stream, pull from its consumers, acknowledge; create, update and delete
 * consumers.
 *
 * These interfaces hold everything that core/ needs of JetStream, without the NATS client. nats/ implements them.
 */

import type {
  ConnectionsListener,
  Cursor,
  Delivery,
  DeliverySink,
  JetStreamFailure,
  Pull,
  Settlement,
  StreamState,
  WriteOutcome,
  WriteSink,
} from "@amqp/jetstream/internal";
import type { LeaseCheck, Queue, ServerRun, Topology } from "@amqp/topology";
import { type Refusal, refuse } from "../refusals.ts";
import type { MessageContent, MessageFormat, Properties } from "./message.ts";

export type { JetStreamFailure, Pull, Settlement, StreamState } from "@amqp/jetstream/internal";
export {
  ELECTION_TIMEOUT_MS,
  Fetch,
  isJetStreamFailure,
  isRejection,
  isUnanswered,
  isUnavailable,
  Reader,
  STALE_LEADER_MS,
  StreamRefused,
} from "@amqp/jetstream/internal";

/** `rejected`: a queue is at its length limit; other queues got the message. */
export type PublishOutcome = WriteOutcome | "rejected";

/** Called once for every publish, in no fixed order. `tag` is the publisher's own number. */
export interface PublishSink extends WriteSink {
  /** Identifies the channel or link, whose messages keep their order. The sink itself by default. */
  readonly publisher?: unknown;
  /** `subject` is the forbidden subject if it was `denied`, and the name of a full queue if it was `rejected`. */
  published(tag: number, outcome: PublishOutcome, subject?: string): void;
  /** Stops reading from the publisher until `resumed` resolves. Needed if it does not wait for its outcomes. */
  readonly pauseUntil?: ((resumed: Promise<unknown>) => void) | undefined;
}

/** A message to publish. */
export interface Publication {
  readonly subject: string;
  readonly properties: Properties;
  readonly body: readonly Uint8Array[];
  readonly format?: MessageFormat;
  readonly routed?: Routed;
  /** Whether the message is stored only if the stream has none on its subject. */
  readonly first?: boolean;
  /** See {@link Routed.usesGatewayLogin}. */
  readonly usesGatewayLogin?: boolean;
}

/** The metadata stored with a message that the broker has routed itself. */
export interface Routed {
  /** The subject of the exchange and routing key that clients see. */
  readonly origin: string;
  /** The message was dead-lettered: the history in its properties was written by the broker, not by its publisher. */
  readonly isDeadLetter: boolean;
  /** For a message that returns to its queue after a delay: how many of its earlier deliveries failed. */
  readonly failures?: number | undefined;
  /** For a message that returns to a quorum queue after a delay: how many of its earlier returns were no failures. */
  readonly releases?: number | undefined;
  /** For a dead letter: how many deliveries failed in its earlier queues. They count toward no limit. */
  readonly formerFailures?: number | undefined;
  /** The routing keys of `BCC`. Clients do not see them, but the dead letter follows them. */
  readonly hiddenKeys?: readonly string[] | undefined;
  /**
   * The gateway's login stores it, because a client's has no right to a priority level or an outlet. This field is not
   * stored.
   */
  readonly usesGatewayLogin?: boolean;
}

/** A message as JetStream delivered it. */
export interface PulledMessage extends Delivery {
  readonly properties: Properties;
  readonly format: MessageFormat;
  /** Set if the broker has routed the message itself. */
  readonly routed: Routed | undefined;
}

/** A message of the stream, read without a consumer. */
export type ReadMessage = Pick<PulledMessage, "sequence" | "time" | "properties" | "format" | "routed">;

export type WholeMessage = ReadMessage & Pick<PulledMessage, "subject" | "body">;

export type PullSink = DeliverySink<PulledMessage>;

/** The wanted configuration of a queue's consumer. */
export interface ConsumerSpec {
  readonly queue: string;
  /** An antichain, never empty: no filter would mean the whole stream. */
  readonly filters: readonly string[];
  /** The KV revision from which it was made, kept in the consumer's metadata. */
  readonly revision: number;
  /** The revision at which the queue's record was created: it tells a queue from an earlier one of the same name. */
  readonly queueId: number;
  /** Kept by one server only, in memory. */
  readonly isInMemory?: boolean | undefined;
  /** Whether the queue of an in-memory consumer is durable. */
  readonly isDurable?: boolean | undefined;
  /** Starts at the first stored message instead of the stream's end: the consumer replaces a damaged one. */
  readonly deliversAll?: boolean | undefined;
  /**
   * Starts above this sequence instead of the stream's end, also when a returning server creates the consumer again.
   */
  readonly startsAbove?: number | undefined;
  /** Instead of the five minutes of HIP §2. */
  readonly ackWaitMs?: number | undefined;
  /** The consumer is an outlet, and has the defaults of NATS. `expires` is in seconds. */
  readonly outlet?: { readonly expires: number | undefined; readonly deliverSubject: string | undefined };
}

/** The actual state of a queue's consumer. */
export interface ConsumerState extends ConsumerSpec {
  /** Tells it from a consumer that it has replaced. */
  readonly created?: string | undefined;
  /** The server of a cluster that has a consumer in memory now. */
  readonly server?: string | undefined;
  /** Matching messages that were not delivered yet. */
  readonly pending: number;
  /** Delivered (or nak'd) and not acknowledged. */
  readonly ackPending: number;
  /** Every sequence up to it is acknowledged or does not match. */
  readonly ackFloor: number;
  /** About how many of the messages above the ack floor are acknowledged; absent if not known. */
  readonly settledAbove?: number;
  /** The highest stream sequence delivered, and its sequence in the consumer. */
  readonly delivered: number;
  readonly deliveredSequence: number;
  /** On a cluster: whether the consumer's leader can do what {@link StreamState.canPurge} says. */
  readonly canPurge?: boolean;
  /** On a cluster: the consumer has no leader now, so that only its name is known. In lists only. */
  readonly isLeaderless?: boolean;
  /** NATS has no such consumer: this is the position of a queue that uses the reader. */
  readonly isReader?: boolean;
  /** A pull request waits for its messages, or a subscriber is bound to it. */
  readonly isRead?: boolean;
}

/** The placement and start of a consumer that was just created. */
export interface CreatedConsumer {
  readonly made: ConsumerSpec;
  /** The server of a cluster that keeps a consumer in memory. */
  readonly server?: string | undefined;
  /** The stream's last sequence at that time; absent on a cluster. */
  readonly from?: number | undefined;
}

/** Receives changes of JetStream's state. */
export interface JetStreamListener extends ConnectionsListener {
  /** Publishes are refused because the stream is full (`true`), or accepted again (`false`). */
  full(full: boolean): void;
  /** {@link JetStream.hasCapacity} became true again. */
  writable(): void;
  /**
   * The stream has no leader (`true`: publishes are held in order, pulls may go on) or has one again (`false`). Held
   * messages are stored later, or `refused` after the timeout.
   */
  leaderless(stalled: boolean): void;
  /** On a cluster: another server leads that queue's consumer, and may lack the latest acknowledgements. */
  consumerLeaderChanged(queue: string): void;
  /** NATS has executed an update that this gateway was not waiting for. */
  consumerUpdated(state: ConsumerState): void;
  /** NATS has updated a stream queue's stream while this gateway was not waiting for it. */
  streamUpdated(queueId: number): void;
  /** The trim has found that these queues lack their consumers. */
  consumersMissing(queues: readonly string[]): void;
  /** As {@link TrimmedStream.held}; undefined also if this gateway does not lead the queue's virtual host. */
  held(queue: string): Promise<Held | undefined>;
  /** Whether acknowledgements that were gathered a while ago may still be written. Called in the tick of the write. */
  mayWrite(): boolean;
}

/** The server's file system cannot tell a new stream or consumer from an existing one. */
export class NameClash extends Error {
  override readonly name: string = "NameClash";
  readonly refusal: Refusal;

  constructor(wanted: string, existing: string) {
    super(`the name ${wanted} differs only in case from ${existing}, and the store's file system ignores case`);
    this.refusal = refuse("name-clash", { text: wanted });
  }
}

/** JetStream, or this gateway's lease, was unavailable. Other gateways know it by its `name`. */
export class JetStreamUnavailable extends Error implements JetStreamFailure {
  override readonly name: string = "BusAway";
  readonly code: number = 0;
  readonly timeout: boolean = true;
}

/** A command was discarded before its first write, because its client has left. */
export class Discarded extends JetStreamUnavailable {
  constructor() {
    super("the command was discarded, because its client has disconnected");
  }
}

export interface StreamPublisher {
  /** The largest message: octets of its body and encoded properties. */
  readonly maxPayload: number;
  /** How many octets of {@link maxPayload} the properties take when encoded; infinite where they are too long. */
  encodedSize(propertiesLength: number): number;
  /**
   * False while the window of unconfirmed publishes is full: stop reading publishers until {@link
   * JetStreamListener.writable}.
   */
  readonly hasCapacity: boolean;
  /**
   * Set while further publishes would delay other clients. A connection that has published should pause until it
   * resolves.
   */
  readonly catchingUp: Promise<void> | undefined;
  /** Set while dead letters fill their share of the window. Further ones should wait until it resolves. */
  readonly deadLetterRoom: Promise<void> | undefined;
  readonly isFull: boolean;
  /**
   * Publishes without waiting, in the order of the calls; also accepted without capacity. The octets must not change
   * before the sink is called: a message that no leader stored is sent again.
   */
  publish(
    subject: string,
    properties: Properties,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    format?: MessageFormat,
    routed?: Routed,
  ): void;
  /**
   * Publishes all of these messages contiguously, or none: at most {@link MAX_TRANSACTION_MESSAGES}. Resolves when
   * their outcome is certain, or to `unknown` after the timeout. `late`: one of them was not the
   * {@link Publication.first} on its subject. `too-many`: the server allows no batch of that many messages, and has
   * stored none.
   */
  publishAll(messages: readonly Publication[]): Promise<PublishOutcome | "late" | "too-many">;
}

/** Enough to receive and send 10,000 messages in one transaction. The server's `limits.batch.max_msgs` may be lower. */
export const MAX_TRANSACTION_MESSAGES = 20_000;

export interface QueuePulls {
  openPull(queue: string, sink: PullSink): Pull;
  /**
   * This process no longer uses the queue: its pulls end as `gone`, and its observed message sizes are dropped.
   */
  forgetQueue(queue: string): void;
}

export type StreamCursor = Cursor<PulledMessage>;

export interface StreamCursors {
  /**
   * Reads the messages that match the filters (an antichain) above sequence `above`. `isReplaced`: a `Reader` uses it.
   */
  openCursor(
    filters: readonly string[],
    above: number,
    isReplaced?: boolean,
    withBodies?: boolean,
  ): Promise<StreamCursor>;
}

export interface QueueAcks {
  /** Acknowledges a pulled message, without waiting. The settlements of one tick leave in one write, in order. */
  settle(ackSubject: string, how: Settlement): void;
  /** Naks a delivery whose ack subject is not known; ignored if it is not pending. */
  nakOrphan(queue: string, sequence: number, deliverySequence: number): void;
  /** Like {@link nakOrphan}, but acknowledges the message. */
  ackOrphan(queue: string, sequence: number, deliverySequence: number): void;
  /**
   * Resolves when JetStream has processed every acknowledgement sent to that queue so far. False: it did not answer at
   * once, so some of them may have been sent while the consumer had no leader, and are lost.
   */
  settled(queue: string): Promise<boolean>;
}

export interface QueueConsumers {
  /** Whether the loss of a consumer in memory would be noticed. */
  readonly allowsMemoryConsumers: boolean;
  /**
   * Creates a consumer. Also succeeds if the very same consumer exists; fails if another one does. `leaseCheck`, here
   * and in the operations below: JetStream has no compare-and-set for consumers, so a change that was delayed must not
   * undo what the next leader did.
   */
  createConsumer(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<CreatedConsumer>;
  /** Changes an existing consumer only; `false` if there is none: it never brings a deleted one back. */
  updateConsumer(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<boolean>;
  /** Whether `max_subscriptions` of NATS leaves room to read another queue. */
  mayOpenPull(): Promise<boolean>;
  /** Whether NATS reports that no server serves that consumer. It cannot while a client subscribes to all subjects. */
  isUnserved(queue: string): Promise<boolean>;
  /** The names of all consumers, which costs a fraction of their states. Some may be no queues. */
  consumerNames(): Promise<readonly string[]>;
  /** `false` if there was none. */
  deleteConsumer(queue: string, leaseCheck?: LeaseCheck, isOffline?: boolean): Promise<boolean>;
  /** `isInMemory`: it is not waited for as long as for an election, since its only server may be gone. */
  consumerState(queue: string, isInMemory?: boolean): Promise<ConsumerState | undefined>;
  /**
   * The consumers of all queues, known by their metadata; not those of native readers. The `offline` ones are not
   * asked.
   */
  queueConsumers(offline?: readonly string[]): Promise<readonly ConsumerState[]>;
  /**
   * The durable consumers of the whole stream that are no queues, with their whole names. `isQueue` saves the requests
   * for known queues. The list may be two seconds old, unless `isFresh`.
   */
  foreignConsumers(isQueue: (consumer: string) => boolean, isFresh: boolean): Promise<readonly ConsumerState[]>;
  /** The names by which a NATS application finds one of this virtual host's consumers. */
  locate(consumer: string): { readonly stream: string; readonly consumer: string };
}

/** The stream as its leader has it. */
export interface StreamReader {
  /** Whether the stream is on a cluster. */
  readonly isClustered: boolean;
  /**
   * How long a client's command waits while NATS is unavailable: `AMQP_NATS_TIMEOUT`, and at least as long as an
   * election takes.
   */
  readonly outageTimeoutMs: number;
  /** `age`: how old a cached answer may be, milliseconds; 0 by default. */
  streamState(age?: number): Promise<StreamState>;
  lastSequence(): Promise<number>;
  /** Milliseconds since the epoch by the clock of the stream's leader, to compare with the times of its messages. */
  now(): number;
  /** No message that this gateway has confirmed lies above this sequence. Undefined if that is not tracked. */
  readonly confirmedUpTo: number | undefined;
  /**
   * Messages of the stream above sequence `above`, or stored since that time, on these filters (an antichain), as its
   * leader has it now.
   */
  count(filters: readonly string[], above: number | Date): Promise<number>;
  /** The first message above `above` on this filter, as the stream's leader has it now; undefined: none. */
  messageAbove(filter: string, above: number): Promise<WholeMessage | undefined>;
  /** Undefined if the stream does not have it. */
  readMessage(sequence: number): Promise<WholeMessage | undefined>;
  /** The last message on that subject. */
  lastOn(subject: string): Promise<WholeMessage | undefined>;
  /**
   * The sequence of the first message above `above` on this filter, as the stream's leader has it now; undefined: none.
   */
  nextAbove(filter: string, above: number): Promise<number | undefined>;
  /**
   * Up to `count` messages above `above` that match one of the filters (an antichain), ascending. Its server may lag.
   */
  list(filters: readonly string[], above: number, count: number): Promise<readonly StoredMessage[]>;
  /** The subjects of the stream's messages that match the filter. */
  subjectsOn(filter: string): Promise<readonly string[]>;
}

/** A message at the moment when it is published. */
export type WatchedMessage = Pick<PulledMessage, "subject" | "properties" | "format" | "body" | "routed">;

export interface PublishWatch {
  /**
   * Receives the messages published on these filters (an antichain) from now on, stored or not. Nothing is buffered:
   * the watcher misses messages while it is too slow or disconnected. `failed`: NATS does not permit the subscription.
   */
  watch(filters: readonly string[], watcher: PublishWatcher): { close(): void };
}

export interface PublishWatcher {
  received(message: WatchedMessage): void;
  failed(error: Error): void;
}

/** Reads one subject of a side stream. */
export interface SideReader {
  /** Keeps the stream checked for a loss of data, until the returned function is called once. */
  follow(): () => void;
  state(): Promise<StreamState>;
  /** The sequence of the first message above a sequence, or stored since a time; undefined if there is none. */
  nextAbove(above: number | Date): Promise<number | undefined>;
  openCursor(above: number): Promise<StreamCursor>;
}

export interface SideStream extends SideReader {
  /** Its account or disk has no room for clients' messages. */
  readonly isFull: boolean;
  /** Creates the stream, or corrects its settings. Resolves to whether it was created. */
  provision(leaseCheck: LeaseCheck): Promise<boolean>;
}

/** The stream of a stream queue. */
export interface QueueStream extends SideStream {
  /** Without `routed`, the message counts as published to the default exchange. */
  publish(message: MessageContent, routed: Routed | undefined, sink: PublishSink, tag: number): void;
}

/** A virtual host's delayed messages. Its reader sees only those that are due. */
export interface DelayStream extends SideStream {
  readonly name: string;
  /** Reads all its messages, due or not. */
  readonly waiting: SideReader;
  exists(): Promise<boolean>;
  /**
   * `dueAt` is in milliseconds since the epoch. `published`: the content, if it comes from a publisher and not from a
   * queue.
   */
  schedule(
    dueAt: number,
    payload: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    published?: MessageContent,
  ): void;
  remove(sequences: readonly number[], leaseCheck: LeaseCheck): Promise<void>;
  /** Until it is closed, releases the due messages that NATS has failed to release. */
  watchSchedules(): {
    readonly overdue: readonly { readonly sequence: number; readonly dueAt: number }[];
    close(): void;
  };
  /** The payload at that sequence; undefined if it was removed. */
  read(sequence: number): Promise<Uint8Array | undefined>;
  /** Deletes all delayed messages. */
  purge(): Promise<void>;
}

/**
 * The streams beside a virtual host's message stream: one for each stream queue, and one for delayed messages. The
 * gateway's own login uses them, after core has checked the client's permissions. `root` is the prefix of the virtual
 * host's subjects. Implemented by nats/side/.
 */
export interface SideStreams {
  ofQueue(root: string, queue: Pick<Queue, "name" | "id" | "policy">): QueueStream;
  /** The ids of the queues that have a stream. */
  queueIds(root: string): Promise<readonly number[]>;
  /** Whether a message was ever stored in that queue's stream. */
  wasUsed(root: string, queueId: number): Promise<boolean>;
  delete(root: string, queueId: number, leaseCheck: LeaseCheck): Promise<void>;
  ofDelays(root: string): DelayStream;
}

/** The part of JetStream that a client's own NATS login needs. */
export interface LoginJetStream extends StreamPublisher, Pick<JetStream, "sideStreams" | "subjectsOn"> {}

export interface JetStream
  extends StreamPublisher,
    QueuePulls,
    StreamCursors,
    QueueAcks,
    QueueConsumers,
    StreamReader,
    PublishWatch {
  /** Whether all connections are up. */
  readonly isConnected: boolean;
  readonly sideStreams: SideStreams;
  /**
   * Stores a message of the broker's own, which may use the reserve of a full stream. `isSynced`: its answer waits for
   * the disk.
   */
  record(subject: string, payload: Uint8Array, isSynced: boolean): Promise<PublishOutcome>;
  /** Asks all servers of a cluster for their present run; `heard` is called for each that answers. */
  askServers(heard: (server: ServerRun) => void): void;
}

/** The sequences up to `upTo` that a queue still needs. All other messages delivered up to there are settled. */
export interface Held {
  readonly upTo: number;
  readonly sequences: readonly number[];
}

/** A message of the stream without its contents. */
export interface StoredMessage {
  readonly sequence: number;
  readonly subject: string;
  /** Set in lists: the size of the message's body, and what the stream stores beside the body. */
  readonly bytes?: number;
  readonly overheadBytes?: number;
}

/** The trim's view of the stream: it includes all consumers, not only the queues of one virtual host. */
export interface TrimmedStream extends Pick<StreamReader, "isClustered" | "streamState" | "nextAbove" | "list"> {
  /** Every durable consumer of the stream, native readers' included; `isLeaderless` if it does not answer. */
  allConsumers(): Promise<readonly ConsumerState[]>;
  /** The names of all consumers, which costs a fraction of {@link allConsumers}; some may not be durable. */
  consumerNames(): Promise<readonly string[]>;
  /** Like {@link allConsumers}, but reads one consumer by name. */
  durableConsumer(name: string): Promise<ConsumerState | undefined>;
  /** Every subject in the stream, with its number of messages. */
  subjects(): Promise<ReadonlyMap<string, number>>;
  /** Removes every message up to `sequence`, which must not lie above the last one. */
  trim(sequence: number, leaseCheck: LeaseCheck): Promise<void>;
  /** Removes the messages that match the filter below that sequence; resolves to their number. */
  purge(filter: string, below: number, leaseCheck: LeaseCheck): Promise<number>;
  /** Removes single messages, which costs as much as an ack for each. Consumers forget nothing by it. */
  remove(sequences: readonly number[], leaseCheck: LeaseCheck): Promise<void>;
  /** When that message was published, milliseconds since the epoch; undefined if it was removed. */
  publishedAt(sequence: number): Promise<number | undefined>;
  /** The sequence of the first message that was stored at that time or later. */
  firstSince(time: number): Promise<number | undefined>;
  /** Calls {@link JetStreamListener.consumersMissing} on every gateway. */
  announceMissing(consumers: readonly string[]): void;
  /** Asks the leader of that consumer's virtual host; undefined if it is not certain now. */
  held(consumer: string): Promise<Held | undefined>;
}

/**
 * The permissions of a login. Each resolves to the subject that is not permitted, or to undefined if everything needed
 * is.
 */
export interface Permissions {
  /** To write that key of the topology's bucket. Nothing is written. */
  configure(key: string): Promise<string | undefined>;
  /** To pull messages of that queue and acknowledge them. No message is pulled. */
  read(queue: string): Promise<string | undefined>;
  /** To publish to every subject of the filter. Nothing is published. */
  publish(filter: string): Promise<string | undefined>;
  /**
   * To direct a queue's or exchange's messages to an exchange. If absent, publishing to that exchange or declaring it
   * suffices.
   */
  forward?(source: string, exchange: string): Promise<string | undefined>;
  /**
   * Variants of these checks for listings. They do not try a subject that NATS reports as forbidden, so they log no
   * violation.
   */
  readonly quiet?: Pick<Permissions, "configure" | "read">;
  /** False: a direct reply is an ordinary publish to the default exchange, which NATS denies. */
  readonly mayReply?: boolean;
}

/** Records the positions that a gateway relies on, to detect that NATS has lost data. */
export interface StorageWitness {
  /** NATS has lost data, and this gateway is about to be closed. */
  readonly isRolledBack: boolean;
  /** The stream has reached this sequence. */
  sawSequence(sequence: number): void;
  /** The cache of the whole bucket. */
  follow(topology: Pick<Topology, "revision" | "lastChange">): void;
}

/** Whether there was no answer in time: the outcome is unknown. */
export function isTimeout(error: unknown): boolean {
  return error instanceof Error && (error as { timeout?: unknown }).timeout === true;
}

/**
 * Begins the name of an outlet's consumer, after the prefix of its tenant. No queue's consumer has a `+` in its name.
 */
export const OUTLET_CONSUMER_PREFIX = "outlet+";

/** The escaped names in a consumer's name. On the shared stream, that of a tenant is `<tenant>@<queue>`. */
export function splitConsumerName(consumer: string): { readonly queue: string; readonly tenant: string | undefined } {
  const [queue = "", tenant] = consumer.split("@").reverse();
  return { queue, tenant };
}
