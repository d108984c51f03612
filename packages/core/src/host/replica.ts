/**
 * A replica of a virtual host: all parts of core/ on one stream and one bucket, from boot to stop.
 *
 * It boots and stops them in order, answers the other replicas, and replaces its lease after it lapsed.
 */

import { Lifetime, settledOr } from "@amqp/jetstream/util";
import { type Bucket, type Fleet, isClosing, type Queue, type ReplicaRecord, Topology } from "@amqp/topology";
import { type NameRule, ROOT } from "@amqp/translator";
import { Leader } from "../leader/leader.ts";
import type { Log } from "../logger.ts";
import { Clients } from "../monitoring/clients.ts";
import { ReplicaInspector } from "../monitoring/inspector.ts";
import type { SizeQuestion } from "../monitoring/queue-sizes.ts";
import { SizeScan } from "../monitoring/size-scan.ts";
import type { Tracer } from "../monitoring/tracer.ts";
import { serves } from "../ports/behaviours.ts";
import { type JetStream, JetStreamUnavailable, type StorageWitness } from "../ports/jetstream.ts";
import type { PropertyCodec } from "../ports/message.ts";
import { findProfileRecord, HEADERS_EXCHANGES, type Profile, SettingsMismatch } from "../ports/profile.ts";
import type { ReplicatedQueues } from "../ports/replicated-queues.ts";
import { CheckpointPace } from "../queue/checkpoint-pace.ts";
import { SYSTEM_CLOCK } from "../queue/clock.ts";
import { LocalQueues } from "../queue/local-queues.ts";
import { DeadLetterPublisher } from "../queue/owner/dead-letter-publisher.ts";
import type { QueueContext } from "../queue/queue-context.ts";
import { RecoveryBudget } from "../queue/recovery-budget.ts";
import { RenewalPace } from "../queue/renewal-pace.ts";
import { StepPace } from "../queue/step-pace.ts";
import { Sorter } from "../reader/sorter.ts";
import { Claims } from "../replicas/claims.ts";
import { Crashes } from "../replicas/crashes.ts";
import { ReplicaGateways } from "../replicas/gateways.ts";
import { LateCalls } from "../replicas/late-calls.ts";
import { LeaderClient } from "../replicas/leader-client.ts";
import { LeaderElection } from "../replicas/leader-election.ts";
import { ReaderStates } from "../replicas/reader-states.ts";
import {
  type Absence,
  type Leases,
  leaseFor,
  namesOfLease,
  PROFILE_NAMES,
  ReplicaLease,
  type ReplicaLeaseListener,
  renewedLeases,
  wasRequeued,
} from "../replicas/replica-lease.ts";
import { Replicas } from "../replicas/replicas.ts";
import { type CallStamp, type ReplicaRpc, UNKNOWN_QUESTION, type UseQuestion } from "../replicas/rpc.ts";
import { TenantLeases } from "../replicas/tenant-leases.ts";
import { PurgeFence } from "../retention/purge-fence.ts";
import type { TrimOptions } from "../retention/trim.ts";
import { Routing, type RoutingOptions } from "../routing/routing.ts";
import { startSweeps } from "../storage/bucket-sweeps.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import { highestSequence } from "../storage/stream-search.ts";
import { DueMessages } from "../streams/due.ts";
import { retryLater } from "../streams/retry.ts";
import { StreamQueues } from "../streams/stream-queues.ts";
import { AlarmWatch } from "../util/alarms.ts";
import { KeyedMutex } from "../util/keyed-mutex.ts";
import { logWait } from "../util/log-wait.ts";
import { Stalls } from "../util/stalls.ts";
import type { ReplicaContext } from "./context.ts";
import { ExclusiveQueues } from "./exclusive-queues.ts";
import type { Health } from "./health.ts";
import { findUnreachableQueue } from "./names.ts";
import { ReplicaPeers } from "./peers.ts";

