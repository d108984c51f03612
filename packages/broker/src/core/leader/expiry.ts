/**
 * Expiry without a client: unread messages of queues with a TTL or a dead-letter exchange, messages over a length limit, and
 * unused queues (`x-expires`).
 *
 * Consumers drop expired messages themselves as they reach them (`queue/dispatcher.ts`). Here the leader checks the first
 * message of each such queue without fetching it, up to 20 times a second and again when it is due, and then fetches the due
 * messages. A queue with consumers, which may only be busy, is checked less often. Queues without these arguments are not
 * checked.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Queue } from "@amqp/topology";
import { TaskStatus } from "../../util/background.ts";
import { forEachConcurrently } from "../../util/concurrently.ts";
import type { ReplicaContext } from "../host/context.ts";
import { dropHeadLimit } from "../policies/effective.ts";
import { visibleQueue } from "../policies/priorities.ts";
import { type ConsumerState, isRejection, type ReadMessage } from "../ports/jetstream.ts";
import { ownLifetime, type PropertyCodec } from "../ports/message.ts";
import type { SubscriptionRegistry } from "./subscriptions.ts";

/** The longest interval between two checks. */
const MAX_CHECK_INTERVAL_MS = 500;
/** Each watched queue lengthens the interval by this much. */
const CHECK_INTERVAL_PER_QUEUE_MS = 5;
/** The longest interval for a queue with consumers. A queue with a shorter TTL is checked once per TTL. */
const SLOW_CHECK_INTERVAL_MS = 5_000;
/** The shortest interval, however soon the next message is due: messages that follow closely expire together. */
const MIN_CHECK_INTERVAL_MS = 50;
/** Messages expired at once: clients of the same queue wait meanwhile. */
const BATCH_MESSAGES = 500;
/** Filters searched at once. */
const SEARCH_CONCURRENCY = 16;
/** After this many checks that find a queue empty, it is not checked until the stream grows. */
const MAX_EMPTY_CHECKS = 40;
const NEVER_EMPTY = { at: -1, checks: 0 };

interface Watched {
  readonly queue: Queue;
  /** When it was last known to be in use. */
  usedAt: number;
  isBusy: boolean;
  status?: TaskStatus;
  checkedAt: number;
  /** When its length limit was last enforced, and where the stream ended then. */
  limited?: { readonly at: number; readonly last: number };
  /** When the first message expires, if the latest check found an expiring one; now, if more expired ones may follow. */
  dueAt: number;
  /** How many messages had expired at the latest check. */
  expired: number;
  /** The stream's end when the queue was empty, and how many checks saw that: consumers lag by milliseconds. */
  empty: { readonly at: number; readonly checks: number };
  /** The lifetime of the first message above a sequence. */
  head: (Life & { readonly above: number }) | undefined;
  /** The lifetime of a fetched message that had not expired: it stays the first until there is another delivery. */
  returned: (Life & { readonly deliveries: number }) | undefined;
}

/** When a message was stored, and for how many milliseconds it lives. */
interface Life {
  readonly time: number;
  readonly lifetime: number;
}

export class Expiry {
  readonly #context: ReplicaContext;
  readonly #codec: PropertyCodec;
  readonly #subscriptions: SubscriptionRegistry;
  readonly #remove: (queue: Queue) => Promise<void>;
  readonly #watched: Map<string, Watched> = new Map<string, Watched>();
  #checkedAt = 0;
  #timer: NodeJS.Timeout | undefined;

  /** `remove` deletes a queue that has expired. */
  constructor(
    context: ReplicaContext,
    codec: PropertyCodec,
    subscriptions: SubscriptionRegistry,
    remove: (queue: Queue) => Promise<void>,
  ) {
    this.#context = context;
    this.#codec = codec;
    this.#subscriptions = subscriptions;
    this.#remove = remove;
  }

