/**
 * A virtual host as this replica serves it: the operations that front ends call (`VirtualHost`).
 *
 * Topology changes go to the leader, wherever it runs; publishing, consuming, get, purge and counts are done here. If the
 * login's permissions are those of its NATS user (`boot/open-accounts.ts`), each operation first asks NATS for them; the server
 * itself checks publishes. Front ends pass queue and exchange names, which are converted here to words, their form as a subject
 * token (`names.ts`).
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type NamespaceRecords,
  type Owner,
  type Queue,
  routedKey,
  SETTINGS_KEY,
  type Settings,
  type Topology,
} from "@amqp/topology";
import {
  checkRoutingKey,
  type ExchangeKind,
  fromSubject,
  isFault,
  type Named,
  type NameRule,
  toName,
  toWord,
} from "@amqp/translator";
import { isRefusal, type Refusal, refuse, refuseFault } from "../../refusals.ts";
import { atMost } from "../../util/at-most.ts";
import { KeyedMutex } from "../../util/keyed-mutex.ts";
import { bindingFilters, checkKeyLength, planBinding } from "../leader/bindings.ts";
import type { DescribedConnection, Inspector } from "../monitoring/reports.ts";
import type { Tracer } from "../monitoring/tracer.ts";
import type { SettingsChange } from "../policies/changes.ts";
import { ignoredArguments } from "../ports/difference.ts";
import type { PublishSink, StreamState } from "../ports/jetstream.ts";
import type { Delivery, MessageContent, MessageFormat, Properties } from "../ports/message.ts";
import type { NatsPrincipal } from "../ports/needs.ts";
import { declaredKind, type Profile } from "../ports/profile.ts";
import { type ExchangeBindingSpec, toRoutedPlace } from "../ports/specs.ts";
import {
  type BindingSpec,
  type Browser,
  type Client,
  type ExchangeSpec,
  type FrontEnd,
  isReplyAddress,
  type QueueCounts,
  type QueueDescription,
  type QueueSpec,
  type Retry,
  type Route,
  type RoutedMessage,
  type SubscribeOptions,
  type Subscriber,
  type Subscription,
  type VirtualHost,
  type Watcher,
} from "../ports/virtual-host.ts";
import type { QueueSubscription } from "../queue/queue.ts";
import { uniqueId } from "../replicas/replica-lease.ts";
import type { ReplyTransport } from "../replicas/rpc.ts";
import { ORIGIN_RESERVE_BYTES } from "../routing/routing.ts";
import { type CommitOutcome, commit, type Settlement } from "../storage/transaction.ts";
import { retryLater } from "../streams/retry.ts";
import { Access, bindingNeeds } from "./access.ts";
import { queueLock, usableQueue } from "./context.ts";
import { Names } from "./names.ts";
import { Replica, type ReplicaOptions } from "./replica.ts";
import { Replies } from "./replies.ts";

/** The delay before the deletion of a closed connection's exclusive queues is retried. */
const CLOSE_RETRY_DELAY_MS = 2_000;

/** How long a closing channel or connection waits for JetStream to requeue its deliveries. */
const REQUEUE_TIMEOUT_MS = 4_000;

const MAX_LOGGED_ARGUMENTS = 1_000;

export interface LocalVirtualHostOptions extends ReplicaOptions {
  /** The prefix of its queues in consumer names; absent where it has the whole stream. */
  readonly consumerPrefix?: string;
  /** Carries direct replies between gateways. */
  readonly replies: ReplyTransport;
  /** The login that `permissions` belong to. */
  readonly principal?: NatsPrincipal;
}

interface NamedSubscription {
  readonly queue: Queue;
  readonly subscriber: Subscriber;
  readonly subscription: QueueSubscription;
}

export class LocalVirtualHost implements VirtualHost {
  readonly #replica: Replica;
  readonly #access: Access;
  readonly #names: Names;
  readonly #replies: Replies;
  readonly #tracer: Tracer | undefined;
  /** Client → its exclusive queues, which are deleted with it. */
  readonly #exclusive: Map<string, Set<string>> = new Map<string, Set<string>>();
  /** Orders this replica's subscribes and cancels on a queue. Distinct from the leader's mutex, which each of them waits for. */
  readonly #mutex: KeyedMutex = new KeyedMutex();
  /** Subscriptions that have a name, by queue and name. */
  readonly #named: Map<string, NamedSubscription> = new Map<string, NamedSubscription>();
  /** The ignored arguments that were logged. */
  readonly #logged: Set<string> = new Set();