export interface ReplicaOptions {
  /** The virtual host's name in alarms; `/` by default. */
  readonly vhost?: string;
  /** The prefix of every subject: `amqp`, or a namespace's own. */
  readonly root: string;
  readonly jetstream: JetStream;
  /** Set on the one virtual host that trims the stream: the one without a namespace. */
  readonly trim?: TrimOptions | undefined;
  /** Shared by the virtual hosts on the stream. */
  readonly headerScan?: HeaderScan;
  /** Likewise. */
  readonly sorter?: Sorter;
  /** Likewise. */
  readonly renewals?: RenewalPace;
  readonly witness?: StorageWitness | undefined;
  /** Messages up to this sequence are flagged as redelivered. */
  readonly flaggedUpTo?: number;
  readonly bucket: Bucket;
  /** Set for a virtual host on the shared stream: see {@link Replica.tenantLeases}. */
  readonly leases?: Leases | undefined;
  /** Set likewise: the fence of the virtual host that compacts the stream. */
  readonly purgeFence?: PurgeFence | undefined;
  /** Set likewise. */
  readonly sizeScan?: SizeScan | undefined;
  readonly rpc: ReplicaRpc;
  /**
   * This replica is a visitor: it belongs to a short-lived program and has no clients. It never leads, and works without
   * a running gateway, except for changes to the topology.
   */
  readonly visits?: boolean | undefined;
  /** Gateways open the virtual host only when clients connect: while none has it open, a visitor changes the topology itself. */
  readonly opensOnDemand?: boolean | undefined;
  /** Which names and routing keys clients may use; `strict` by default. A visitor defaults to the gateways' rule. */
  readonly names?: NameRule | undefined;
  /** `hip` by default; a visitor defaults to the gateways' profile. `rabbitmq` implies escaped names. */
  readonly profile?: Profile | undefined;
  /** See `BrokerOptions.replicatesClassicQueues`. */
  readonly replicatesClassicQueues?: boolean | undefined;
  /** See `BrokerOptions.keepsClassicConsumers`. */
  readonly keepsClassicConsumers?: boolean | undefined;
  /** Set for a tenant: see {@link Replicas.gatewayLeases}. */
  readonly gatewayLeases?: (() => Iterable<ReplicaRecord>) | undefined;
  /** Shared by the virtual hosts of a gateway; by default, by all of this process. */
  readonly budgets?: Budgets;
  readonly health: Health;
  readonly log: Log;
  /** Called once: the topology cannot be followed any more. Connections are closed by then; accept no others. */
  lost(error: Error): void;
  readonly codec: PropertyCodec;
  readonly tracer?: Tracer | undefined;
  readonly replicatedQueues?: ReplicatedQueues | undefined;
  /** The prefix of a namespace's keys in the whole bucket. */
  readonly keyPrefix?: string | undefined;
}

type Budgets = Pick<QueueContext, "recoveries" | "checkpoints" | "steps">;

export function newBudgets(): Budgets {
  return {
    recoveries: new RecoveryBudget(SYSTEM_CLOCK),
    checkpoints: new CheckpointPace(SYSTEM_CLOCK),
    steps: new StepPace(SYSTEM_CLOCK),
  };
}

const PROCESS_BUDGETS: Budgets = newBudgets();

/** The answer to a leader of a release without queue owners, beside which this replica reads no queue. */
const NOTHING_HELD = { consumers: 0, held: [], written: 0, isCurrent: true };

/** The parameters of other replicas' calls. */
interface Details {
  readonly revision: number;
  readonly queue: string;
  readonly name: string;
  readonly kind: string;
  readonly after: readonly [string | number, number];
  readonly id: string;
  readonly reason: string;
}

/** The name rule of the running gateways. */
function namesOf(topology: Topology): NameRule {
  for (const replica of topology.replicas().values()) if (namesOfLease(replica) === "escaped") return "escaped";
  return "strict";
}

/** The profile of the running gateways, or the one that the records need. */
function profileOf(topology: Topology): Profile {
  const isRunning = [...topology.replicas().values()].some((replica) => namesOfLease(replica) === PROFILE_NAMES);
  return isRunning || findProfileRecord(topology) !== undefined ? "rabbitmq" : "hip";
}

