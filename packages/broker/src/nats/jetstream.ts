/**
 * Implements the JetStream port of core/: composes the parts in the sub-folders, and notifies them when a connection is lost or
 * restored.
 *
 * Publishes have a connection of their own. Deliveries, acknowledgements and API requests share the other one: a request
 * must not overtake an acknowledgement, and a client that reads slowly may cost that connection.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { LeaseCheck, ServerRun } from "@amqp/topology";
import type { Subscription } from "@nats-io/nats-core";
import type {
  ConsumerSpec,
  ConsumerState,
  CreatedConsumer,
  Held,
  JetStream,
  JetStreamListener,
  Publication,
  PublishOutcome,
  PublishSink,
  PublishWatcher,
  Pull,
  PullSink,
  Routed,
  Settlement,
  StoredMessage,
  StreamCursor,
  StreamState,
  TrimmedStream,
  WholeMessage,
} from "../core/ports/jetstream.ts";
import { type MessageFormat, PROFILE_PROPERTIES_MAX_BYTES, type Properties } from "../core/ports/message.ts";
import { SinkWrapper } from "../core/ports/sink-wrapper.ts";
import type { Log } from "../logger.ts";
import { fittedName } from "../util/fitted-name.ts";
import { BootRequests, Requests } from "./api/api.ts";
import { onElection } from "./api/cluster.ts";
import { requestWithinPayload } from "./api/leaf.ts";
import { askServers, checkServer } from "./api/servers.ts";
import { withOwnFolder } from "./api/store-names.ts";
import { Connections, type ConnectionUse, type NatsConnections, sharedBy } from "./connection/connection.ts";
import type { RequestOptions, SharedInbox } from "./connection/reply-inbox.ts";
import { hasSpareSubscriptions } from "./connection/subscription-limit.ts";
import { Acks } from "./consume/acks.ts";
import { Consumers, parseUpdated } from "./consume/consumers.ts";
import { base64Length, HEADER_LIMIT, HEADER_OVERHEAD } from "./consume/message.ts";
import { Pulls } from "./consume/pull.ts";
import type { Latencies } from "./latency.ts";
import { TrimCalls } from "./peers/rpc.ts";
import { provisionDeployment, provisionTenantStream } from "./provision/deployment.ts";
import { StreamGuard } from "./provision/guard.ts";
import { type DeploymentOptions, messageSpec, topologySpec } from "./provision/specs.ts";
import { BATCH_HEADER_BYTES } from "./publish/batch.ts";
import { Batches } from "./publish/batches.ts";
import { type SyncStream, syncOf } from "./publish/persistence.ts";
import type { Publisher } from "./publish/publisher.ts";
import { RECORD_BYTES, type SpaceWriter, type StreamSpace } from "./publish/space.ts";
import { NatsSideStreams } from "./side/side-streams.ts";
import { GuardedStream } from "./stream/guarded-stream.ts";
import type { RollbackGuard } from "./stream/rollback.ts";
import {
  firstSince,
  messageAbove,
  nextAbove,
  publishedAt,
  purgeBelow,
  purgeTo,
  readMessage,
  readSubjects,
  removeMessages,
  StreamInfoCache,
  streamExists,
} from "./stream/stream.ts";
import { watchPublishes } from "./stream/watch.ts";
import { StreamWriter } from "./stream/writer.ts";

export interface JetStreamOptions extends NatsConnections {
  readonly stream: string;
  /** The first token of every subject: `amqp`. */
  readonly root: string;
  /** The topology's bucket, `amqp` by default. */
  readonly bucket?: string;
  /** Undefined: 1 for a new stream; an existing one keeps its number. */
  readonly replicas?: number | undefined;
  readonly maxBytes?: number | undefined;
  /** Set if the stream is one virtual host's own. `scope` is its part of the subjects on which replicas call each other. */
  readonly tenant?: (NonNullable<DeploymentOptions["tenant"]> & { readonly scope: string }) | undefined;
  /** The store directory of a NATS server on this machine. */
  readonly storeDir?: string | undefined;
  /** Neither creates nor changes the stream: it fails if there is none. */
  readonly visits?: boolean | undefined;
  /** Nothing is provisioned unless the Service Bus stream is usable too. */
  readonly hasServiceBus?: boolean | undefined;
  /** For a login that does not open the stream itself: the instance that did. */
  readonly guardedBy?: NatsJetStream;
  /** Properties may exceed the limit of a NATS header. */
  readonly allowsLargeProperties?: boolean;
  /** Sends waiting publishes as atomic batches. */
  readonly groupCommit?: boolean | undefined;
  /** Persistent messages and transactions are answered after it. */
  readonly syncStream?: SyncStream | undefined;
  /** JetStream domain. */
  readonly domain?: string | undefined;
  readonly listener: JetStreamListener;
  readonly log: Log;
  /** Called once: the stream was deleted. */
  readonly lost?: ((error: Error) => void) | undefined;
  /** Detects that the stream has lost data while it was open. Shared by all logins on the stream. */
  readonly rollback?: RollbackGuard | undefined;
  /** How long a publish may wait for a leader or an answer, and a read for its answer, milliseconds. */
  readonly natsTimeout?: number;
  /** Octets of unconfirmed publishes above which there is no capacity; the window of {@link InFlight} by default. */
  readonly unconfirmed?: number | undefined;
  /** The timeout of a write, milliseconds: below the lease. */
  readonly writeTimeout?: number;
  /** How long a waiting pull request lives, milliseconds: no longer than the lease. */
  readonly pullExpires?: number;
  /** Where the times of JetStream's answers are counted. */
  readonly latencies?: Latencies | undefined;
  /** As the connections' own `inboxPrefix`. */
  readonly inboxPrefix?: string;
}

