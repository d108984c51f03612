/**
 * What the leader does when a replica dies: its exclusive queues are deleted, and auto-delete queues of which it had the last
 * consumer; what its clients had not acknowledged is requeued (`recovery.ts`).
 */

import { untilDone } from "../../util/background.ts";
import { leaderTask, type ReplicaContext } from "../host/context.ts";
import type { Queues } from "./queues.ts";
import type { Recovery } from "./recovery.ts";

/** Milliseconds until a replica's end is handled again, if this one was still reconciling. */
const RETRY_PAUSE = 1000;
/** Milliseconds after which no pull request that a replica made before its lease ended is left. */
const LAST_PULL_TTL = 3000;

export class DeadReplicas {
  readonly #context: ReplicaContext;
  readonly #queues: Queues;
  readonly #recovery: Recovery;

  constructor(context: ReplicaContext, queues: Queues, recovery: Recovery) {
    this.#context = context;
    this.#queues = queues;
    this.#recovery = recovery;
  }

  /**
   * A replica's lease expired. One that becomes the leader later finds the same when it reconciles; one that is reconciling
   * may have passed it already.
   *
   * @param isReleased it was stopped, and has requeued everything itself
   */
  async expired(id: string, isReleased: boolean): Promise<void> {
    const { replicas, election, log } = this.#context;
    if (!election.isLeader) {
      if (election.mayWrite) this.#retry(id, isReleased);
      return;
    }
    await replicas.untilReturned();
    // It has a new lease under another id, and everything it had.
    if (replicas.owns(id)) return;
    // Gateways are stopped, and programs that only looked come and go.
    const level = isReleased || replicas.wasVisitor(id) ? "debug" : "warn";
    log[level]({ replica: id }, "a replica is gone; requeueing what its clients had not acknowledged");
    const task = leaderTask(this.#context, "recovery", "recovery after a replica's end failed", { replica: id });
    await untilDone(task, async () => {
      await replicas.untilReturned();
      if (replicas.owns(id)) return;
      await this.#flagAll();
      await Promise.all([this.#queues.replicaExpired(), this.#recoverAll()]);
    });
  }

  /**
   * For a new leader: whoever died before it led. With many queues that takes seconds, in which it leads already; but not at a
   * start of all replicas, whose clients find every message in its place.
   */
  async begin(starting: boolean): Promise<void> {
    await this.#flagAll();
    if (starting) await this.#recoverAll();
    else
      void untilDone(leaderTask(this.#context, "recovery", "a new leader's recovery failed"), () => this.#recoverAll());
  }

  async #recoverAll(): Promise<void> {
    await this.#recovery.recoverAll();
    this.#recoverAgain();
  }

  /**
   * A replica that was stopped keeps its connection, and what was requeued may go to a pull request of its that outlived its
   * lease.
   */
  #recoverAgain(): void {
    setTimeout(() => {
      if (!this.#context.election.isLeader) return;
      this.#recovery.recoverAll().catch((error: unknown) => {
        this.#context.log.warn(
          { err: error },
          "messages sent to a stopped replica may be redelivered only after minutes",
        );
      });
    }, LAST_PULL_TTL).unref();
  }

  #retry(id: string, isReleased: boolean): void {
    setTimeout(() => void this.expired(id, isReleased), RETRY_PAUSE).unref();
  }

  /** A replica died together with JetStream: its clients may have received any message of the stream. */
  async #flagAll(): Promise<void> {
    const { replicas, topology, jetstream } = this.#context;
    if (!replicas.hasLostCounts) return;
    const upTo = await jetstream.lastSequence();
    await Promise.all([...topology.queues()].map(({ name }) => this.#queues.flagRedelivered(name, upTo)));
  }
}