export class Replica {
  readonly context: ReplicaContext;
  readonly routing: Routing;
  readonly health: Health;
  readonly leaderClient: LeaderClient;
  readonly leader: Leader;
  readonly clients: Clients;
  readonly exclusiveQueues: ExclusiveQueues;
  readonly claims: Claims;
  readonly gateways: ReplicaGateways;
  readonly inspector: ReplicaInspector;
  /** Ends the queue's subscription of that name; resolves to whether there was one. Set by `LocalVirtualHost`. */
  displace: (queue: string, name: string) => Promise<boolean> = async () => false;
  /** Tells the leader if the queue has no subscription here any more. Set like {@link displace}. */
  reportCancelled: (queue: Queue) => Promise<void> = async () => undefined;
  /** See `VirtualHost.upgraded`. */
  upgraded: Promise<void> | undefined;
  #endUpgrade: () => void = () => undefined;

  readonly #routingOptions: RoutingOptions;
  /** Its own, and one for each login. */
  readonly #routings: Set<Routing> = new Set();
  readonly #stalls: AlarmWatch;

  readonly #rpc: ReplicaRpc;
  readonly #lateCalls: LateCalls = new LateCalls();
  readonly #lease: ReplicaLease;
  readonly #election: LeaderElection;
  readonly #bucket: Bucket;
  #tenantLeases: TenantLeases | undefined;
  /** No other replica was alive when this one booted, and none has served since. */
  #starting: boolean;
  readonly #visits: boolean;
  #needsRebuild: boolean = false;
  /**
   * The id under which messages are delivered and acknowledged. After a lapse it changes later than the lease's id, once the
   * deliveries that became invalid are dropped.
   */
  #actingId: string = "";
  readonly #awaitingLease: ((isValid: boolean) => void)[] = [];