  /** Called when this replica begins to lead. How long queues have been unused is unknown, so their idle time restarts. */
  begin(): void {
    this.#watched.clear();
    for (const queue of this.#context.topology.queues()) this.queueChanged(queue.name, queue);
  }

  /** To be called on every replica: only the leader acts. */
  queueChanged(name: string, queue: Queue | undefined): void {
    const before = this.#watched.get(name);
    const { expires, ttl, deadLetter } = queue?.policy ?? {};
    if (queue?.state !== "ready" || (expires ?? ttl ?? deadLetter ?? dropHeadLimit(queue.policy)) === undefined) {
      if (before !== undefined) this.#watched.delete(name);
    } else if (before?.queue.id !== queue.id || !isDeepStrictEqual(before.queue.policy, queue.policy)) {
      const unseen = { isBusy: false, checkedAt: 0, dueAt: Number.POSITIVE_INFINITY, expired: 0, empty: NEVER_EMPTY };
      this.#watched.set(name, { queue, usedAt: Date.now(), ...unseen, head: undefined, returned: undefined });
      this.#timer ??= setInterval(() => this.#checkAll(), MIN_CHECK_INTERVAL_MS).unref();
    }
  }

  /** A client has declared the queue again, or got a message from it. */
  used(name: string): void {
    const watched = this.#watched.get(name);
    if (watched !== undefined) watched.usedAt = Date.now();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#watched.clear();
  }

  #checkAll(): void {
    if (this.#watched.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    if (
      performance.now() - this.#checkedAt <
      Math.min(MAX_CHECK_INTERVAL_MS, this.#watched.size * CHECK_INTERVAL_PER_QUEUE_MS)
    )
      return;
    this.#checkedAt = performance.now();
    for (const watched of this.#watched.values()) {
      if (watched.isBusy) continue;
      watched.isBusy = true;
      const { log } = this.#context;
      watched.status ??= new TaskStatus({
        name: "expiry",
        failure: "expiring messages failed",
        fields: { queue: watched.queue.name },
        log,
      });
      void this.#follow(watched)
        .then(
          () => watched.status?.succeeded(),
          (error: unknown) => watched.status?.failed(error),
        )
        .finally(() => {
          watched.isBusy = false;
        });
    }
  }

  /** Checks a queue, and again when its first message is due, if that is before the next check. */
  async #follow(watched: Watched): Promise<void> {
    const { election, jetstream } = this.#context;
    while (election.isLeader && jetstream.isConnected && this.#watched.get(watched.queue.name) === watched) {
      await this.#checkQueue(watched);
      const wait = watched.dueAt - Date.now();
      if (wait > MAX_CHECK_INTERVAL_MS) return;
      await sleep(Math.max(wait, MIN_CHECK_INTERVAL_MS), undefined, { ref: false });
    }
  }