  /** Called when a client has declared an exchange, before it is answered. */
  declared: (exchange: string) => Promise<void> = () => Promise.resolve();

  /** As {@link Replica.open}. */
  static async open(options: LocalVirtualHostOptions): Promise<LocalVirtualHost> {
    return new LocalVirtualHost(await Replica.open(options), options);
  }

  private constructor(
    replica: Replica,
    { permissions, principal, consumerPrefix, replies, tracer }: LocalVirtualHostOptions,
  ) {
    this.#tracer = tracer;
    this.#replica = replica;
    this.#access = new Access(permissions, replica.routing, principal);
    this.#names = new Names(replica.context.names, consumerPrefix, replica.context.profile);
    this.#replies = new Replies(replies);
    replica.displace = (queue, name) => this.#displace(queue, name);
    replica.reportCancelled = (queue) => this.#mutex.run(queueLock(queue.name), () => this.#cancelled(queue));
  }

  /** As {@link Replica.close}. */
  close(): Promise<void> {
    this.#replies.close();
    return this.#replica.close();
  }

  /** As {@link Replica.holdsTransient}. */
  get holdsTransient(): boolean {
    return this.#replica.holdsTransient;
  }

  openClient(connection?: DescribedConnection): Client {
    return this.#replica.clients.open(connection);
  }

  claimName(name: string, evict?: () => void): Promise<(() => void) | undefined> {
    return this.#replica.claims.claim(name, evict);
  }

  get inspector(): Inspector {
    return this.#replica.inspector;
  }

  /** Which names clients may use. */
  get names(): NameRule {
    return this.#replica.context.names;
  }

  get profile(): Profile {
    return this.#replica.context.profile;
  }

  get settings(): Settings {
    return this.#replica.context.topology.settings();
  }

  /** The records of the namespaces inside this one. */
  get tenants(): ReadonlyMap<string, NamespaceRecords> {
    return this.#replica.context.topology.tenants();
  }

  /** See {@link Topology.users}. */
  get users(): Topology["users"] {
    return this.#replica.context.topology.users;
  }

  /** Resolves when every replica has applied a revision of the bucket, by default this replica's latest, or has lost its lease. */
  appliedEverywhere(revision: number = this.#replica.context.topology.revision): Promise<void> {
    return this.#replica.context.replicas.barrier(revision);
  }

  /** The type as clients declare it; undefined if this replica knows no such exchange. */
  exchangeType(name: string): string | undefined {
    const exchange = this.#replica.context.topology.exchange(toWord("exchange", name));
    return exchange?.state === "ready" ? declaredKind(exchange) : undefined;
  }

