/** The rule for messages that wait without a consumer. */
import { describeClients, type NamedClient } from "../../clients.ts";
import { toDuration } from "../../troubles.ts";
import { type Periods, plural } from "../finding.ts";
import { Habit } from "./habit.ts";
import { depthOf, type Reading, type Symptom } from "./reading.ts";

/**
 * In a queue that never had a consumer, fewer messages are reported only if they keep arriving, or after the long
 * period.
 */
const LARGE_BATCH = 1_000;
const SMALL_BATCH = 20;
/** Such a queue may be an archive, so its warning ends this long after it was due. */
const UNREAD_REPORT_MS = 300_000;

/** A `service` has stayed for a whole period. A `visitor`, such as a batch job or a tool, has not. */
export type ConsumerKind = "service" | "visitor";

export class Absence {
  /** The latest consumer, which the next topology leader must learn. */
  lastConsumer: ConsumerKind | undefined;
  readonly #periods: Periods;
  readonly #pauses: Habit;
  /** The latest reading at which the queue was empty, had a consumer, or was polled. */
  #served: Reading;
  /** The first and the latest reading since then at which messages had arrived. */
  #arrivals: readonly [first: number, last: number] | undefined;
  /** The present consumers' start, and how long and how many messages had waited for them. */
  #visit: { readonly at: number; readonly waitedMs: number; readonly depth: number } | undefined;
  /** How long the latest consumers stayed, if this gateway has seen them. */
  #stayedMs: number = Number.POSITIVE_INFINITY;

  constructor(periods: Periods, first: Reading) {
    this.#periods = periods;
    this.#pauses = new Habit(periods);
    this.#served = first;
    if (first.acknowledged > 0) this.lastConsumer = "visitor";
  }

  restart(now: Reading): void {
    this.#served = now;
  }

  judge(before: Reading, now: Reading, lastClients: readonly NamedClient[]): Symptom | undefined {
    const isVisited = now.consumers > 0 || now.delivered > before.delivered;
    if (isVisited) this.#continueVisit(before, now);
    else this.#endVisit(before);
    if (isVisited || depthOf(now) === 0) this.#served = now;
    if (this.#served === now) this.#arrivals = undefined;
    else if (depthOf(now) > depthOf(before)) this.#arrivals = [this.#arrivals?.[0] ?? now.at, now.at];
    const since = this.#served.at;
    if (now.at - since < this.#periods.periodMs || now.ready === 0) return undefined;
    if (now.role === "parking" && this.lastConsumer !== "service") return undefined;
    const last = lastClients.length === 0 ? "" : `; the last was ${describeClients(lastClients.slice(0, 1))}`;
    return {
      kind: "consumers-missing",
      text: `has ${plural(now.ready, "ready message")}, and has had no consumer for ${toDuration(now.at - since)}${last}`,
      isHarm: now.at - since >= Math.max(this.#patienceMs(now), this.#pauses.usualMs(now.at)),
      since,
    };
  }

  #continueVisit(before: Reading, now: Reading): void {
    this.#visit ??= { at: now.at, waitedMs: now.at - this.#served.at, depth: depthOf(before) };
    if (now.at - this.#visit.at >= this.#periods.periodMs) this.lastConsumer = "service";
    else if (now.consumers > 0 || now.acknowledged > before.acknowledged || depthOf(now) < depthOf(before))
      this.lastConsumer ??= "visitor";
  }

  /** A consumer that empties the queue and soon leaves is a batch job. */
  #endVisit(last: Reading): void {
    if (this.#visit === undefined) return;
    const { at, waitedMs, depth } = this.#visit;
    this.#visit = undefined;
    this.#stayedMs = last.at - at;
    if (last.at - at < Math.min(waitedMs, this.#periods.longMs) && depthOf(last) <= depth / 2)
      this.#pauses.learn(waitedMs, last.at);
  }

  /** How long messages may wait before that counts as harm. */
  #patienceMs(now: Reading): number {
    const { periodMs, doubtMs, longMs } = this.#periods;
    const never = Number.POSITIVE_INFINITY;
    const [first, latest] = this.#arrivals ?? [0, 0];
    const gain = depthOf(now) - depthOf(this.#served);
    const isFilling = latest - first >= periodMs / 2 || gain >= LARGE_BATCH;
    if (now.role === "temporary") return gain >= LARGE_BATCH ? longMs : never;
    // A service that is being deployed, or was scaled to zero, comes back by itself.
    if (this.lastConsumer === "service" && this.#stayedMs >= longMs)
      return gain >= LARGE_BATCH ? periodMs : Math.max(periodMs, doubtMs / 2);
    if (this.lastConsumer !== undefined) return doubtMs;
    if (now.role === "buffer" || now.at - latest > doubtMs + UNREAD_REPORT_MS) return never;
    if (isFilling) return doubtMs;
    return gain >= SMALL_BATCH ? longMs : never;
  }
}
