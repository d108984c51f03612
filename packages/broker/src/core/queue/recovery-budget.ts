/**
 * Limits the claims, takeovers and audits that a gateway runs at once. If thousands of queues recovered together, each would be slow enough
 * to start over, and their requests would cost the gateway its lease.
 */
import { Limiter } from "@amqp/jetstream/util";
import { type Clock, within } from "./clock.ts";

const MAX_TAKEOVERS = 64;
const MAX_REBUILDS = 256;
const MAX_CLAIMS = 256;
/** An audit may wait for a takeover, so audits never use up the budget. */
const MAX_AUDITS = 16;
/** A task that waits for an election must not hold up the queues whose consumers have a leader. */
const MAX_TURN_MS = 5_000;
/** The repeated audits of thousands of idle queues would keep NATS busy. */
const ROUTINE_AUDITS_PER_SECOND = 50;

type Task = () => Promise<void>;

export class RecoveryBudget {
  readonly #clock: Clock;
  readonly #turns: Limiter = new Limiter(MAX_TAKEOVERS);
  readonly #audits: Limiter = new Limiter(MAX_AUDITS);
  readonly #rebuilds: Limiter = new Limiter(MAX_REBUILDS);
  readonly #claims: Limiter = new Limiter(MAX_CLAIMS);
  #nextRoutineAt: number = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run(task: Task): Promise<void> {
    return new Promise((resolve, reject) => void this.#turn(() => task().then(resolve, reject), "high"));
  }

  /** As {@link run}, behind all of its tasks. */
  runWhenIdle(task: Task): Promise<void> {
    return new Promise(
      (resolve, reject) => void this.#audits.run(() => this.#turn(() => task().then(resolve, reject), "low")),
    );
  }

  /** Runs a call for the rebuild of a consumer, which mostly waits for the leader and must not hold up takeovers. */
  runRebuild<T>(call: () => Promise<T>): Promise<T> {
    return this.#rebuilds.run(call);
  }

  /** Runs a claim to a queue. After a lapse of the lease every queue makes one, and their new owners must not arise in one turn. */
  runClaim<T>(claim: () => Promise<T>): Promise<T> {
    return new Promise(
      (resolve, reject) => void this.#claims.run(() => within(this.#clock, MAX_TURN_MS, claim().then(resolve, reject))),
    );
  }

  /** Reserves a turn for a routine audit, and returns the seconds until then. */
  routineDelay(): number {
    const now = this.#clock.elapsed();
    this.#nextRoutineAt = Math.max(now, this.#nextRoutineAt + 1_000 / ROUTINE_AUDITS_PER_SECOND);
    return Math.floor((this.#nextRoutineAt - now) / 1_000);
  }

  #turn(task: Task, priority: "high" | "low"): Promise<void> {
    return this.#turns.run(() => within(this.#clock, MAX_TURN_MS, task()), priority);
  }
}
