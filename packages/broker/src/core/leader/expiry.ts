/**
 * What expires without a client: messages that nobody reads, of queues that limit their life or have a dead-letter exchange,
 * messages over a length limit, and queues that nobody uses (`x-expires`).
 *
 * Consumers drop expired messages themselves as they reach them (`queue/dispatcher.ts`). Here the leader looks at the first
 * message of each such queue up to 20 times a second, without fetching it, and again when that is due; then it fetches as many as are. If
 * the queue has consumers, which may only be busy, it looks more rarely. Queues without these arguments are not looked at.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Queue } from "@amqp/topology";
import { TaskStatus } from "../../util/background.ts";
import type { ReplicaContext } from "../host/context.ts";
import { dropHeadLimit } from "../policies/effective.ts";
import { visibleQueue } from "../policies/priorities.ts";
import { type ConsumerState, isRejection, type ReadMessage } from "../ports/jetstream.ts";
import { ownLifetime, type PropertyCodec } from "../ports/message.ts";
import type { SubscriptionRegistry } from "./subscriptions.ts";

/** The longest time between two looks, milliseconds. */
const PAUSE = 500;
/** With many queues, looks get rarer by this much for each. */
const PAUSE_PER_QUEUE_MS = 5;
/** The longest for a queue with consumers: one whose messages live shorter is looked at within their life. */
const LONG_PAUSE = 5_000;
/** The shortest, however soon the next message is due: those that follow closely expire together. */
const SHORT_PAUSE = 50;
/** Messages expired at once: clients of the same queue wait meanwhile. */
const BATCH = 500;
/** Filters searched at once. */
const AT_ONCE = 16;
/** How often a queue is found empty before it is not looked at until the stream grows. */
const LOOKS = 40;
const NEVER = { at: -1, looks: 0 };

interface Watched {
  readonly queue: Queue;
  /** When it was last known to be in use. */
  usedAt: number;
  isBusy: boolean;
  status?: TaskStatus;
  lookedAt: number;
  /** When its length limit was last enforced, and where the stream ended then. */
  limited?: { readonly at: number; readonly last: number };
  /** When its first message will expire, if the latest look has found one that does; one that has may be followed by others. */
  dueAt: number;
  /** How many had expired at the latest look. */
  expired: number;
  /** Where the stream ended when it had no message, and how often that was seen: consumers are milliseconds behind. */
  empty: { readonly at: number; readonly looks: number };
  /** The life of the first message above a sequence. */
  head: (Life & { readonly above: number }) | undefined;
  /** That of one which was fetched and had not expired: it is the first until there is another delivery. */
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
  #lookedAt = 0;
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

  /** This replica leads from now on: how long queues have been unused is not known, so that begins anew. */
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
      const unseen = { isBusy: false, lookedAt: 0, dueAt: Number.POSITIVE_INFINITY, expired: 0, empty: NEVER };
      this.#watched.set(name, { queue, usedAt: Date.now(), ...unseen, head: undefined, returned: undefined });
      this.#timer ??= setInterval(() => this.#look(), SHORT_PAUSE).unref();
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

  #look(): void {
    if (this.#watched.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    if (performance.now() - this.#lookedAt < Math.min(PAUSE, this.#watched.size * PAUSE_PER_QUEUE_MS)) return;
    this.#lookedAt = performance.now();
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

  /** Looks at a queue, and again when its first message is due, if that is before the next look. */
  async #follow(watched: Watched): Promise<void> {
    const { election, jetstream } = this.#context;
    while (election.isLeader && jetstream.isConnected && this.#watched.get(watched.queue.name) === watched) {
      await this.#lookAt(watched);
      const wait = watched.dueAt - Date.now();
      if (wait > PAUSE) return;
      await sleep(Math.max(wait, SHORT_PAUSE), undefined, { ref: false });
    }
  }

  async #lookAt(watched: Watched): Promise<void> {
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
    const pause = this.#subscriptions.has(visibleQueue(queue)) ? Math.min(ttl ?? LONG_PAUSE, LONG_PAUSE) : 0;
    if (Date.now() < Math.min(watched.lookedAt + pause, watched.dueAt)) return;
    watched.lookedAt = Date.now();
    while ((await this.#expireSome(watched)) === BATCH);
  }

  async #enforceLimit(watched: Watched): Promise<void> {
    const { jetstream, localQueues, topology } = this.#context;
    const { at = 0, last = -1 } = watched.limited ?? {};
    const waited = Date.now() - at;
    if (waited < PAUSE) return;
    const end = await jetstream.lastSequence();
    const queue = topology.queue(watched.queue.name);
    // In an idle stream only a requeue can exceed the limit.
    if ((end === last && waited < LONG_PAUSE) || queue?.state !== "ready") return;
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
    // All queues that are looked at in this tick share the request.
    const last = await jetstream.lastSequence();
    const { at, looks } = watched.empty;
    if (last === at && looks >= LOOKS) return 0;
    const state = await jetstream.consumerState(queue.name);
    if (state === undefined) return 0;
    if (state.pending + state.ackPending === 0) {
      watched.empty = { at: last, looks: last === at ? looks + 1 : 1 };
      return 0;
    }
    const due = await this.#countDue(watched, state, most);
    const present = topology.queue(queue.name);
    if (due === 0 || present?.id !== queue.id || present.state !== "ready") return 0;
    const { expired, returned } = await localQueues.of(present).expire(Math.min(due, BATCH));
    const [first] = returned;
    const deliveries = returned.at(-1)?.deliverySequence ?? 0;
    watched.returned = first && { ...this.#lifeOf(first, queue), deliveries };
    watched.expired = expired;
    if (expired > 0) watched.dueAt = Date.now();
    return expired;
  }

  /**
   * How many of the first ready messages have expired, as far as the very first one tells. Of requeued messages, which JetStream
   * does not name, at most `most`: each that is fetched before it is due counts as delivered once more if all replicas crash.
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
    // What was requeued comes first; it lies above the floor, below which everything is settled.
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
    for (let at = 0; at < filters.length; at += AT_ONCE) {
      const some = filters.slice(at, at + AT_ONCE).map((filter) => this.#context.jetstream.messageAbove(filter, above));
      for (const found of await Promise.all(some))
        if (found !== undefined && found.sequence < (first?.sequence ?? Number.POSITIVE_INFINITY)) first = found;
    }
    return first;
  }
}
