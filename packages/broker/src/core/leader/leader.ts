import type { Queue } from "@amqp/topology";
import { isRefusal } from "../../refusals.ts";
import { untilDone } from "../../util/background.ts";
import { leaderTask, type ReplicaContext } from "../host/context.ts";
import type { Held } from "../ports/jetstream.ts";
import { NameClash } from "../ports/jetstream.ts";
import type { PropertyCodec } from "../ports/message.ts";
import { DELAYED_KIND } from "../ports/profile.ts";
import type { LeaderOperations, Subscribed } from "../replicas/rpc.ts";
import { readHeld } from "../retention/held.ts";
import { Trim, type TrimOptions } from "../retention/trim.ts";
import { Bindings, ConsumerFilters, IntervalCloser } from "./bindings.ts";
import { Cleanup } from "./cleanup.ts";
import { DeadReplicas } from "./dead-replicas.ts";
import { Exchanges } from "./exchanges.ts";
import { Expiry } from "./expiry.ts";
import { Policies } from "./policies.ts";
import { QueueLifecycle, Queues } from "./queues.ts";
import { reconcile } from "./reconcile.ts";
import { Recovery } from "./recovery.ts";
import { Repair } from "./repair.ts";
import { SingleCopyQueues } from "./single-copy.ts";
import { BacklogSkip } from "./skip.ts";
import { SubscriptionRegistry } from "./subscriptions.ts";

export class Leader {
  readonly exchanges: Exchanges;
  readonly operations: LeaderOperations;
  readonly #context: ReplicaContext;
  readonly #filters: ConsumerFilters;
  readonly #singleCopies: SingleCopyQueues;
  readonly #lifecycle: QueueLifecycle;
  readonly #closer: IntervalCloser;
  readonly #cleanup: Cleanup;
  readonly #queues: Queues;
  readonly #subscriptions: SubscriptionRegistry;
  readonly #expiry: Expiry;
  readonly #policies: Policies;
  readonly #repair: Repair;
  readonly #recovery: Recovery;
  readonly #deadReplicas: DeadReplicas;
  readonly #trim: Trim | undefined;

