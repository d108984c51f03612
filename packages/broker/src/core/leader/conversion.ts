/**
 * Converts classic queues between a replicated consumer and a consumer in memory with checkpoints, while they are in use.
 *
 *   replicated ⇄ converting (it has an epoch, and its owner writes checkpoints) ⇄ in memory
 *
 * The consumer is replaced only behind an exact checkpoint, and the epoch is removed only when the new consumer has all of that
 * checkpoint's settlements. Each step may be repeated, also by the next leader.
 */
import { forEachConcurrently, TaskStatus } from "@amqp/jetstream/util";
import { type Queue, queueKey } from "@amqp/topology";
import { newEpoch } from "../storage/checkpoints.ts";
import type { ConsumerRestorer } from "./consumer-restorer.ts";
import { changeQueue, type LeaderContext, leaderTask, queueLock } from "./context.ts";
import type { Repair } from "./repair.ts";
import type { SingleCopyQueues } from "./single-copy.ts";

const INTERVAL_MS = 1_000;
const CONCURRENCY = 8;
/** The pause after a round with a failure. Each attempt interrupts the queue's deliveries for a moment. */
const RETRY_DELAY_MS = 10_000;

export class Conversion {
  readonly #context: LeaderContext;
  readonly #singleCopies: SingleCopyQueues;
  readonly #restorer: ConsumerRestorer;
  readonly #repair: Repair;
  readonly #status: TaskStatus;

  constructor(context: LeaderContext, singleCopies: SingleCopyQueues, restorer: ConsumerRestorer, repair: Repair) {
    this.#context = context;
    this.#singleCopies = singleCopies;
    this.#restorer = restorer;
    this.#repair = repair;
    this.#status = new TaskStatus(leaderTask(context, "conversion", "converting a classic queue failed"));
  }

  start(): void {
    this.#context.lifetime.every(INTERVAL_MS, async () => ((await this.#round()) ? INTERVAL_MS : RETRY_DELAY_MS));
  }

  async #round(): Promise<boolean> {
    const { topology, election, replicas, log } = this.#context;
    if (!election.isLeader || replicas.isVisiting) return true;
    const wanted = [false, true].map((durable) =>
      this.#singleCopies.wantsCheckpoints({ type: "classic", durable, exclusive: null }),
    );
    const due = [...topology.queues()].filter((queue) => isDue(queue, wanted[Number(queue.durable)]));
    if (due.length === 0) return true;
    if (due.some((queue) => this.#singleCopies.takes(queue)) && !(await this.#singleCopies.mayWatch())) return false;
    let converted = 0;
    await forEachConcurrently(due, CONCURRENCY, async (queue) => {
      if (this.#context.lifetime.hasEnded || !election.isLeader) return;
      try {
        await this.#convert(queue);
        converted++;
      } catch (error) {
        if (!this.#context.lifetime.hasEnded && topology.queue(queue.name)?.id === queue.id) this.#status.failed(error);
      }
    });
    if (converted > 0) log.info({ queues: converted }, "converted the consumers of classic queues");
    if (converted === due.length) this.#status.succeeded();
    return converted === due.length;
  }

  async #convert(queue: Queue): Promise<void> {
    const { topology, replicas, localQueues } = this.#context;
    const isInMemory = this.#singleCopies.takes(queue);
    await this.#step(queue, (present) => this.#begin(present));
    await replicas.barrier(topology.revision);
    // Outside the mutex, which the owner's takeover may need.
    await localQueues.checkpoint(queue.name);
    await this.#step(queue, async (present) => {
      const state = await this.#repair.stateOf(present);
      if (await this.#repair.restoreFilters(present, state)) throw new Error("its consumer had to be repaired first");
      if ((state?.isSingleCopy === true) !== isInMemory) await this.#restorer.rebuild(present);
      else if (isInMemory) await changeQueue(this.#context, present, () => ({ isConverting: undefined }));
    });
    if (isInMemory) return;
    const { seenUpTo, isCaughtUp } = await localQueues.checkpoint(queue.name);
    if (!isCaughtUp) throw new Error("its owner has not passed the settled messages yet");
    await this.#step(queue, (present) =>
      changeQueue(this.#context, present, ({ isConverting, suspect = 0 }) =>
        isConverting === true
          ? { epoch: undefined, isConverting: undefined, suspect: Math.max(suspect, seenUpTo) }
          : {},
      ),
    );
  }

  /** A converting queue counts as replicated. */
  async #begin(queue: Queue): Promise<void> {
    const { replicatedQueues, keyPrefix = "" } = this.#context;
    const begin = (): Promise<void> =>
      changeQueue(this.#context, queue, ({ epoch = newEpoch() }) => ({ epoch, isConverting: true }));
    if (replicatedQueues === undefined || !queue.durable || queue.epoch === undefined) return await begin();
    await replicatedQueues.admit([keyPrefix + queueKey(queue.name)], begin, (limit) => {
      throw new Error(`its replicated consumer would exceed ${limit}`);
    });
  }

  #step({ name, id }: Queue, step: (present: Queue) => Promise<void>): Promise<void> {
    const { topology, mutex } = this.#context;
    return mutex.run(queueLock(name), async () => {
      const present = topology.queue(name);
      const isSame = present?.id === id && isDue(present, this.#singleCopies.wantsCheckpoints(present));
      if (this.#context.lifetime.hasEnded || !isSame) throw new Error("the queue has changed");
      await step(present);
    });
  }
}

function isDue({ state, type, exclusive, epoch, isConverting }: Queue, wantsCheckpoints: boolean | undefined): boolean {
  if (state !== "ready" || type !== "classic" || exclusive !== null || wantsCheckpoints === undefined) return false;
  return isConverting === true || wantsCheckpoints !== (epoch !== undefined);
}
