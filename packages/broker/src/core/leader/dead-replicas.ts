/**
 * Cleans up after a dead replica. The leader deletes its exclusive queues and the auto-delete queues whose last consumer it
 * had, and requeues its clients' unacknowledged deliveries (`recovery.ts`).
 */

import { untilDone } from "../../util/background.ts";
import { leaderTask, type ReplicaContext } from "../host/context.ts";
import type { Queues } from "./queues.ts";
import type { Recovery } from "./recovery.ts";

/** The delay before a replica's end is handled again, if this leader was still reconciling. */
const RETRY_DELAY_MS = 1000;
/** After this time, no pull request remains that a replica made before its lease ended. */
const LAST_PULL_TTL_MS = 3000;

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
   * Handles the end of a replica's lease. A later leader finds the dead replica when it reconciles; a leader that is
   * reconciling now may have passed it already.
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
    // The replica has a new lease under another id, and keeps its queues and deliveries.
    if (replicas.owns(id)) return;
    // A graceful stop and the end of a visitor are routine.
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
   * For a new leader: recovers from replicas that died before it led. With many queues that takes seconds, so it runs in the
   * background, except at a start of all replicas, whose clients must find every message in its place.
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
   * A suspended replica keeps its connection, so requeued messages may go to one of its pull requests that outlived its lease.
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
    }, LAST_PULL_TTL_MS).unref();
  }

  #retry(id: string, isReleased: boolean): void {
    setTimeout(() => void this.expired(id, isReleased), RETRY_DELAY_MS).unref();
  }

  /** A replica died together with JetStream: its clients may have received any message of the stream. */
  async #flagAll(): Promise<void> {
    const { replicas, topology, jetstream } = this.#context;
    if (!replicas.hasLostCounts) return;
    const upTo = await jetstream.lastSequence();
    await Promise.all([...topology.queues()].map(({ name }) => this.#queues.flagRedelivered(name, upTo)));
  }
}