  /** Opens the topology, takes the lease, and reconciles if this replica leads. Resolves when clients can be served. */
  static async open(options: ReplicaOptions): Promise<Replica> {
    const { jetstream, bucket, health, log, visits = false } = options;
    let replica: Replica | undefined;
    const opening = Topology.open(bucket, {
      root: options.root,
      syncTimeoutMs: jetstream.outageTimeoutMs,
      leaseCheck: () => {
        // A write that is given to the NATS client while disconnected would be sent after the reconnect.
        if (!jetstream.isConnected) throw new JetStreamUnavailable("JetStream is unavailable");
        replica?.context.election.requireLease();
      },
      lost: (error) => {
        log.error({ err: error }, "the topology bucket cannot be watched any more; closing the connections");
        health.closing("the topology of this broker is out of date; connect again");
        options.lost(error);
      },
    });
    const topology = await logWait(log, "NATS to send the records of the bucket", opening);
    if (options.trim !== undefined) options.witness?.follow(topology);
    const profile = options.profile ?? (visits ? profileOf(topology) : "hip");
    const names = serves(profile, "escaped-names")
      ? "escaped"
      : (options.names ?? (visits ? namesOf(topology) : "strict"));
    const { leases = renewedLeases(bucket, () => leaseFor(topology, jetstream.isClustered)) } = options;
    const hasProfileRecords = serves(profile, "live-policies");
    const leaseNames = hasProfileRecords ? PROFILE_NAMES : names;
    const checkpoints = serves(profile, "durable-checkpoints") && options.replicatesClassicQueues !== true;
    const reader = checkpoints && options.keepsClassicConsumers !== true;
    const lease = new ReplicaLease(leases, topology, leaseNames, log, visits, { checkpoints, reader });
    try {
      const starting =
        !visits &&
        (await logWait(log, "the leases of other gateways to be renewed or to expire", lease.others())).length === 0;
      lease.requireSameNames();
      const needed = hasProfileRecords ? undefined : findProfileRecord(topology);
      if (needed !== undefined)
        throw new SettingsMismatch(
          `${needed} needs AMQP_PROFILE=rabbitmq: set it, and delete such records before you turn it off`,
        );
      const hidden = visits || names !== "strict" ? undefined : findUnreachableQueue(topology);
      if (hidden !== undefined)
        log.warn(
          {},
          `clients cannot use the name of queue '${hidden}': set AMQP_PROFILE=rabbitmq or AMQP_NAMES=escaped`,
        );
      const hasLostRecords = await mayHaveLostRecords(options, topology);
      // After a crash of all replicas, the last deliveries are unknown.
      const flaggedUpTo =
        starting && !topology.fleet().clean ? await jetstream.lastSequence() : (options.flaggedUpTo ?? 0);
      replica = new Replica({ ...options, names, profile, leases }, topology, lease, { starting, flaggedUpTo });
      await logWait(log, "NATS to store this gateway's lease", lease.take(replica.#leaseListener()));
      // From now on changes wait for this replica; earlier ones are in the cache after this.
      await logWait(log, "NATS to send the latest records of the bucket", topology.sync());
      // Another one may have started at the same time.
      lease.requireSameNames();
      replica.#actingId = lease.id;
      if (starting || flaggedUpTo > 0)
        await replica.#markFleet({
          clean: false,
          ...(flaggedUpTo > 0 && { suspect: flaggedUpTo, unbounded: flaggedUpTo }),
        });
      replica.#checkOlder();
      if (hasLostRecords) replica.leader.rolledBack();
      if (!visits) {
        await logWait(log, "the election of the topology leader", replica.#election.campaign());
        await logWait(log, "the topology leader to check the queues", replica.leaderClient.call("ready", null));
        // The records are repaired now, so the stream's end covers all their sequences.
        options.witness?.sawSequence(await jetstream.lastSequence());
        if (options.root === ROOT) await startSweeps(bucket, starting, log, replica.context.lifetime);
      }
      replica.#election.logRole();
      replica.#starting = false;
      return replica;
    } catch (error) {
      await (replica === undefined ? topology.close() : replica.#end(async () => undefined));
      // There may be another attempt with the same Health.
      health.leaseHeld();
      throw error;
    }
  }

  private constructor(
    options: ReplicaOptions & { readonly leases: Leases },
    topology: Topology,
    lease: ReplicaLease,
    boot: { readonly starting: boolean; readonly flaggedUpTo: number },
  ) {
    const { jetstream, bucket, health, log, rpc, vhost = "/" } = options;
    const lifetime = new Lifetime();
    this.#starting = boot.starting;
    this.#visits = options.visits === true;
    const { names = "strict", profile = "hip", codec, headerScan = new HeaderScan(jetstream) } = options;
    if (serves(profile, "routed-bindings")) for (const name of HEADERS_EXCHANGES) topology.predeclare(name, "headers");
    this.#routingOptions = {
      topology,
      jetstream,
      codec,
      log,
      profile,
      declareLevel: (level) => this.leaderClient.call("declareLevel", level),
      openDelays: () => this.leaderClient.call("openDelays", null),
      permissions: undefined,
      outageTimeoutMs: jetstream.outageTimeoutMs,
      holdsLease: () => this.holdsLease,
      writable: () => health.writable(),
      reserve: (queue, load, end) => localQueues.of(topology.queue(queue.name) ?? queue).reserve(load, end),
      overflowed: (queue, route, message) => deadLetters.overflowed(queue, route, message),
    };
    this.routing = new Routing(this.#routingOptions);
    this.#routings.add(this.routing);
    const deadLetters: DeadLetterPublisher = new DeadLetterPublisher(topology, this.routing, codec, log);
    const replicas: Replicas = new Replicas(
      topology,
      rpc,
      () => lease.id,
      log,
      () => this.routing.flushed(),
    );
    replicas.gatewayLeases = options.gatewayLeases;
    const crashes = new Crashes({ jetstream, topology, replicas, log, lifetime });
    const repair = (queue: string): Promise<void> => this.#repair(queue);
    const peers = new ReplicaPeers({
      repair,
      crashes,
      topology,
      replicas,
      rpc,
      visits: this.#visits,
      leader: () => this.leaderClient,
      holdsLease: () => this.holdsLease,
      flaggedUpTo: async () => (topology.fleet().clean ? 0 : await jetstream.lastSequence()),
    });
    const { sorter = new Sorter(jetstream, log) } = options;
    const queueContext = {
      sorter,
      jetstream,
      topology,
      peers,
      log,
      codec,
      tracer: options.tracer,
      deadLetters,
      profile,
    };
    const localQueues: LocalQueues = new LocalQueues({
      ...queueContext,
      headerScan,
      renewals: options.renewals ?? new RenewalPace(jetstream, SYSTEM_CLOCK),
      clock: SYSTEM_CLOCK,
      ...(options.budgets ?? PROCESS_BUDGETS),
      retryLater: (delivery, retry) => retryLater(topology, this.routing, delivery, retry),
    });
    // A visitor leads only if it has a change to make and no gateway could make it.
    const mayLead = (): boolean =>
      replicas.older.length === 0 &&
      (!this.#visits || ((options.opensOnDemand === true || this.#needsRebuild) && replicas.serving.length === 0));
    const election = new LeaderElection(options.leases, topology, lease, log, mayLead, () =>
      this.leader.takeOver(this.#starting),
    );
    this.context = {
      jetstream,
      topology,
      replicas,
      mutex: new KeyedMutex(),
      readerStates: new ReaderStates(jetstream, replicas, sorter),
      headerScan,
      lifetime,
      replicatedQueues: options.replicatedQueues,
      keyPrefix: options.keyPrefix,
      localQueues,
      repair,
      streamQueues: new StreamQueues(jetstream, topology, codec, log),
      dueMessages: new DueMessages({ jetstream, topology, routing: this.routing, election, codec, log, vhost }),
      purgeFence: options.purgeFence ?? new PurgeFence(bucket, topology, options.trim?.stream),
      election,
      log,
      names,
      profile,
    };
    const stalls = new Stalls();
    this.#stalls = new AlarmWatch("queue-stalled", log, async () => {
      // An outage of NATS is reported as such.
      const receivers = jetstream.isConnected ? [...localQueues.receivers, ...this.context.streamQueues.receivers] : [];
      return (await stalls.find(receivers)).map((labels) => ({ vhost, ...labels }));
    });
    this.health = health;
    this.#rpc = rpc;
    this.#lease = lease;
    this.#bucket = bucket;
    this.#election = election;
    this.clients = new Clients();
    this.gateways = new ReplicaGateways(replicas, lease, topology);
    this.claims = new Claims(this.context);
    const { sizeScan = new SizeScan({ jetstream, headerScan, topology, lifetime, log }, options.trim?.stream) } =
      options;
    this.inspector = new ReplicaInspector(this.context, this.routing, this.clients, !this.#visits, sizeScan);
    this.leader = new Leader(this.context, options.trim, boot.flaggedUpTo);
    this.inspector.streamHeldBy = () => this.leader.streamHeldBy;
    this.leaderClient = new LeaderClient({
      topology,
      election,
      replicas,
      rpc,
      operations: this.leader.operations,
      timeoutMs: jetstream.outageTimeoutMs,

      isRolledBack: () => options.witness?.isRolledBack === true,
    });
    this.exclusiveQueues = new ExclusiveQueues({
      lifetime,
      isOpen: (connection) => this.clients.find(connection) !== undefined,
      deleteOwned: (connection, names) =>
        this.leaderClient.call(
          "deleteOwned",
          { asker: { replica: this.id, connection }, names },
          { shouldRetry: () => !health.isAway },
        ),
    });
    topology.listen({
      queueChanged: (name, queue, before) => {
        options.witness?.sawSequence(queue?.from ?? 0);
        if (before?.state === "ready" && (queue?.state !== "ready" || queue.id !== before.id)) this.#queueEnded(before);
        if (queue?.state === "ready" && queue.id !== before?.id) this.#queueAppeared(queue);
        localQueues.queueChanged(name, queue);
        if (before?.id === queue?.id && before?.server?.id !== queue?.server?.id) localQueues.consumerChanged(name);
        this.context.streamQueues.queueChanged(name, queue);
        for (const routing of this.#routings) routing.queueChanged(name, queue);
        this.leader.queueChanged(name, queue);
      },
      bindingChanged: (queue, binding) => {
        options.witness?.sawSequence(highestSequence(binding?.intervals ?? []));
        localQueues.bindingChanged(queue);
        if (binding !== undefined && isClosing(binding)) this.leader.bindingClosing(queue);
      },
      exchangeChanged: (name, exchange) => {
        if (exchange === undefined) this.clients.publishes.delete(name);
      },
      replicaChanged: (id, alive, isReleased) => {
        if (alive) {
          replicas.replicaAppeared(id);
        } else {
          replicas.replicaExpired(id, isReleased);
          localQueues.replicaExpired(id);
          this.#tenantLeases?.sweep();
          void this.leader.replicaExpired(id, isReleased);
          if (!isReleased && !this.#visits) void crashes.expired(id);
        }
        this.#checkOlder();
      },
      leaderChanged: (id) => {
        if (id === undefined && !this.#visits) void election.campaign();
      },
    });
    health.attach({
      disconnected: () => localQueues.connectionChanged(),
      reconnected: (restarted) => {
        if (this.context.jetstream.isClustered) replicas.announceReconnect();
        if (restarted) replicas.jetstreamRestarted();
        localQueues.connectionChanged(restarted);
        if (restarted) this.leader.jetstreamRestarted();
      },
      timedOut: () => this.clients.timedOut(),
      consumerLeaderChanged: (queue) => {
        localQueues.consumerChanged(queue);
        this.leader.consumerLeaderChanged(queue);
      },
      consumerUpdated: (state) => this.leader.consumerUpdated(state),
      streamUpdated: (queueId) => this.leader.streamUpdated(queueId),
      consumersMissing: (queues) => this.leader.consumersMissing(queues),
      held: (queue) => this.leader.held(queue),
      // Before it first holds its lease there is nothing to write.
      mayWrite: () => this.#actingId === "" || this.holdsLease,
    });
  }

  /**
   * A graceful stop, after the front ends closed their connections: requeues what is unacknowledged, hands the queues over and releases the
   * leases.
   */
  async close(): Promise<void> {
    const { replicas, topology, jetstream } = this.context;
    await this.#end(async () => {
      // Unacknowledged messages could not be requeued, so this stop is not a clean one.
      if (!jetstream.isConnected || this.context.localQueues.lacksCheckpoints) return;
      // Of several that stop at once, the last one to release its lease sees that it is the last.
      await topology.sync();
      if (!this.#visits && replicas.serving.length === 0) await this.#markFleet({ clean: true });
    });
  }

  /** The routing of a login that publishes over its own connection, until `close` is called. */
  routingFor(login: Pick<RoutingOptions, "jetstream" | "permissions" | "writable">): {
    routing: Routing;
    close(): void;
  } {
    const routing = new Routing({ ...this.#routingOptions, ...login }, this.routing);
    this.#routings.add(routing);
    return { routing, close: () => void this.#routings.delete(routing) };
  }

  /**
   * The leader deletes the exclusive queues of a lapsed lease. Their connections are closed, because clients declare such a queue
   * only when they connect.
   */
  #queueEnded(queue: Queue): void {
    const { exclusive } = queue;
    this.exclusiveQueues.forget(queue);
    if (exclusive === null || (this.holdsLease && exclusive.replica === this.id)) return;
    const reason =
      "an exclusive queue of this connection was deleted while the gateway was unresponsive; connect again";
    // Not from within the topology's listener.
    queueMicrotask(() => this.inspector.closeOwn(exclusive.connection, reason));
  }

  /** The connection or the replica of an exclusive queue may have ended during its declaration. */
  #queueAppeared({ name, exclusive }: Queue): void {
    if (exclusive === null) return;
    if (this.#lease.isOwn(exclusive.replica)) this.exclusiveQueues.add(exclusive.connection, name);
    else if (!this.context.replicas.isAlive(exclusive)) void this.leader.replicaExpired(exclusive.replica, true);
    // The declaration has outlasted a lease, and the leader has transferred only the queues that existed then.
    if (this.#lease.isOwn(exclusive.replica) && exclusive.replica !== this.#lease.id)
      this.context.lifetime.after(0, () => {
        void this.leaderClient
          .call("renamed", { before: exclusive.replica, after: this.#lease.id })
          .catch(() => undefined);
      });
  }

  /** Without a gateway, a visitor leads to rebuild a consumer that NATS had in memory. */
  async #repair(name: string): Promise<void> {
    const { topology, replicas } = this.context;
    if (this.#visits && replicas.serving.length === 0) {
      if (topology.queue(name)?.epoch === undefined) return;
      this.#needsRebuild = true;
    }
    await this.leaderClient.call("repair", { queue: name });
  }

  /** Gateways of a release without queue owners read every queue themselves, so this one serves no client beside them. */
  #checkOlder(): void {
    const { replicas, topology, log } = this.context;
    const { older } = replicas;
    if (older.length > 0 === (this.upgraded !== undefined)) return;
    if (older.length === 0) {
      this.upgraded = undefined;
      this.#endUpgrade();
      if (!this.#visits) void this.#election.campaign();
      log.info({}, "the last gateway of an earlier release has stopped; serving clients");
      return;
    }
    const named = older.map((replica) => ({ replica, pid: topology.replicas().get(replica)?.value.pid }));
    log.warn(
      { older: named },
      "gateways of an earlier release are running: new connections wait until they have stopped",
    );
    this.upgraded = new Promise((resolve) => {
      this.#endUpgrade = resolve;
    });
  }

  /** `last` runs when this replica has released its leases. */
  async #end(last: () => Promise<void>): Promise<void> {
    const { localQueues, topology, log } = this.context;
    this.#stalls.close();
    this.context.lifetime.end();
    this.#tenantLeases?.close();
    // A step that fails because JetStream is unavailable must not keep the others from running. No step is awaited during an
    // outage: leases expire by themselves.
    for (const step of [
      () => this.leader.close(),
      async () => this.context.streamQueues.close(),
      () => localQueues.close(),
      () => this.#election.close(),
      () => this.#lease.release(localQueues.lacksCheckpoints),
      last,
      async () => this.leaderClient.close(),
      async () => this.#rpc.close(),
      () => topology.close(),
      async () => this.health.detach(),
    ]) {
      const ended = step().catch((error: unknown) =>
        log.warn({ err: error }, "a step of the broker's shutdown failed"),
      );
      await settledOr(ended, () => this.health.isAway);
    }
  }

  /**
   * Records whether all replicas were stopped gracefully, for the next boot. On a conflict another replica has written.
   */
  async #markFleet(change: Pick<Fleet, "clean" | "suspect" | "unbounded">): Promise<void> {
    const { topology, replicas } = this.context;
    while ((await topology.writeFleet(change)) === "conflict") if (change.clean && replicas.serving.length > 0) return;
  }

  /**
   * Whether there is a non-durable queue or exchange, which would be deleted if all replicas stopped.
   */
  get holdsTransient(): boolean {
    const { topology } = this.context;
    for (const { durable } of topology.queues()) if (!durable) return true;
    for (const { durable } of topology.exchanges()) if (!durable) return true;
    return false;
  }

  /** The leases of the virtual hosts inside this one's bucket, which depend on this replica's. */
  get tenantLeases(): TenantLeases {
    const { topology, replicas, log } = this.context;
    const hasOlder = (): boolean => replicas.older.length > 0;
    this.#tenantLeases ??= new TenantLeases({ bucket: this.#bucket, topology, parent: this.#lease, hasOlder, log });
    return this.#tenantLeases;
  }

  /** The present id; it changes when the lease lapses. */
  get id(): string {
    return this.#lease.id;
  }

  /** Whether this replica may deliver and acknowledge in this tick, by this process's own clock. */
  get holdsLease(): boolean {
    return this.#lease.held() && this.#lease.id === this.#actingId;
  }

  /** See `VirtualHost.leaseRestored`. */
  leaseRestored(): Promise<boolean> {
    return new Promise((resolve) => this.#awaitingLease.push(resolve));
  }

  #leaseListener(): ReplicaLeaseListener {
    return {
      taking: (id) => {
        // Runs before another lease is taken: messages that still arrive under the last one are ignored.
        this.context.localQueues.leaseLost();
        void this.#election.resign();
        this.#rpc.serve(
          id,
          (question, details, stamp) => this.#answer(question, details, stamp),
          (frame) => this.context.localQueues.receive(frame),
        );
      },
      lost: () => {
        this.health.leaseLost();
        this.context.replicas.leaseChanged();
        this.#tenantLeases?.sweep();
      },
      renamed: (former, absence) => this.#renamed(former, absence),
    };
  }

  /** Resumes under a new lease after a lapse. Deliveries that went to other replicas meanwhile are no longer this one's. */
  async #renamed(former: readonly string[], absence: Absence): Promise<void> {
    if (this.#actingId !== this.#lease.id) {
      // First, and in one tick: until then, clients' acknowledgements are not sent.
      this.#actingId = this.#lease.id;
      const isRequeued = wasRequeued(this.context.topology.fleet(), absence);
      this.context.localQueues.leaseRegained(isRequeued);
      for (const resolve of this.#awaitingLease.splice(0)) resolve(!isRequeued);
      // The rest takes long with many queues, and is no reason to close connections.
      if (this.holdsLease) this.health.leaseHeld();
    }
    this.context.replicas.leaseChanged();
    await this.#election.campaign();
    // If the new lease lapses too, this replica needs another one first: if all do, none of them can lead.
    const shouldRetry = (): boolean => this.#lease.held();
    for (const before of former)
      await this.leaderClient.call("renamed", { before, after: this.#lease.id }, { shouldRetry });
    // The leader also forgot the subscriptions of the old id. If a queue was deleted, the topology's listener cancels
    // them.
    const { topology, localQueues } = this.context;
    for (const { queue, ...subscribed } of localQueues.report().subscribed) {
      const connection = topology.queue(queue)?.exclusive?.connection ?? "";
      const asker = { replica: this.#lease.id, connection };
      await this.leaderClient.call("consume", { asker, queue, ...subscribed }, { shouldRetry });
      const record = topology.queue(queue);
      // Its cancellation may have reached the leader first. Not awaited: it waits for calls that may need another lease.
      if (record !== undefined && localQueues.find(queue)?.subscriptionCount === 0)
        void this.reportCancelled(record).catch(() => undefined);
    }
  }

  /** Answers another replica's call. */
  async #answer(question: string, details: unknown, stamp?: CallStamp): Promise<unknown> {
    if (stamp !== undefined) this.#lateCalls.refuseOvertaken(stamp);
    if (question.startsWith("lead.")) {
      const serve = (signal?: AbortSignal): Promise<unknown> =>
        this.leaderClient.serve(question.slice("lead.".length), details, signal);
      return stamp === undefined ? serve() : this.#lateCalls.lead(stamp, this.#election.ledSince, serve);
    }
    const { revision = 0, queue = "", name = "" } = (details ?? {}) as Partial<Details>;
    switch (question) {
      case "applied":
        return this.context.replicas.applied(revision);
      case "cache":
        return this.gateways.answer(details);
      case "cancel":
        return stamp && this.#lateCalls.cancel(stamp);
      case "uses":
        return this.context.localQueues.report();
      case "summon":
        return this.context.localQueues.summoned(queue);
      case "reconnected":
        return ++this.context.replicas.reconnects;
      case "position":
        return this.context.localQueues.position(queue) ?? null;
      case "positions":
        return this.context.readerStates.answer(details);
      case "rebuilt":
        return this.context.localQueues.consumerChanged(queue);
      case "claiming":
        return this.context.localQueues.find(queue)?.claim.isClaiming === true;
      case "consumers":
        return (
          this.context.streamQueues.consumerCount(queue) + this.context.localQueues.useCount(details as UseQuestion)
        );
      case "contest":
        return this.claims.contest(name, (details as Details).id);
      case "inspect": {
        const { kind = "", after } = details as Partial<Details>;
        return this.inspector.answer(kind, after, queue === "" ? undefined : queue);
      }
      case "sizes":
        return this.inspector.queueSizes.answer(details as readonly SizeQuestion[]);
      case "close": {
        const { id = "", reason = "" } = details as Partial<Details>;
        return this.inspector.closeOwn(id, reason);
      }
      case "displace":
        return this.displace(queue, name);
      case "consuming":
        return [];
      case "pause":
      case "freeze":
      case "holding":
        return NOTHING_HELD;
      default:
        throw new Error(`${UNKNOWN_QUESTION} ${question}`);
    }
  }
}

/** Whether NATS has rolled back, or has messages beside a bucket that no gateway has used: one that was purged, or created again. */
async function mayHaveLostRecords(
  { flaggedUpTo = 0, trim, visits }: ReplicaOptions,
  topology: Topology,
): Promise<boolean> {
  if (flaggedUpTo > 0) return true;
  if (trim === undefined || visits === true || topology.fleet().revision > 0) return false;
  return (await trim.stream.streamState()).messages > 0;
}
