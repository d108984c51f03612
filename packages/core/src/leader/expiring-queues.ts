/**
 * Keeps `QueueRecord.hasExpiring`. A queue with this mark has an owner that watches its head, as one with
 * `x-message-ttl` has. The mark is removed from empty queues, so that idle queues cost nothing.
 */
import { TaskStatus } from "@amqp/jetstream/util";
import type { Queue } from "@amqp/topology";
import { changeQueue, type LeaderContext, leaderTask, queueLock } from "./context.ts";

/** A longer interval watches idle queues for longer, and saves counts and writes. */
const REVIEW_INTERVAL_MS = 60_000;
/** Limits the load of one review. The other queues have their turn in the following ones. */
const MAX_REVIEWED_QUEUES = 500;

export class ExpiringQueues {
  readonly #context: LeaderContext;
  readonly #status: TaskStatus;
  #unreviewed: Queue[] = [];

  /** A queue that `hasConsumers` is read anyway, and keeps its mark. */
  constructor(context: LeaderContext, hasConsumers: (queue: string) => boolean) {
    this.#context = context;
    this.#status = new TaskStatus(leaderTask(context, "expiry", "checking for expiring messages failed"));
    context.lifetime.every(REVIEW_INTERVAL_MS, async () => {
      if (this.#unreviewed.length === 0)
        this.#unreviewed = [...context.topology.queues()].filter(
          ({ name, hasExpiring }) => hasExpiring && !hasConsumers(name),
        );
      for (const queue of this.#unreviewed.splice(0, MAX_REVIEWED_QUEUES))
        await this.#review(queue).then(
          () => this.#status.succeeded(),
          (error: unknown) => this.#status.failed(error),
        );
      return REVIEW_INTERVAL_MS;
    });
  }

  async mark(name: string): Promise<void> {
    const queue = this.#context.topology.queue(name);
    if (queue !== undefined) await this.#write(queue, { hasExpiring: true });
  }

  async #review(queue: Queue): Promise<void> {
    const { election, gateways, topology, lifetime } = this.#context;
    if (lifetime.hasEnded || !election.isLeader || !(await this.#isEmpty(queue))) return;
    let isStillEmpty = false;
    try {
      await this.#write(queue, { hasExpiring: undefined });
      // Until a gateway has seen this change, it does not report its publishes.
      await gateways.flushingBarrier(topology.revision);
      isStillEmpty = await this.#isEmpty(queue);
    } finally {
      if (!isStillEmpty) await this.#write(queue, { hasExpiring: true });
    }
  }

  async #isEmpty(queue: Queue): Promise<boolean> {
    const { topology, localQueues, jetstream } = this.#context;
    const upTo = await jetstream.lastSequence();
    const present = topology.queue(queue.name);
    if (present?.id !== queue.id || present.state !== "ready") return false;
    const { ready, held } = await localQueues.of(present).owner.request("survey", { upTo });
    return ready + held.length === 0;
  }

  #write(queue: Queue, { hasExpiring }: { hasExpiring: true | undefined }): Promise<void> {
    return this.#context.mutex.run(queueLock(queue.name), () =>
      changeQueue(this.#context, queue, () => ({ hasExpiring })),
    );
  }
}
