/**
 * Limits the claims, takeovers and audits that a gateway runs at once. If thousands of queues recovered together, each
 * would be slow enough to start over, and their requests would cost the gateway its lease.
 */
import { Limiter } from "@amqp/util";
import { type Clock, within } from "./clock.ts";

const MAX_TAKEOVERS = 64;
/** The takeover of a queue without a consumer is a few reads. */
const MAX_READER_TAKEOVERS = 512;
const MAX_REBUILDS = 256;
const MAX_CLAIMS = 256;
/** An audit may wait for a takeover, so audits never use up the budget. */
const MAX_AUDITS = 16;
/** A task that waits for an election must not hold up the queues whose consumers have a leader. */
const MAX_TURN_MS = 5_000;
/** The repeated audits of thousands of idle queues would keep NATS busy. */
const ROUTINE_AUDITS_PER_SECOND = 50;

type Task = () => Promise<void>;
type Priority = "high" | "low";

export class RecoveryBudget {
  readonly #clock: Clock;
  readonly #turns: Limiter = new Limiter(MAX_TAKEOVERS);
  readonly #readers: Limiter = new Limiter(MAX_READER_TAKEOVERS);
  readonly #audits: Limiter = new Limiter(MAX_AUDITS);
  readonly #rebuilds: Limiter = new Limiter(MAX_REBUILDS);
  readonly #claims: Limiter = new Limiter(MAX_CLAIMS);
  #nextRoutineAt: number = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run(task: Task): Promise<void> {
    return this.#inTurn(this.#turns, task, "high");
  }

  /** Like {@link run}, but for a queue without a consumer. */
  runReader(task: Task): Promise<void> {
    return this.#inTurn(this.#readers, task);
  }

  /** Like {@link run}, but with a low priority. */
  runWhenIdle(task: Task): Promise<void> {
    return new Promise(
      (resolve, reject) =>
        void this.#audits.run(() => this.#turn(this.#turns, () => task().then(resolve, reject), "low")),
    );
  }

  /** Runs a call for the rebuild of a consumer, which mostly waits for the leader and must not hold up takeovers. */
  runRebuild<T>(call: () => Promise<T>): Promise<T> {
    return this.#rebuilds.run(call);
  }

  /**
   * Runs a claim to a queue. After a lapse of the lease every queue makes one, and their new owners must not arise in
   * one turn.
   */
  runClaim<T>(claim: () => Promise<T>): Promise<T> {
    return this.#inTurn(this.#claims, claim);
  }

  /** Reserves a turn for a routine audit, and returns the seconds until then. */
  routineDelay(): number {
    const now = this.#clock.elapsed();
    this.#nextRoutineAt = Math.max(now, this.#nextRoutineAt + 1_000 / ROUTINE_AUDITS_PER_SECOND);
    return Math.floor((this.#nextRoutineAt - now) / 1_000);
  }

  /** Settles with the task, which may outlast its turn. */
  #inTurn<T>(limiter: Limiter, task: () => Promise<T>, priority?: Priority): Promise<T> {
    return new Promise((resolve, reject) => void this.#turn(limiter, () => task().then(resolve, reject), priority));
  }

  #turn(limiter: Limiter, task: Task, priority?: Priority): Promise<void> {
    return limiter.run(() => within(this.#clock, MAX_TURN_MS, task()), priority);
  }
}