  /** `trim`: see `ReplicaOptions`. */
  constructor(context: ReplicaContext, trim: TrimOptions | undefined, codec: PropertyCodec) {
    this.#context = context;
    this.#subscriptions = new SubscriptionRegistry((id) => context.replicas.presentId(id));
    this.#filters = new ConsumerFilters(context.jetstream, context.election);
    this.#singleCopies = new SingleCopyQueues(context, (queue) => this.#queues.remove(queue));
    this.#lifecycle = new QueueLifecycle(context, this.#filters, this.#singleCopies);
    this.#closer = new IntervalCloser(context);
    this.#cleanup = new Cleanup(context, this.#filters, this.#lifecycle, this.#closer, (exchange) => {
      // Not awaited under the queue's mutex: deleting an exchange waits for the mutexes of queues.
      void this.exchanges.bindingsRemoved(exchange).catch((error: unknown) => {
        context.log.error({ err: error, exchange }, "an auto-delete exchange without bindings could not be deleted");
      });
    });
    const bindings = new Bindings(context, this.#filters, this.#closer, this.#cleanup, this.#lifecycle);
    this.#repair = new Repair(context, this.#filters, this.#lifecycle, (queue) => this.#queues.remove(queue));
    this.#recovery = new Recovery(context, this.#repair);
    this.exchanges = new Exchanges(context, bindings);
    this.#queues = new Queues(context, this.#lifecycle, this.exchanges, this.#subscriptions, this.#cleanup);
    this.#deadReplicas = new DeadReplicas(context, this.#queues, this.#recovery);
    this.#expiry = new Expiry(context, codec, this.#subscriptions, (queue) => this.#queues.remove(queue));
    this.#trim = trim && new Trim(context, trim, this.#filters);
    this.#policies = new Policies(context);
    this.operations = toOperations(
      context,
      this.exchanges,
      this.#queues,
      bindings,
      this.#recovery,
      this.#expiry,
      this.#repair,
      this.#policies,
      new BacklogSkip(context, this.#lifecycle, this.#recovery),
    );
  }

  /** Runs before this replica leads, while it is the only one that may write. */
  async takeOver(starting: boolean, subscribed: () => readonly Subscribed[]): Promise<void> {
    const parts = {
      context: this.#context,
      filters: this.#filters,
      lifecycle: this.#lifecycle,
      closer: this.#closer,
      exchanges: this.exchanges,
      cleanup: this.#cleanup,
      repair: this.#repair,
      subscriptions: this.#subscriptions,
      subscribed,
    };
    this.#lifecycle.former.forgetAll();
    await this.#context.replicas.untilReturned();
    await reconcile(parts, starting);
    this.#cleanup.searchOrphansLater();
    await this.#queues.deleteUnsubscribed();
    await this.#queues.activateAll();
    await this.#deadReplicas.begin(starting);
    this.#expiry.begin();
    if (this.#context.profile === "rabbitmq") this.#context.dueMessages.begin();
    // Not awaited: a queue whose consumer has no leader stays locked.
    void untilDone(leaderTask(this.#context, "policies", "applying policies failed"), () =>
      this.#policies.applyToAll(),
    );
  }

  /** As {@link Trim.heldBy}. A priority level is reported as its queue. */
  get streamHeldBy(): string | undefined {
    const consumer = this.#trim?.heldBy;
    const { topology } = this.#context;
    const [name = "", tenant] = consumer?.split("@").reverse() ?? [];
    const level = (tenant === undefined ? topology : topology.tenants().get(tenant))?.queue(name)?.level;
    return level === undefined ? consumer : consumer?.replace(name, level.queue);
  }

  /** A NATS server restarted, and may not have loaded every consumer. A new leader checks them when it reconciles. */
  jetstreamRestarted(): void {
    const task = leaderTask(this.#context, "repair", "checking the consumers after a NATS restart failed");
    void untilDone(task, () => this.#repair.consumers());
  }

  /** A queue's record changed. */
  queueChanged(name: string, queue: Queue | undefined): void {
    this.#expiry.queueChanged(name, queue);
  }

  /**
   * A binding is closing. If an earlier leader closed it, in a write that arrived late, nobody else will finish that.
   */
  bindingClosing(queue: string): void {
    if (this.#context.election.mayWrite) this.#cleanup.scheduleLater(queue);
  }

  /** If this replica leads, requeues again the messages that were requeued in these queues before the trim. */
  async trimmed(queues: readonly string[]): Promise<void> {
    const { election, topology, log } = this.#context;
    if (!election.isLeader) return;
    try {
      await this.#recovery.recoverEach(queues.filter((queue) => topology.queue(queue)?.state === "ready"));
    } catch (error) {
      log.warn({ err: error }, "messages requeued before the stream was trimmed may be redelivered only after minutes");
    }
  }

  /** The queue's messages that clients of all replicas hold; undefined if they are uncertain now, or another replica leads. */
  async held(queue: string): Promise<Held | undefined> {
    if (!this.#context.election.isLeader) return undefined;
    const recover = (): void => void this.#recovery.recover(queue).catch(() => undefined);
    return await this.#recovery.unlessRecovering(queue, () => readHeld(this.#context, queue, recover));
  }

  /** A replica's lease expired, or was released. */
  async replicaExpired(id: string, isReleased: boolean): Promise<void> {
    await this.#deadReplicas.expired(id, isReleased);
  }

  /** Starts nothing more; resolves when running operations have ended. */
  async close(): Promise<void> {
    await this.#context.dueMessages.close();
    await this.#trim?.close();
    this.#expiry.close();
    this.#singleCopies.close();
    this.#cleanup.close();
    await this.#context.mutex.idle();
  }
}

/** The operations that replicas call on the leader. Their names are part of the RPC format. */
function toOperations(
  { profile, replicas, topology, dueMessages }: ReplicaContext,
  exchanges: Exchanges,
  queues: Queues,
  bindings: Bindings,
  recovery: Recovery,
  expiry: Expiry,
  repair: Repair,
  policies: Policies,
  backlogSkip: BacklogSkip,
): LeaderOperations {
  // Under the profile gateways route from their caches. A repeated call needs the barrier too: the first may have ended before it.
  const routingChanged = async (): Promise<void> => {
    if (profile === "rabbitmq") await replicas.barrier(topology.revision);
  };
  return {
    ready: async () => {
      // The calling replica is about to accept publishes, and may have started before this one noticed a rollback.
      await repair.records();
      return true;
    },
    declareExchange: async (spec) => {
      // A limit of NATS is reported to the client that declares, since a publisher gets only a nack.
      try {
        if (spec.kind === DELAYED_KIND && topology.exchange(spec.name) === undefined) await dueMessages.open();
      } catch (error) {
        if (error instanceof NameClash) return error.refusal;
        throw error;
      }
      const refusal = await exchanges.declare(spec);
      await policies.applyToExchange(spec.name);
      if (spec.alternate !== undefined) await routingChanged();
      return refusal;
    },
    changeSettings: (change) => policies.change(change),
    deleteExchange: ({ name, ifUnused }) => exchanges.delete(name, { ifUnused }),
    declareQueue: async ({ asker, spec }) => {
      expiry.used(spec.name);
      const declared = await queues.declare(asker, spec);
      await policies.applyToQueue(spec.name);
      if (spec.policy !== undefined || spec.type !== "classic") await routingChanged();
      return declared;
    },
    declareLevel: async (level) => {
      const failure = await queues.declareLevel(level);
      await routingChanged();
      return failure;
    },
    openDelays: async () => {
      await dueMessages.open();
      return undefined;
    },
    used: async ({ queue }) => {
      expiry.used(queue);
      return undefined;
    },
    deleteQueue: ({ asker, name, ...options }) => queues.delete(asker, name, options),
    deleteOwned: async ({ asker, names }) => {
      await queues.deleteOwned(asker.connection, names);
      return undefined;
    },
    renamed: async ({ after }) => {
      await queues.renamed(after);
      return undefined;
    },
    bind: async ({ asker, bindings: specs }) => {
      const { done, refusal } = await bindings.bind(asker.connection, specs);
      await routingChanged();
      return refusal === undefined ? { done } : { done, refusal };
    },
    unbind: async ({ asker, binding }) => {
      const closed = await bindings.unbind(asker.connection, binding);
      if (isRefusal(closed)) return closed;
      await routingChanged();
      if (closed) await exchanges.bindingsRemoved(binding.exchange);
      return undefined;
    },
    bindExchange: async (binding) => {
      const refusal = await bindings.bindExchange(binding);
      await routingChanged();
      return refusal;
    },
    unbindExchange: async (binding) => {
      for (const source of await bindings.unbindExchange(binding)) await exchanges.bindingsRemoved(source);
      await routingChanged();
      return undefined;
    },
    consume: async ({ asker, ...subscribed }) => {
      const queue = topology.queue(subscribed.queue);
      await recovery.finished(subscribed.queue);
      if (queue !== undefined) for (const { name } of topology.levelsOf(queue)) await recovery.finished(name);
      return await queues.subscribe(asker, subscribed);
    },
    yielded: async ({ queue, revision }) => {
      await queues.yielded(queue, revision);
      return undefined;
    },
    consumed: async ({ replica, queue, queueId }) => {
      await queues.unsubscribe(replica, queue, queueId);
      return undefined;
    },
    doubt: async ({ queue, upTo }) => {
      await queues.flagRedelivered(queue, upTo);
      return undefined;
    },
    skip: (request) => backlogSkip.skip(request),
    sweep: async ({ queue }) => ({ written: await recovery.recover(queue) }),
  };
}