  /** The exchange and routing key of a publish's subject. */
  addressOf(subject: string): { readonly exchange: string; readonly routingKey: string } | undefined {
    return fromSubject(subject, this.#replica.context.topology.root);
  }

  refusalOf(subject: string): Refusal {
    const name = this.addressOf(subject)?.exchange;
    const refusal =
      name === undefined ? undefined : this.#access.toRefusal(subject, { right: "write", kind: "exchange", name });
    return refusal ?? refuse("not-permitted", { text: subject });
  }

  get defaultQueueType(): VirtualHost["defaultQueueType"] {
    return this.settings.metadata.defaultQueueType;
  }

  async changeSettings(change: SettingsChange): Promise<Refusal | undefined> {
    return (await this.#access.mayConfigure(SETTINGS_KEY)) ?? this.#replica.leaderClient.call("changeSettings", change);
  }

  async purgeDelayed(): Promise<Refusal | undefined> {
    const { jetstream, topology } = this.#replica.context;
    const refusal = await this.#access.mayConfigure(SETTINGS_KEY);
    if (refusal === undefined) await jetstream.sideStreams.ofDelays(topology.root).purge();
    return refusal;
  }

  /** Whether another replica serves clients. */
  get isServedElsewhere(): boolean {
    return this.#replica.context.replicas.serving.length > 0;
  }

  /** Whether all connections to NATS are up. */
  get isConnected(): boolean {
    return this.#replica.context.jetstream.isConnected;
  }

  /** See {@link Health.isAway}. */
  get isAway(): boolean {
    return this.#replica.health.isAway;
  }

  streamState(): Promise<StreamState> {
    return this.#replica.context.jetstream.streamState();
  }

  /** Whether this replica leads, and trims the stream; then, which consumer needs the stream's first message. */
  get trimming(): { readonly isLeader: boolean; readonly heldBy: string | undefined } {
    const { context, leader } = this.#replica;
    return { isLeader: context.election.isLeader, heldBy: leader.streamHeldBy };
  }

  async closeClient(client: Client): Promise<void> {
    this.#replica.clients.close(client.id);
    const names = [...(this.#exclusive.get(client.id) ?? [])];
    this.#exclusive.delete(client.id);
    if (names.length === 0) return;
    try {
      const isThere = (): boolean => !this.isAway;
      await this.#replica.leaderClient.call("deleteOwned", { asker: this.#asker(client), names }, isThere);
    } catch (error) {
      // JetStream does not answer. While this replica lives, only it can delete them.
      this.#exclusive.set(client.id, new Set(names));
      setTimeout(() => void this.closeClient(client).catch(() => undefined), CLOSE_RETRY_DELAY_MS).unref();
      throw error;
    }
  }

  checkNew(what: Named, name: string): Refusal | undefined {
    return this.#names.checkNew(what, name);
  }

  checkBindingKey(binding: BindingSpec, kind: ExchangeKind): Refusal | undefined {
    const filters = planBinding(this.#replica.context, kind, binding.exchange, binding);
    return isRefusal(filters) ? filters : undefined;
  }

  async declareExchange(spec: ExchangeSpec): Promise<Refusal | undefined> {
    const refusal = spec.name === "" ? undefined : this.#names.checkNew("exchange", spec.name);
    const name = toWord("exchange", spec.name);
    const alternate = spec.alternate === undefined ? {} : { alternate: toWord("exchange", spec.alternate) };
    const forwardsTo = alternate.alternate;
    const refused =
      refusal ??
      (await this.#access.mayConfigureExchange(name)) ??
      (await this.#access.mayForward(
        "exchange",
        name,
        forwardsTo === undefined ? undefined : { exchange: forwardsTo },
      )) ??
      (await this.#replica.leaderClient.call("declareExchange", { ...spec, name, ...alternate }));
    if (refused !== undefined) return refused;
    this.#logIgnored("exchange", spec);
    await this.declared(spec.name);
    return undefined;
  }

  async checkExchange(name: string): Promise<Refusal | undefined> {
    const refusal = name === "" ? undefined : this.#names.check("exchange", name);
    return refusal ?? this.#replica.leader.exchanges.check(toWord("exchange", name));
  }

  async deleteExchange(name: string, { ifUnused }: { readonly ifUnused: boolean }): Promise<Refusal | undefined> {
    const word = toWord("exchange", name);
    return (
      this.#names.checkDeletion(name) ??
      (await this.#access.mayConfigureExchange(word)) ??
      this.#replica.leaderClient.call("deleteExchange", { name: word, ifUnused })
    );
  }

  async declareQueue(client: Client, spec: QueueSpec): Promise<Refusal | QueueCounts> {
    const isGenerated = spec.name === "";
    const name = isGenerated ? this.#names.generatedPrefix + uniqueId() : spec.name;
    const word = toWord("queue", name);
    // Recorded first: a connection that closes before the answer must not leave the queue behind.
    if (spec.exclusive) this.#own(client, word);
    const refusal = isGenerated ? undefined : this.#names.checkNew("queue", name);
    const denied =
      refusal ??
      (await this.#access.mayConfigureQueue(word)) ??
      (await this.#access.mayForward("queue", word, spec.policy?.deadLetter));
    if (denied !== undefined) return denied;
    const question = { asker: this.#asker(client), spec: { ...spec, name: word } };
    try {
      for (;;) {
        const declared = await this.#replica.leaderClient.call("declareQueue", question);
        if (isRefusal(declared)) return declared;
        this.#logIgnored("queue", spec);
        if (declared.made) return { name, messages: 0, consumers: 0 };
        const counts = await this.checkQueue(client, name);
        // Somebody may have deleted it since: then it is declared anew.
        if (!isRefusal(counts) || counts.name !== "no-queue") return counts;
      }
    } finally {
      if (spec.exclusive && this.#replica.clients.find(client.id) === undefined) {
        // The client left before the answer: the leader may have deleted its queues before this one existed.
        this.#own(client, word);
        await this.closeClient(client).catch(() => undefined); // tries again
      }
    }
  }

  async checkQueue(client: Client, name: string): Promise<Refusal | QueueCounts> {
    const { context } = this.#replica;
    const queue = await this.#usableQueue(client, name);
    if (isRefusal(queue)) return queue;
    const localQueue = queue.type === "stream" ? undefined : context.localQueues.of(queue);
    const [messages, elsewhere] = await Promise.all([
      localQueue?.ready() ?? context.streamQueues.count(queue),
      context.replicas.subscriptionsElsewhere(queue.name),
    ]);
    return {
      name,
      messages,
      consumers: (localQueue?.subscriptionCount ?? context.streamQueues.consumerCount(queue.name)) + elsewhere,
    };
  }

  async deleteQueue(
    client: Client,
    name: string,
    options: { readonly ifUnused: boolean; readonly ifEmpty: boolean },
  ): Promise<Refusal | { readonly messages: number }> {
    const word = toWord("queue", name);
    const refusal = await this.#access.mayConfigureQueue(word);
    const question = { asker: this.#asker(client), name: word, ...options };
    return refusal ?? this.#replica.leaderClient.call("deleteQueue", question);
  }

  async purgeQueue(client: Client, name: string): Promise<Refusal | { readonly messages: number }> {
    const refusal = await this.#access.mayRead(name);
    if (refusal !== undefined) return refusal;
    const queue = await this.#usableQueue(client, name);
    if (isRefusal(queue)) return queue;
    if (queue.type === "stream") return refuse("stream-operation", { text: "queue.purge", queue: queue.name });
    return { messages: await this.#replica.context.localQueues.of(queue).purge() };
  }

  async bind(
    client: Client,
    bindings: readonly BindingSpec[],
  ): Promise<{ readonly done: number; readonly refusal: Refusal | undefined }> {
    const refusals = await Promise.all(bindings.map((binding) => this.#mayBind(binding)));
    const first = refusals.findIndex((refusal) => refusal !== undefined);
    if (first === 0) return { done: 0, refusal: refusals[0] };
    // In this order, up to the first refusal.
    const permitted = first < 0 ? bindings : bindings.slice(0, first);
    const { done, refusal } = await this.#replica.leaderClient.call("bind", {
      asker: this.#asker(client),
      bindings: permitted.map(toWords),
    });
    return { done, refusal: refusal ?? refusals[first] };
  }

  async unbind(client: Client, binding: BindingSpec): Promise<Refusal | undefined> {
    const inWords = toWords(binding);
    const refusal = await this.#access.mayConfigureBinding(inWords);
    return refusal ?? this.#replica.leaderClient.call("unbind", { asker: this.#asker(client), binding: inWords });
  }

  async changeExchangeBinding(change: "bind" | "unbind", spec: ExchangeBindingSpec): Promise<Refusal | undefined> {
    if (this.profile !== "rabbitmq") return refuse("exchange-binding");
    if (spec.source === "" || spec.destination === "") return refuse("default-exchange");
    const binding = {
      ...spec,
      source: toWord("exchange", spec.source),
      destination: toWord("exchange", spec.destination),
    };
    const refusal =
      this.#names.check("exchange", spec.source) ??
      this.#names.check("exchange", spec.destination) ??
      checkKeyLength(spec.key) ??
      (await this.#access.mayConfigure(
        routedKey(toRoutedPlace(binding)),
        ...bindingNeeds("exchange", binding.destination, binding.source),
      )) ??
      (change === "bind"
        ? await this.#access.mayForward("exchange", binding.source, { exchange: binding.destination })
        : undefined);
    return refusal ?? this.#replica.leaderClient.call(`${change}Exchange`, binding);
  }

  describeQueue(name: string): QueueDescription | undefined {
    const { topology } = this.#replica.context;
    const queue = topology.queue(toWord("queue", name));
    if (queue?.state !== "ready" || queue.level !== undefined) return undefined;
    const { durable, autoDelete, type, exclusive } = queue;
    const bindings = this.inspector.bindings(name);
    const spec = { name, durable, autoDelete, type, exclusive: exclusive !== null, arguments: queue.arguments };
    return { spec, bindings };
  }

  isStreamQueue(name: string): boolean {
    return this.#replica.context.topology.queue(toWord("queue", name))?.type === "stream";
  }

  get size(): { readonly queues: number; readonly bindings: number } {
    return this.#replica.context.topology.size;
  }

  get topologyVersion(): number {
    return this.#replica.context.topology.version;
  }

  route(exchange: string, routingKey: string): Route | Refusal {
    const { topology, names } = this.#replica.context;
    const word = toWord("exchange", exchange);
    const declared = exchange === "" ? undefined : topology.exchange(word);
    if (exchange !== "" && declared?.state !== "ready")
      return this.#names.check("exchange", exchange) ?? refuse("no-exchange", { exchange: word });
    if (declared?.internal === true) return refuse("internal-exchange", { exchange: word });
    const fault = names === "strict" ? checkRoutingKey(routingKey) : undefined;
    const route = fault ?? this.#replica.routing.toRoute(word, routingKey);
    if (isFault(route)) return refuseFault(route);
    return exchange === "" && isReplyAddress(routingKey) && this.#access.mayReply ? { ...route, isReply: true } : route;
  }

  get isCurrent(): boolean {
    // While NATS is disconnected, the topology cannot change or be read.
    return this.#replica.holdsLease || !this.#replica.context.jetstream.isConnected;
  }

  get holdsLease(): boolean {
    return this.#replica.holdsLease;
  }

  leaseRestored(): Promise<boolean> {
    return this.#replica.leaseRestored();
  }

  routable(route: Route, content?: MessageContent, others?: readonly Route[]): boolean {
    return route.isReply === true || this.#replica.routing.takes(route, content, others);
  }

  queuesReached(route: Route, content: MessageContent): readonly string[] {
    return this.#replica.routing.queuesFor([route], content).map(toName);
  }

  sync(): Promise<void> {
    return this.#replica.context.topology.sync();
  }

  publish(
    route: Route,
    properties: Properties,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    format?: MessageFormat,
  ): void {
    if (route.isReply !== true) {
      const told = this.#tracer === undefined ? sink : traced(this.#tracer, route, properties, sink);
      this.#replica.routing.publish(route, { properties, body, sink: told, tag, format });
      return;
    }
    this.#reply({ route, properties, format: format ?? "amqp-0-9-1", body });
    queueMicrotask(() => sink.published(tag, "stored"));
  }

  publishToAll(
    routes: readonly [Route, ...Route[]],
    properties: Properties,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
  ): void {
    const told = this.#tracer === undefined ? sink : traced(this.#tracer, routes[0], properties, sink);
    this.#replica.routing.publishToAll(routes, { properties, body, sink: told, tag, format: undefined });
  }

  openReplies(subscriber: Subscriber): { readonly address: string; close(): void } {
    return this.#replies.open(subscriber);
  }

  hearsReplies(address: string): Promise<boolean> {
    return this.#replies.isOpen(address);
  }

  async commit(messages: readonly RoutedMessage[], settlements: readonly Settlement[]): Promise<CommitOutcome> {
    const areRoutable = (): boolean =>
      messages.every((message) => !message.mandatory || this.routable(message.route, message));
    if (!(this.isCurrent && areRoutable())) {
      await this.sync();
      if (!areRoutable()) return "unroutable";
    }
    const { jetstream, topology } = this.#replica.context;
    const stored = messages.filter(({ route }) => route.isReply !== true);
    const place = { jetstream, root: topology.root, holdsLease: () => this.#replica.holdsLease };
    const outcome = await this.#replica.routing.commit(stored, (publications) =>
      commit(place, publications, settlements),
    );
    if (outcome === "stored") for (const message of messages) if (message.route.isReply === true) this.#reply(message);
    return outcome;
  }

  #reply({ route, properties, format, body }: Omit<RoutedMessage, "mandatory">): void {
    const [only] = body;
    const whole = body.length === 1 && only !== undefined ? only : Buffer.concat(body);
    this.#replies.send(route.routingKey, { properties, format, body: whole });
  }

  get maxMessageSize(): number {
    return this.#replica.context.jetstream.maxPayload - ORIGIN_RESERVE_BYTES;
  }

  encodedSize(propertiesLength: number): number {
    return this.#replica.context.jetstream.encodedSize(propertiesLength);
  }

  get isFull(): boolean {
    return this.#replica.context.jetstream.isFull === true;
  }

  get hasCapacity(): boolean {
    return this.#replica.routing.hasCapacity;
  }

  async subscribe(
    client: Client,
    queue: string,
    subscriber: Subscriber,
    options: SubscribeOptions,
  ): Promise<Refusal | Subscription> {
    const refusal = await this.#access.mayRead(queue);
    if (refusal !== undefined) return refusal;
    const { name } = options;
    if (name === undefined) return await this.#subscribeInTurn(client, queue, subscriber, options);
    for (let isRepeated = false; ; isRepeated = true) {
      const hasDisplaced = await this.#displaceAll(toWord("queue", queue), name);
      const subscription = await this.#subscribeInTurn(client, queue, subscriber, options);
      // Another replica may have subscribed by that name at the same time.
      const mayHelp = isRefusal(subscription) && subscription.name === "exclusive-use" && (hasDisplaced || !isRepeated);
      if (!mayHelp) return subscription;
    }
  }

  async browse(client: Client, name: string): Promise<Refusal | Browser> {
    const refusal = await this.#access.mayRead(name);
    if (refusal !== undefined) return refusal;
    const { context } = this.#replica;
    const queue = await this.#usableQueue(client, name);
    if (isRefusal(queue)) return queue;
    if (queue.type === "stream") return context.streamQueues.browse(queue);
    const localQueue = context.localQueues.of(queue);
    return await localQueue.withinLimit(async () => localQueue.browse());
  }

  async watch(exchange: string, key: string, watcher: Watcher): Promise<Refusal | { close(): void }> {
    const { jetstream, topology } = this.#replica.context;
    await topology.sync();
    const word = toWord("exchange", exchange);
    const kind = exchange === "" ? "direct" : topology.exchange(word)?.kind;
    if (kind === undefined) return this.#names.check("exchange", exchange) ?? refuse("no-exchange", { exchange: word });
    const filters = bindingFilters(this.#replica.context, kind, exchange, key);
    if (isRefusal(filters)) return filters;
    return jetstream.watch(filters, {
      received: ({ subject, routed, ...message }) => {
        const address = fromSubject(routed?.origin ?? subject, topology.root);
        if (address !== undefined) watcher.received({ ...message, ...address });
      },
      failed: (error) => watcher.failed(error),
    });
  }

  async get(
    client: Client,
    name: string,
    options: { readonly acknowledge: boolean; readonly isWanted?: () => boolean },
  ): Promise<Refusal | { readonly delivery: Delivery | undefined; readonly messages: number }> {
    const refusal = await this.#access.mayRead(name);
    if (refusal !== undefined) return refusal;
    const queue = await this.#usableQueue(client, name);
    if (isRefusal(queue)) return queue;
    if (queue.type === "stream") return refuse("stream-operation", { text: "basic.get", queue: queue.name });
    const localQueue = this.#replica.context.localQueues.of(queue);
    if (!(await localQueue.mayPull())) return refuse("subscription-limit", { queue: queue.name });
    if (options.acknowledge && localQueue.isOutOfMemory) return refuse("too-much-unacked", { queue: queue.name });
    const delivery = await localQueue.withinLimit(() => localQueue.get());
    if (delivery === undefined) return { delivery, messages: 0 };
    try {
      const messages = localQueue.readyBehind(delivery) ?? (await localQueue.ready(true));
      if (!delivery.isPending || !this.#replica.holdsLease) {
        // The lease lapsed meanwhile, so another client may have the message by now. If not, it is requeued.
        delivery.settle("release");
        return await this.get(client, name, options);
      }
      if (!options.acknowledge && options.isWanted?.() !== false) localQueue.complete(delivery);
      return { delivery, messages };
    } catch (error) {
      delivery.settle("requeue");
      throw error;
    }
  }

  async requeue(deliveries: readonly Delivery[]): Promise<void> {
    // Deliveries that are requeued in one tick return in stream order.
    for (const delivery of deliveries) delivery.settle("requeue");
    const queues = new Set(deliveries.map(({ queue }) => queue));
    await Promise.all([...queues].map((queue) => this.#untilReturned(queue)));
  }

  async retryLater(delivery: Delivery, retry: Retry): Promise<void> {
    const { context, routing } = this.#replica;
    await atMost(REQUEUE_TIMEOUT_MS, retryLater(context.topology, routing, delivery, retry));
  }

  /** Resolves when the queue's requeued messages are ready for every replica, or after a timeout if JetStream is unavailable. */
  async #untilReturned(name: string): Promise<void> {
    const { topology, localQueues, replicas } = this.#replica.context;
    const localQueue = localQueues.find(name);
    // Local reads of the queue wait for the requeue anyway, and an exclusive queue has no client on other replicas.
    if (localQueue === undefined || replicas.others.length === 0 || topology.queue(name)?.exclusive !== null) return;
    await atMost(REQUEUE_TIMEOUT_MS, localQueue.returned());
  }

  join(frontEnd: FrontEnd): void {
    this.#replica.health.join(frontEnd);
  }

  leave(frontEnd: FrontEnd): void {
    this.#replica.health.leave(frontEnd);
  }

  async #subscribeInTurn(
    client: Client,
    queue: string,
    subscriber: Subscriber,
    options: SubscribeOptions,
  ): Promise<Refusal | Subscription> {
    return await this.#mutex.run(queueLock(toWord("queue", queue)), async () => {
      for (;;) {
        const subscription = await this.#subscribe(client, queue, subscriber, options);
        if (subscription !== "again") return subscription;
      }
    });
  }

  async #subscribe(
    client: Client,
    called: string,
    subscriber: Subscriber,
    options: SubscribeOptions,
  ): Promise<Refusal | Subscription | "again"> {
    const { context, leaderClient } = this.#replica;
    const queue = await this.#usableQueue(client, called);
    if (isRefusal(queue)) return queue;
    const { name } = queue;
    const unfit = options.check?.(queue.type);
    if (unfit !== undefined) return unfit;
    if (queue.type === "stream") {
      if (options.exclusive) return refuse("exclusive-use", { queue: name });
      return (await context.streamQueues.subscribe(queue, subscriber, options)) ?? "again";
    }
    const localQueue = context.localQueues.of(queue);
    if (!(await localQueue.mayPull())) return refuse("subscription-limit", { queue: name });
    const isSingleActive = queue.policy?.isSingleActive === true;
    // A queue with a single active consumer allows no exclusive one, as in RabbitMQ.
    const isDenied = options.exclusive && (isSingleActive || localQueue.subscriptionCount > 0);
    if (localQueue.hasExclusive || isDenied) return refuse("exclusive-use", { queue: name });
    // The leader is told of each replica's first and last subscription, and of a change of its highest priority.
    const priority = localQueue.rankOf(options);
    const { subscribedReports } = context.localQueues;
    if (localQueue.subscriptionCount === 0 || priority > localQueue.candidatePriority) {
      const refusal = await leaderClient.call("consume", {
        asker: this.#asker(client),
        queue: name,
        exclusive: options.exclusive,
        priority,
      });
      if (refusal !== undefined) return refusal;
    }
    await localQueue.enforceLimit()?.catch(() => undefined);
    // The queue may have been deleted meanwhile: then this LocalQueue has ended and would never cancel the subscription. If the
    // queue was declared again, the checks above were out of date.
    const present = context.topology.queue(name);
    if (present?.state !== "ready") return refuse("no-queue", { queue: name });
    if (present.id !== queue.id) return "again";
    // A new leader, or the leader after a lapse of the lease, was told of the subscriptions without this one.
    if (subscribedReports !== context.localQueues.subscribedReports) return "again";
    const subscription = localQueue.subscribe(subscriber, options);
    const key = options.name === undefined ? undefined : nameKey(name, options.name);
    const named = { queue, subscriber, subscription };
    if (key !== undefined) this.#named.set(key, named);
    const isSole = options.exclusive || isSingleActive;
    return {
      cancel: () => {
        if (key !== undefined && this.#named.get(key) === named) this.#named.delete(key);
        return this.#cancel(queue, subscription, isSole);
      },
      fetch: (count) => subscription.fetch(count),
      activity: () => subscription.activity(),
    };
  }

  /** `isSole`: another replica's subscription may wait for the end of this one. */
  async #cancel(queue: Queue, subscription: QueueSubscription, isSole: boolean): Promise<void> {
    subscription.cancel();
    const returned = this.#untilReturned(queue.name);
    // The next subscription begins when the leader is notified, and must first get the messages that this one requeues.
    if (isSole) await returned;
    await Promise.all([this.#mutex.run(queueLock(queue.name), () => this.#cancelled(queue)), returned]);
  }

  /**
   * Notifies the leader if the cancelled subscription was this replica's last on the queue, or may have had its highest
   * priority.
   */
  async #cancelled(queue: Queue): Promise<void> {
    const { context, leaderClient, id } = this.#replica;
    const present = context.topology.queue(queue.name);
    if (present?.state !== "ready" || present.id !== queue.id) return;
    const { subscriptionCount, candidatePriority: priority } = context.localQueues.of(present);
    if (subscriptionCount === 0)
      await leaderClient.call("consumed", { replica: id, queue: queue.name, queueId: queue.id });
    else if (this.profile === "rabbitmq" && present.type === "quorum" && present.policy?.isSingleActive === true)
      await leaderClient.call("consume", {
        asker: { replica: id, connection: "" },
        queue: queue.name,
        exclusive: false,
        priority,
      });
  }

  /** Ends the subscription of that name on every replica. Not under the queue's mutex: two replicas may do it at once. */
  async #displaceAll(queue: string, name: string): Promise<boolean> {
    const [here, elsewhere] = await Promise.all([
      this.#displace(queue, name),
      this.#replica.context.replicas.callAll<boolean>("displace", { queue, name }),
    ]);
    return here || [...elsewhere.answers.values()].includes(true);
  }

  /** Resolves when another replica may subscribe. */
  #displace(queue: string, name: string): Promise<boolean> {
    return this.#mutex.run(queueLock(queue), async () => {
      const named = this.#named.get(nameKey(queue, name));
      if (named === undefined) return false;
      this.#named.delete(nameKey(queue, name));
      named.subscription.cancel();
      named.subscriber.displaced?.();
      // The displaced subscriber's connection requeues its deliveries at the end of this turn.
      await nextTurn();
      await this.#untilReturned(queue);
      await this.#cancelled(named.queue);
      return true;
    });
  }

  #logIgnored(kind: Named, spec: ExchangeSpec | QueueSpec): void {
    for (const argument of ignoredArguments(spec.arguments)) {
      if (this.#logged.has(argument) || this.#logged.size >= MAX_LOGGED_ARGUMENTS) continue;
      this.#logged.add(argument);
      this.#replica.context.log.warn({ argument, [kind]: spec.name }, "an argument is stored but has no effect");
    }
  }

  #asker(client: Client): Owner {
    return { replica: this.#replica.id, connection: client.id };
  }

  #own(client: Client, queue: string): void {
    const names = this.#exclusive.get(client.id) ?? new Set<string>();
    this.#exclusive.set(client.id, names.add(queue));
  }

  /** The queue of that name, if this client may use it. */
  async #usableQueue(client: Client, name: string): Promise<Queue | Refusal> {
    const refusal = this.#names.check("queue", name);
    if (refusal !== undefined) return refusal;
    const queue = await usableQueue(this.#replica.context, client.id, toWord("queue", name));
    if (!isRefusal(queue) && queue.policy?.expires !== undefined)
      // Not awaited: if the call is lost, the queue is either used again or allowed to expire.
      void this.#replica.leaderClient.call("used", { queue: queue.name }).catch(() => undefined);
    return queue;
  }

  async #mayBind(binding: BindingSpec): Promise<Refusal | undefined> {
    const { queue, exchange } = binding;
    const refusal = exchange === "" ? undefined : this.#names.check("exchange", exchange);
    return refusal ?? this.#names.check("queue", queue) ?? (await this.#access.mayConfigureBinding(toWords(binding)));
  }
}

function nameKey(queue: string, name: string): string {
  return `${queue} ${name}`;
}

function toWords(binding: BindingSpec): BindingSpec {
  return { ...binding, queue: toWord("queue", binding.queue), exchange: toWord("exchange", binding.exchange) };
}

/** A sink that tells the tracer first. */
function traced(
  tracer: Tracer,
  { exchange, routingKey }: Route,
  properties: Properties,
  sink: PublishSink,
): PublishSink {
  const ended = tracer.published({ exchange: toName(exchange), routingKey, properties });
  return {
    publisher: sink.publisher ?? sink,
    blocksWhenFull: sink.blocksWhenFull,
    published: (tag, outcome, subject) => {
      ended(outcome);
      sink.published(tag, outcome, subject);
    },
  };
}
