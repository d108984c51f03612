/**
 * The rule for redelivery loops. Retries that end in an acknowledgement are progress, so it asks whether messages get
 * through.
 */
import { describeClients, type NamedClient } from "../../clients.ts";
import { type Trouble, toDuration } from "../../troubles.ts";
import { type Periods, toRate } from "../finding.ts";
import { Streak } from "../streak.ts";
import { explainCause, loopRemedy, mainCause } from "./loops.ts";
import { depthOf, type Reading, type Symptom } from "./reading.ts";

/** A loop shows in at least this many readings. */
const MIN_READINGS = 3;
/** Fewer failures may be the retries of a few messages, and get more time. */
const MANY_FAILURES = 30;
/** The parts of all deliveries that fail in an outage of the consumer, and that are worth a hint. */
const OUTAGE_RATIO = 0.78;
const HINT_RATIO = 0.2;
/** A queue of constant length looks like a circle after its messages were replaced this often. */
const MIN_CIRCLES = 100;

export class Failures {
  readonly #labels: Trouble["labels"];
  readonly #periods: Periods;
  /** The failures of messages that have failed many times. */
  readonly #repeated: Streak;
  /** The failures since the last acknowledgement. */
  readonly #fruitless: Streak;
  /** The failures of the half periods in which nearly all deliveries failed, and of those in which many did. */
  readonly #most: Streak = new Streak(0);
  readonly #many: Streak = new Streak(0);
  #half: Reading;
  /** The reading since which the queue has had its present length. */
  #steady: Reading;
  /** The latest reading with a delivery to a consumer. A client that reads with `basic.get` may requeue on purpose. */
  #pushedAt: number = Number.NEGATIVE_INFINITY;
  #cause: Symptom["returned_by"];

  constructor(labels: Trouble["labels"], periods: Periods, first: Reading) {
    this.#labels = labels;
    this.#periods = periods;
    this.#repeated = new Streak(1.5 * periods.periodMs);
    this.#fruitless = new Streak(periods.longMs);
    this.#half = this.#steady = first;
  }

  restart(now: Reading): void {
    this.#half = now;
    for (const streak of [this.#repeated, this.#fruitless, this.#most, this.#many]) streak.end();
  }

  judge(before: Reading, now: Reading, clients: readonly NamedClient[]): Symptom | undefined {
    this.#record(before, now);
    // A tool that looks at parked messages returns them each time.
    if (now.role === "parking" && clients.length === 0) return undefined;
    const { periodMs, doubtMs } = this.#periods;
    const lasts = (streak: Streak, ms: number): boolean =>
      streak.readings >= MIN_READINGS &&
      now.at - streak.since >= ms &&
      streak.lastedMs >= 0.7 * ms &&
      streak.goesOn(now.at, periodMs);
    const streaks = [this.#repeated, this.#fruitless, this.#most];
    const harm = streaks.find(
      (each) =>
        this.#pushedAt >= each.since &&
        lasts(each, each.count < MANY_FAILURES ? doubtMs : Math.min(doubtMs, 2 * periodMs)),
    );
    const streak = harm ?? [this.#repeated, this.#fruitless, this.#many].find((each) => lasts(each, periodMs));
    if (streak === undefined) return this.#ofCircle(now);
    const cause = this.#cause;
    const isRetried = cause === undefined && (now.retried ?? 0) > 0;
    const how = isRetried
      ? " The consumer rejects them, and they come back through the dead-letter exchange."
      : explainCause(cause);
    return {
      kind: "redelivery-loop",
      text: `has redelivered messages to ${describeClients(clients)} for ${toDuration(now.at - streak.since)}, recently ${toRate((1000 * streak.count) / streak.lastedMs)}.${how}`,
      remedy: isRetried
        ? "Repair the consumer. To prevent loops, let it read the count in the header x-death, and publish a message to a parking queue after a few attempts."
        : loopRemedy(this.#labels, cause, now),
      returned_by: cause,
      isHarm: harm !== undefined,
      since: streak.since,
    };
  }

  #record(before: Reading, now: Reading): void {
    const failures = failuresBetween(before, now);
    const cause = mainCause(before.returns, now.returns);
    if (cause !== undefined || now.retried !== before.retried) this.#cause = cause;
    this.#repeated.record((now.looped ?? 0) - (before.looped ?? 0), now.at);
    this.#fruitless.record(failures, now.at);
    if (now.delivered - before.delivered > (now.got ?? 0) - (before.got ?? 0)) this.#pushedAt = now.at;
    // Messages that succeed after many attempts were waiting for something.
    if ((now.recovered ?? 0) > (before.recovered ?? 0)) for (const streak of [this.#repeated, this.#most]) streak.end();
    // An empty queue has given its failed messages up, unless they wait in a retry queue.
    if (now.acknowledged > before.acknowledged || (depthOf(now) + failures === 0 && !now.retried && !now.isQuorum))
      this.#fruitless.end();
    if (depthOf(now) === 0 || Math.abs(depthOf(now) - depthOf(this.#steady)) > 1) this.#steady = now;
    if (now.at - this.#half.at >= this.#periods.periodMs / 2) this.#endHalf(now);
  }

  #endHalf(now: Reading): void {
    const start = this.#half;
    this.#half = now;
    const delivered = now.delivered - start.delivered;
    // After a consumer's restart, many redeliveries are acknowledged one by one. That is no loop.
    const unfinished = delivered - (now.acknowledged - start.acknowledged) - (now.unacked - start.unacked);
    const failures = Math.min(failuresBetween(start, now), unfinished);
    // A consumer that leaves returns its prefetch.
    const isPrefetch = this.#cause === "closed" || this.#cause === "detached";
    this.#most.record(!isPrefetch && failures >= OUTAGE_RATIO * delivered ? failures : 0, now.at);
    this.#many.record(failures >= HINT_RATIO * delivered ? failures : 0, now.at);
  }

  /** A consumer that acknowledges a failed message and publishes it again looks like one that works. */
  #ofCircle(now: Reading): Symptom | undefined {
    const { at: since, acknowledged } = this.#steady;
    const count = now.acknowledged - acknowledged;
    if (now.at - since < this.#periods.longMs || count < MIN_CIRCLES * depthOf(now)) return undefined;
    return {
      kind: "redelivery-loop",
      text: `has kept its length for ${toDuration(now.at - since)}, although ${count} messages were acknowledged.`,
      remedy: "Check whether the consumer publishes failed messages to this queue again.",
      isHarm: false,
      since,
    };
  }
}

function failuresBetween(from: Reading, to: Reading): number {
  return to.redelivered - from.redelivered + (to.retried ?? 0) - (from.retried ?? 0);
}