  async #checkQueue(watched: Watched): Promise<void> {
    const { queue } = watched;
    const { expires, ttl, deadLetter } = queue.policy ?? {};
    if (this.#subscriptions.has(queue.name)) watched.usedAt = Date.now();
    else if (expires !== undefined && Date.now() - watched.usedAt > expires) {
      this.#context.log.debug({ queue: queue.name, expires }, "deleting a queue that was not used");
      await this.#remove(queue);
      return;
    }
    if (dropHeadLimit(queue.policy) !== undefined) await this.#enforceLimit(watched);
    if (ttl === undefined && deadLetter === undefined) return;
    const pause = this.#subscriptions.has(visibleQueue(queue))
      ? Math.min(ttl ?? SLOW_CHECK_INTERVAL_MS, SLOW_CHECK_INTERVAL_MS)
      : 0;
    if (Date.now() < Math.min(watched.checkedAt + pause, watched.dueAt)) return;
    watched.checkedAt = Date.now();
    while ((await this.#expireSome(watched)) === BATCH_MESSAGES);
  }

  async #enforceLimit(watched: Watched): Promise<void> {
    const { jetstream, localQueues, topology } = this.#context;
    const { at = 0, last = -1 } = watched.limited ?? {};
    const waited = Date.now() - at;
    if (waited < MAX_CHECK_INTERVAL_MS) return;
    const end = await jetstream.lastSequence();
    const queue = topology.queue(watched.queue.name);
    // In an idle stream only a requeue can exceed the limit.
    if ((end === last && waited < SLOW_CHECK_INTERVAL_MS) || queue?.state !== "ready") return;
    watched.limited = { at: Date.now(), last: end };
    await localQueues.of(queue).enforceLimit();
  }

  /** Resolves to how many messages had expired. */
  async #expireSome(watched: Watched): Promise<number> {
    const { jetstream, localQueues, topology } = this.#context;
    const { queue } = watched;
    const most = 2 * watched.expired + 1;
    watched.expired = 0;
    watched.dueAt = Number.POSITIVE_INFINITY;
    // All queues that are checked in this tick share the request.
    const last = await jetstream.lastSequence();
    const { at, checks } = watched.empty;
    if (last === at && checks >= MAX_EMPTY_CHECKS) return 0;
    const state = await jetstream.consumerState(queue.name);
    if (state === undefined) return 0;
    if (state.pending + state.ackPending === 0) {
      watched.empty = { at: last, checks: last === at ? checks + 1 : 1 };
      return 0;
    }
    const due = await this.#countDue(watched, state, most);
    const present = topology.queue(queue.name);
    if (due === 0 || present?.id !== queue.id || present.state !== "ready") return 0;
    const { expired, returned } = await localQueues.of(present).expire(Math.min(due, BATCH_MESSAGES));
    const [first] = returned;
    const deliveries = returned.at(-1)?.deliverySequence ?? 0;
    watched.returned = first && { ...this.#lifeOf(first, queue), deliveries };
    watched.expired = expired;
    if (expired > 0) watched.dueAt = Date.now();
    return expired;
  }

  /**
   * Estimates from the first ready message how many have expired. JetStream does not name requeued messages, so at most `most`
   * of those count: one that is fetched before it is due counts as delivered once more if all replicas crash.
   */
  async #countDue(watched: Watched, state: ConsumerState, most: number): Promise<number> {
    const { localQueues, replicas } = this.#context;
    const { queue } = watched;
    let requeued = 0;
    if (state.ackPending > 0) {
      const held =
        (localQueues.find(queue.name)?.unackedCount ?? 0) + (await replicas.unackedElsewhere(queue.name)).size;
      requeued = Math.max(0, state.ackPending - held);
    }
    if (state.pending + requeued === 0) return 0;
    const { returned } = watched;
    const first =
      returned?.deliveries === state.deliveredSequence ? returned : await this.#head(watched, state, requeued);
    if (first === undefined) return 0;
    const dueSince = Date.now() - first.lifetime;
    if (first.time >= dueSince) {
      watched.dueAt = first.time + first.lifetime + 1;
      return 0;
    }
    if (requeued > 0) return Math.min(requeued, most);
    try {
      return Math.max(0, state.pending - (await this.#context.jetstream.count(state.filters, new Date(dueSince))));
    } catch (error) {
      // Without a spare consumer for the count, the batch grows while all of it has expired.
      if (isRejection(error)) return Math.min(state.pending, most);
      throw error;
    }
  }

  async #head(watched: Watched, state: ConsumerState, requeued: number): Promise<Life | undefined> {
    // Requeued messages come first. They lie above the ack floor, below which everything is settled.
    const above = requeued > 0 ? state.ackFloor : state.delivered;
    if (watched.head?.above !== above) {
      const message = await this.#first(state, above);
      watched.head = message && { ...this.#lifeOf(message, watched.queue), above };
    }
    return watched.head;
  }

  #lifeOf(message: ReadMessage, { policy }: Queue): Life {
    const own = Math.max(0, ownLifetime(message, this.#codec) ?? Number.POSITIVE_INFINITY);
    return { time: message.time, lifetime: Math.min(own, policy?.ttl ?? own) };
  }

  async #first({ filters }: ConsumerState, above: number): Promise<ReadMessage | undefined> {
    let first: ReadMessage | undefined;
    await forEachConcurrently(filters, SEARCH_CONCURRENCY, async (filter) => {
      const found = await this.#context.jetstream.messageAbove(filter, above);
      if (found !== undefined && found.sequence < (first?.sequence ?? Number.POSITIVE_INFINITY)) first = found;
    });
    return first;
  }
}
