/**
 * Limits the takeovers and audits that a gateway runs at once. If thousands of queues recovered together, each would be slow enough
 * to start over, and their requests would cost the gateway its lease.
 */
import { Fifo } from "@amqp/jetstream/util";
import { type Clock, within } from "./clock.ts";

const MAX_TAKEOVERS = 64;
const MAX_REBUILDS = 256;
/** An audit may wait for a takeover, so audits never use up the budget. */
const MAX_RUNNING_FOR_AUDIT = 16;
/** A task that waits for an election must not hold up the queues whose consumers have a leader. */
const MAX_TURN_MS = 5_000;
/** The repeated audits of thousands of idle queues would keep NATS busy. */
const ROUTINE_AUDITS_PER_SECOND = 50;

type Task = () => Promise<void>;

export class RecoveryBudget {
  readonly #clock: Clock;
  readonly #takeovers: Fifo<Task> = new Fifo();
  readonly #audits: Fifo<Task> = new Fifo();
  readonly #waitingRebuilds: Fifo<() => void> = new Fifo();
  #running = 0;
  #rebuilds = 0;
  #nextRoutineAt: number = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run(task: Task): Promise<void> {
    return this.#enqueue(this.#takeovers, task);
  }

  /** As {@link run}, behind all of its tasks. */
  runWhenIdle(task: Task): Promise<void> {
    return this.#enqueue(this.#audits, task);
  }

  /** Runs a call for the rebuild of a consumer, which mostly waits for the leader and must not hold up takeovers. */
  async runRebuild<T>(call: () => Promise<T>): Promise<T> {
    if (this.#rebuilds++ >= MAX_REBUILDS) await new Promise<void>((resolve) => this.#waitingRebuilds.push(resolve));
    return await call().finally(() => {
      this.#rebuilds--;
      this.#waitingRebuilds.shift()?.();
    });
  }

  /** Reserves a turn for a routine audit, and returns the seconds until then. */
  routineDelay(): number {
    const now = this.#clock.elapsed();
    this.#nextRoutineAt = Math.max(now, this.#nextRoutineAt + 1_000 / ROUTINE_AUDITS_PER_SECOND);
    return Math.floor((this.#nextRoutineAt - now) / 1_000);
  }

  #enqueue(line: Fifo<Task>, task: Task): Promise<void> {
    return new Promise((resolve, reject) => {
      line.push(() => task().then(resolve, reject));
      this.#startNext();
    });
  }

  #startNext(): void {
    if (this.#running >= MAX_TAKEOVERS) return;
    const task = this.#takeovers.shift() ?? (this.#running < MAX_RUNNING_FOR_AUDIT ? this.#audits.shift() : undefined);
    if (task === undefined) return;
    this.#running++;
    void within(this.#clock, MAX_TURN_MS, task()).then(() => {
      this.#running--;
      this.#startNext();
    });
  }
}