/** A login's window for the messages that the gateway's login stores in priority levels. */
const LEVEL_WINDOW_BYTES: number = 8 * 1024 * 1024;
/** Two inboxes for a queue's pull, and two for takeovers. */
const SPARE_SUBSCRIPTIONS = 4;
const NATS_TIMEOUT_MS = 30_000;
/** The default timeout of a write, and expiry of a pull request. */
const DEFAULT_TIMEOUT_MS = 2_500;
/** How long an ending pull still takes messages that JetStream sends without a pause. */
const MAX_DRAIN_MS = 500;
/** How long a stream is missing before it counts as deleted: a server that has just started may not know it yet. */
const MISSING_STREAM_GRACE_MS = 1_000;

/** Checks the server, and opens or creates the stream. Throws `BootError` with one line that names the remedy. */
export async function openJetStream(options: JetStreamOptions): Promise<NatsJetStream> {
  const jetstream = new NatsJetStream(options);
  try {
    await jetstream.open();
    return jetstream;
  } catch (error) {
    await jetstream.close();
    throw error;
  }
}

export class NatsJetStream implements JetStream, TrimmedStream {
  readonly sideStreams: NatsSideStreams;
  readonly #options: JetStreamOptions;
  readonly #connections: Connections;
  readonly #requests: Requests;
  readonly #bootRequests: BootRequests;
  readonly #deliveryRequests: Requests;
  readonly #writer: StreamWriter;
  readonly #publisher: Publisher;
  readonly #batches: Batches;
  readonly #pulls: Pulls;
  /** The pulls of cursors: a login that may read a queue need not be permitted to read the stream. */
  readonly #cursorPulls: Pulls;
  readonly #acks: Acks;
  readonly #consumers: Consumers;
  /** Shared by all logins on the stream. */
  readonly #stream: GuardedStream;
  readonly #space: StreamSpace;
  readonly #spaceWriter: SpaceWriter;
  #pendingBatchBytes = 0;
  #pendingLevelBytes = 0;
  readonly #elections: Subscription;
  readonly #infoCache: StreamInfoCache;
  #trimCalls: TrimCalls | undefined;
  #bucketGuard: StreamGuard | undefined;
  #isReplicated: boolean = false;
  /** Every gateway hears the answers to updates of consumers, because an update can outlive its sender. */
  #updates: SharedInbox | undefined;
  #isStandalone: boolean = false;
  #isMissing: boolean = false;

  /** Use {@link openJetStream}: the constructor does not check the server. */
  constructor(options: JetStreamOptions) {
    this.#options = options;
    const { stream, log, listener, latencies } = options;
    const { natsTimeout: timeout = NATS_TIMEOUT_MS, inboxPrefix = "_INBOX" } = options;
    const connectionsListener = {
      disconnected: () => listener.disconnected(),
      reconnected: (restarted: boolean) => {
        if (options.guardedBy === undefined) this.#stream.reconnected();
        listener.reconnected(restarted);
      },
      down: (use: ConnectionUse) => this.#down(use),
      up: (use: ConnectionUse) => this.#up(use),
    };
    this.#connections = new Connections(options, connectionsListener, log, options.rollback);
    const { publishing, delivering, api } = this.#connections;
    delivering.wire.mayWrite = () => listener.mayWrite?.() ?? true;
    const requesting = {
      domain: options.domain,
      writeTimeout: options.writeTimeout ?? DEFAULT_TIMEOUT_MS,
      readTimeout: timeout,
      missing: () => void this.#missing(),
      latency: latencies?.api,
    };
    this.#requests = new Requests(api, requesting);
    this.#bootRequests = new BootRequests(api, options.domain, timeout, log);
    // On the connection of the acknowledgements, to be processed after them, whichever connection has the other
    // requests.
    this.#deliveryRequests = api === delivering ? this.#requests : new Requests(delivering, requesting);
    const { guardedBy, storeDir, rollback, visits } = options;
    const guarding = { requests: this.#requests, connection: api.client, stream, storeDir, rollback, visits, log };
    this.#stream = guardedBy === undefined ? new GuardedStream(guarding) : guardedBy.#stream;
    this.#space = this.#stream.space;
    this.#spaceWriter = {
      pendingBytes: () => this.#publisher.pendingBytes + this.#pendingBatchBytes,
      retry: () => this.#publisher.retry(),
      full: (isFull) => listener.full(isFull),
    };
    this.#space.writers.add(this.#spaceWriter);
    if (this.#space.isFull) listener.full(true);
    const sending = { link: publishing, guard: publishing.guard, settings: () => this.#space.settings, timeout, log };
    this.#writer = new StreamWriter({
      ...sending,
      stream,
      guarded: this.#stream,
      advisories: api,
      windowOctets: options.unconfirmed,
      space: this.#space,
      groupCommit: options.groupCommit,
      sync: syncOf(options),
      refuses: () => this.refusesPublishes,
      listener: {
        writable: () => listener.writable(),
        leaderless: (leaderless) => {
          listener.leaderless?.(leaderless);
          // Perhaps there is no stream any more.
          if (leaderless) void this.streamState().catch(() => undefined);
        },
        full: (octets) => this.#space.refused(octets),
      },
      inboxPrefix,
      latency: latencies?.publish,
    });
    this.#batches = new Batches({ ...sending, sync: syncOf(options), full: (bytes) => this.#space.refused(bytes) });
    this.#publisher = this.#writer.publisher;
    this.#writer.followers.add(this.#batches);
    const isDeleted = async (queue: string): Promise<boolean> => (await this.#consumers.state(queue)) === undefined;
    this.#acks = new Acks({ link: delivering, requests: this.#deliveryRequests, stream, timeout, isDeleted });
    const pulling = {
      log,
      latency: latencies?.pull,
      inboxPrefix,
      expires: options.pullExpires ?? DEFAULT_TIMEOUT_MS,
      flowing: () => MAX_DRAIN_MS,
      nextSubject: (queue: string) => this.#requests.subject(`CONSUMER.MSG.NEXT.${stream}.${fittedName(queue)}`),
      isDeleted,
    };
    this.#pulls = new Pulls({ ...pulling, connection: delivering, guard: delivering.guard });
    this.#cursorPulls = api === delivering ? this.#pulls : new Pulls({ ...pulling, connection: api, guard: api.guard });
    const isClustered = (): boolean => this.isClustered;
    const full = (): void => void this.#space.read().then(() => this.#space.admit(1, false));
    const sharing = { publishing, api, requesting, pulling, inboxPrefix, timeoutMs: timeout, isClustered, full };
    this.sideStreams = guardedBy?.sideStreams ?? new NatsSideStreams({ ...options, ...sharing });
    const isBeyondEnd = async (sequence: number): Promise<boolean> =>
      sequence > (options.rollback?.highest ?? 0) && sequence > (await this.lastSequence());
    this.#consumers = new Consumers(this.#requests, stream, isClustered, isBeyondEnd);
    this.#infoCache = new StreamInfoCache(async () => {
      const state = await this.#stream.state();
      return { ...state, maxBytes: this.#space.effectiveLimit(state) };
    });
    this.#elections = onElection(
      api.client,
      "CONSUMER",
      `${stream}.*`,
      (consumer) =>
        void this.#consumers.wholeName(consumer).then(
          (queue) => listener.consumerLeaderChanged?.(queue),
          () => undefined,
        ),
    );
  }

  /** The checks at boot; part of {@link openJetStream}. */
  async open(): Promise<void> {
    const { delivering, visits, bucket = "amqp", listener, log } = this.#options;
    if (this.#options.tenant === undefined) await checkServer(delivering, this.#requests, log);
    const deployment = { ...this.#options, bucket };
    const { tenant } = deployment;
    const { messages, topology } =
      tenant === undefined
        ? await provisionDeployment(this.#bootRequests, deployment, log)
        : { messages: await provisionTenantStream(this.#bootRequests, messageSpec(deployment), visits, log) };
    this.#isReplicated = (messages.config.num_replicas ?? 1) > 1;
    this.#isStandalone = (messages as { cluster?: { name?: string } }).cluster?.name === undefined;
    const guarding = { connection: this.#connections.api.client, requests: this.#requests, visits, log };
    this.#stream.enforce(messageSpec(deployment), messages);
    this.#bucketGuard = topology && new StreamGuard(topologySpec(deployment), topology, guarding);
    this.#trimCalls = new TrimCalls(this.#connections.api, bucket, tenant?.scope ?? "", listener);
    this.#updates = sharedBy(this.#connections.api.client).replies.share(
      `_AMQP.${bucket}.${tenant?.scope ?? ""}$updated`,
      (answer) => {
        const state = parseUpdated(answer);
        if (state !== undefined) listener.consumerUpdated?.(state);
      },
      () => {
        this.#updates = undefined;
      },
    );
    await this.#space.read();
  }

  /** Ends every pull. Does not wait for publishes in flight; the caller closes the connections. */
  async close(): Promise<void> {
    this.#space.writers.delete(this.#spaceWriter);
    if (this.#options.guardedBy === undefined) this.#stream.close();
    this.#bucketGuard?.close();
    this.#elections.unsubscribe();
    this.#trimCalls?.close();
    this.#updates?.unsubscribe();
    if (this.#options.guardedBy === undefined) await this.sideStreams.close();
    await this.#pulls.close();
    if (this.#cursorPulls !== this.#pulls) await this.#cursorPulls.close();
    this.#writer.close();
    this.#connections.close();
  }

  get maxPayload(): number {
    return this.#connections.publishing.maxPayload - HEADER_OVERHEAD;
  }

  encodedSize(propertiesLength: number): number {
    const octets = base64Length(propertiesLength);
    const fits =
      this.#options.allowsLargeProperties === true
        ? propertiesLength <= PROFILE_PROPERTIES_MAX_BYTES
        : octets + HEADER_OVERHEAD <= HEADER_LIMIT;
    return fits ? octets : Number.POSITIVE_INFINITY;
  }

  /** The stream's present settings could drop messages. */
  get refusesPublishes(): boolean {
    return this.#stream.refusesPublishes;
  }

  get isFull(): boolean {
    return this.#space.isFull && !this.#space.isClosed;
  }

  get hasCapacity(): boolean {
    return this.#publisher.hasCapacity && this.#pendingLevelBytes < LEVEL_WINDOW_BYTES;
  }

  /** A request on the publishing connection, for others that use it too. */
  request(subject: string, payload: string | Uint8Array, options: RequestOptions): Promise<string> {
    return requestWithinPayload(this.#connections.publishing, subject, payload, options);
  }

  get isConnected(): boolean {
    return this.#connections.isUp;
  }

  publish(
    subject: string,
    properties: Properties,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    format?: MessageFormat,
    routed?: Routed,
  ): void {
    const { guardedBy } = this.#options;
    // NATS permissions cannot name a queue's priority levels. The gateway's login stores the copy, after core has checked the client's.
    if (guardedBy !== undefined && routed?.isForLevel === true && !routed.isDeadLetter) {
      const bytes = body.reduce((sum, piece) => sum + piece.length, RECORD_BYTES + subject.length + properties.length);
      guardedBy.publish(subject, properties, body, this.#inLevelWindow(sink, bytes), tag, format, routed);
      return;
    }
    this.#publisher.publish(subject, properties, body, sink, tag, format, routed);
  }

  #inLevelWindow(sink: PublishSink, bytes: number): PublishSink {
    this.#pendingLevelBytes += bytes;
    return new SinkWrapper(sink, (tag, outcome, subject) => {
      const hadCapacity = this.hasCapacity;
      this.#pendingLevelBytes -= bytes;
      sink.published(tag, outcome, subject);
      if (!hadCapacity && this.hasCapacity) this.#options.listener.writable();
    });
  }

  async publishAll(messages: readonly Publication[]): Promise<PublishOutcome | "late"> {
    const { guardedBy } = this.#options;
    if (guardedBy !== undefined && messages.some(({ isForLevel }) => isForLevel))
      return await this.#publisher.inOrder(() => guardedBy.publishAll(messages));
    let bytes = 0;
    for (const { subject, properties, body } of messages) {
      bytes += RECORD_BYTES + BATCH_HEADER_BYTES + subject.length + base64Length(properties.length);
      for (const piece of body) bytes += piece.length;
    }
    // A transaction that only acknowledges stores nothing but records, and drains its queues.
    const usesReserve = messages.every(({ first }) => first === true);
    for (;;) {
      const admission =
        this.#publisher.awaitsAdmission && this.#space.writers.has(this.#spaceWriter)
          ? "wait"
          : this.#space.admit(bytes, usesReserve);
      if (admission === "full") return "full";
      if (admission === "admitted") break;
      await this.#space.read();
    }
    this.#pendingBatchBytes += bytes;
    try {
      return await this.#publisher.inOrder(async () =>
        this.refusesPublishes ? "refused" : await this.#batches.publish(messages),
      );
    } finally {
      this.#pendingBatchBytes -= bytes;
    }
  }

  async mayOpenPull(): Promise<boolean> {
    const { isUp, client } = this.#connections.delivering;
    return !isUp || (await hasSpareSubscriptions(client, SPARE_SUBSCRIPTIONS));
  }

  openPull(queue: string, sink: PullSink): Pull {
    return this.#pulls.open(queue, sink);
  }

  forgetQueue(queue: string): void {
    this.#pulls.forget(queue);
  }

  async openCursor(filters: readonly string[], above: number): Promise<StreamCursor> {
    const name = await this.#consumers.createCursor(filters, above);
    return {
      openPull: (sink) => this.#cursorPulls.open(name, sink),
      close: () => {
        this.#cursorPulls.forget(name);
        // Not awaited: if this fails, the consumer expires by itself.
        void this.#consumers.delete(name).catch(() => false);
      },
    };
  }

  watch(filters: readonly string[], watcher: PublishWatcher): { close(): void } {
    return watchPublishes(this.#connections.api.client, filters, watcher);
  }

  settle(token: string, how: Settlement): void {
    this.#acks.settle(token, how);
  }

  nakOrphan(queue: string, sequence: number, deliverySequence: number): void {
    this.#acks.settleOrphan(queue, sequence, deliverySequence, "nak");
  }

  ackOrphan(queue: string, sequence: number, deliverySequence: number): void {
    this.#acks.settleOrphan(queue, sequence, deliverySequence, "ack");
  }

  async settled(queue: string): Promise<boolean> {
    return await this.#acks.settled(queue);
  }

  /** Whether the stream is on a cluster. */
  get isClustered(): boolean {
    // A leaf node's stream may be on a cluster elsewhere.
    return this.#isReplicated || this.#connections.delivering.isClustered;
  }

  async streamState(age?: number): Promise<StreamState> {
    return await this.#infoCache.state(age);
  }

  lastSequence(): Promise<number> {
    return this.#infoCache.last();
  }

  async createConsumer(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<CreatedConsumer> {
    // Nothing watches the server of an unreplicated stream on a cluster, which would create a consumer in memory again by itself.
    const isSingleCopy = spec.isSingleCopy === true && (this.#isReplicated || this.#isStandalone);
    const create = (): Promise<CreatedConsumer> => this.#consumers.create({ ...spec, isSingleCopy }, leaseCheck);
    // The consumer of an existing queue is rebuilt even if an earlier version allowed it a clashing name.
    return await (spec.deliversAll === true
      ? create()
      : withOwnFolder({ ...this.#options, name: fittedName(spec.queue) }, create));
  }

  async updateConsumer(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<boolean> {
    return await this.#consumers.update(spec, leaseCheck, this.#updates?.inbox);
  }

  async isUnserved(queue: string): Promise<boolean> {
    return await this.#acks.isUnserved(queue);
  }

  async deleteConsumer(queue: string, leaseCheck?: LeaseCheck, isOffline?: boolean): Promise<boolean> {
    const wasThere = await this.#consumers.delete(queue, leaseCheck, isOffline);
    this.#pulls.forget(queue);
    return wasThere;
  }

  async consumerState(queue: string, isSingleCopy: boolean = false): Promise<ConsumerState | undefined> {
    return await this.#consumers.state(queue, isSingleCopy);
  }

  async queueConsumers(): Promise<readonly ConsumerState[]> {
    return await this.#consumers.queues();
  }

  async count(filters: readonly string[], above: number | Date): Promise<number> {
    return await this.#consumers.count(filters, above);
  }

  async messageAbove(filter: string, above: number): Promise<WholeMessage | undefined> {
    return await messageAbove(this.#requests, this.#options.stream, filter, above);
  }

  async readMessage(sequence: number): Promise<WholeMessage | undefined> {
    return await readMessage(this.#requests, this.#options.stream, sequence);
  }

  async nextAbove(filter: string, above: number): Promise<number | undefined> {
    return await nextAbove(this.#requests, this.#options.stream, filter, above);
  }

  async subjectsOn(filter: string): Promise<readonly string[]> {
    return [...(await readSubjects(this.#requests, this.#options.stream, filter)).keys()];
  }

  askServers(heard: (server: ServerRun) => void): void {
    if (this.#isReplicated) askServers(this.#connections.api, heard);
  }

  async allConsumers(): Promise<readonly ConsumerState[]> {
    return await this.#consumers.durable();
  }

  async consumerNames(): Promise<readonly string[]> {
    return await this.#consumers.names();
  }

  async durableConsumer(name: string): Promise<ConsumerState | undefined> {
    return await this.#consumers.stateOrLeaderless(name);
  }

  async subjects(): Promise<ReadonlyMap<string, number>> {
    return await readSubjects(this.#requests, this.#options.stream);
  }

  announceMissing(consumers: readonly string[]): void {
    this.#trimCalls?.announceMissing(consumers);
  }

  async held(consumer: string): Promise<Held | undefined> {
    return await this.#trimCalls?.held(consumer);
  }

  async trim(sequence: number, leaseCheck: LeaseCheck): Promise<void> {
    await purgeTo(this.#requests, this.#options.stream, sequence, leaseCheck);
  }

  async purge(filter: string, below: number, leaseCheck: LeaseCheck): Promise<number> {
    return await purgeBelow(this.#requests, this.#options.stream, { filter, below }, leaseCheck);
  }

  async list(filters: readonly string[], above: number, count: number): Promise<readonly StoredMessage[]> {
    return await this.#consumers.list(filters, above, count);
  }

  async remove(sequences: readonly number[], leaseCheck: LeaseCheck): Promise<void> {
    await removeMessages(this.#requests, this.#options.stream, sequences, leaseCheck);
  }

  async publishedAt(sequence: number): Promise<number | undefined> {
    return await publishedAt(this.#requests, this.#options.stream, sequence);
  }

  async firstSince(time: number): Promise<number | undefined> {
    return await firstSince(this.#requests, this.#options.stream, time);
  }

  async #missing(): Promise<void> {
    if (this.#isMissing) return;
    this.#isMissing = true;
    await sleep(MISSING_STREAM_GRACE_MS, undefined, { ref: false });
    const { stream, lost } = this.#options;
    const isThere = await streamExists(this.#requests, stream).catch(() => true);
    if (isThere) this.#isMissing = false;
    else lost?.(new Error(`the stream ${stream} was deleted, and with it the messages of all queues`));
  }

  #down(use: ConnectionUse): void {
    if (use === "delivering") this.#pulls.down();
    if (use === "api") this.#cursorPulls.down();
    this.#changed(use);
  }

  #up(use: ConnectionUse): void {
    if (use === "delivering") this.#acks.up();
    this.#changed(use);
    if (use === "delivering") this.#pulls.up();
    if (use === "api") this.#cursorPulls.up();
  }

  #changed(use: ConnectionUse): void {
    if (this.#options.guardedBy === undefined && use !== "publishing")
      this.sideStreams.changed(this.#connections[use].isUp);
    if (use === "delivering") this.#deliveryRequests.changed();
    if (use === "api" || this.#connections.api === this.#connections.delivering) this.#requests.changed();
  }
}
