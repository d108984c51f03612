/** Judges the consumers of one queue or Service Bus entity from a series of readings. It does no I/O. */

import type { ReturnCause } from "@amqp/broker";
import { describeClients, type NamedClient } from "./clients.ts";
import { explainCause, loopRemedy, mainCause } from "./loops.ts";
import { Rise } from "./rise.ts";
import { nameOf, type Trouble, toDuration, trouble } from "./troubles.ts";

/** A loop fails at least this many deliveries, and this part of all, in each half of the period. */
const MIN_LOOP_FAILURES = 3;
const MIN_LOOP_RATIO = 0.2;
/** A growing backlog gains at least this many messages, and this part of those that are settled, in each half of the period. */
const MIN_GAIN = 5;
const MIN_GAIN_RATIO = 0.1;
/** In a queue that never had a consumer, fewer messages are reported only if they keep arriving. */
const MIN_UNREAD_BATCH = 1_000;

/** A consumer with unsettled deliveries. */
export interface Holder {
  /** Names the consumer together with its oldest delivery. */
  readonly key: string;
  readonly client: NamedClient;
  readonly count: number;
  /** The age of that delivery. */
  readonly heldMs: number;
}

/** An unbroken series of halves of the period, with the rate in the last one. */
interface Streak {
  readonly since: number;
  readonly halves: number;
  readonly perSecond: number;
}

/** The totals are sums over the running gateways, so they fall when one stops. */
export interface Reading {
  /** In milliseconds, by the monotonic clock. */
  readonly at: number;
  readonly ready: number;
  readonly unacked: number;
  readonly consumers: number;
  readonly delivered: number;
  readonly redelivered: number;
  readonly acknowledged: number;
  /** Changes whenever a client settles a message in any way. */
  readonly settled: number;
  /** The deliveries that came back, by cause. */
  readonly returns?: Readonly<Record<string, number>> | undefined;
  readonly isQuorum?: boolean;
  /** The likeliest culprit first. */
  readonly clients: readonly NamedClient[];
  readonly holders?: readonly Holder[];
  /** Messages are meant to wait there, unless the queue has had a lasting consumer. */
  readonly isParking: boolean;
}

const depthOf = ({ ready, unacked }: Reading): number => ready + unacked;

export class Backlog {
  readonly #labels: Trouble["labels"];
  readonly #periodMs: number;
  readonly #rise: Rise;
  #latest: Reading;
  /** The latest reading at which the queue was empty, or its messages were being settled. */
  #working: Reading;
  /** The latest reading at which the queue was empty, had a consumer, or delivered. */
  #served: Reading;
  /** The start of the present half of the period. */
  #half: Reading;
  #loop: (Streak & { readonly cause: ReturnCause | undefined }) | undefined;
  #growth: (Streak & { readonly settledPerSecond: number }) | undefined;
  /** By {@link Holder.key}: since when that delivery has been its consumer's oldest. */
  #oldestSince: ReadonlyMap<string, number> = new Map();
  /** The first and the latest reading since {@link #served} at which messages had arrived. */
  #arrivals: readonly [first: number, last: number] | undefined;
  #lastClients: readonly NamedClient[] = [];
  #hadConsumer: boolean = false;
  #isInterrupted: boolean = false;
  #unconsumedAt: number;
  /** The latest delivery came after this time. */
  #deliveredAt = 0;
  #trouble: Trouble | undefined;

  /** `periodMs`: how long a fault must last. */
  constructor(labels: Trouble["labels"], periodMs: number, first: Reading) {
    this.#labels = labels;
    this.#periodMs = periodMs;
    this.#rise = new Rise(depthOf(first));
    this.#unconsumedAt = first.at;
    this.#latest = this.#working = this.#served = this.#half = first;
  }

  get trouble(): Trouble | undefined {
    return this.#trouble;
  }

  get depth(): number {
    return depthOf(this.#latest);
  }

  /** The messages that it gains each second, while that is its trouble. */
  get gain(): number | undefined {
    return this.#trouble?.kind === "backlog-growing" ? this.#growth?.perSecond : undefined;
  }

  /** Nothing can be consumed during an outage, so the period starts again at the next reading. A known trouble stays. */
  interrupt(): void {
    this.#isInterrupted = this.#trouble === undefined;
  }

  record(now: Reading): void {
    const before = this.#latest;
    if (this.#isInterrupted) this.#working = this.#served = this.#half = now;
    // A slow consumer with a large prefetch has old deliveries too, but not the same oldest one for long.
    const since = ({ key, heldMs }: Holder): number =>
      this.#isInterrupted ? now.at : Math.max(this.#oldestSince.get(key) ?? before.at, now.at - heldMs);
    this.#oldestSince = new Map(now.holders?.map((holder) => [holder.key, since(holder)]));
    this.#isInterrupted = false;
    this.#latest = now;
    this.#rise.record(depthOf(now), now.at);
    const isEmpty = depthOf(now) === 0;
    const hasSettled = now.settled !== before.settled || now.acknowledged !== before.acknowledged;
    if (isEmpty || hasSettled || now.consumers + now.unacked === 0) this.#working = now;
    if (isEmpty || now.consumers > 0 || now.delivered > before.delivered) this.#served = now;
    if (this.#served === now) this.#arrivals = undefined;
    else if (depthOf(now) > depthOf(before)) this.#arrivals = [this.#arrivals?.[0] ?? now.at, now.at];
    if (now.delivered !== before.delivered) this.#deliveredAt = before.at;
    if (now.consumers === 0) this.#unconsumedAt = now.at;
    // A tool that drains a dead-letter queue does not make it a work queue.
    else if (!now.isParking || now.at - this.#unconsumedAt >= this.#periodMs) this.#hadConsumer = true;
    if (now.clients.length > 0) this.#lastClients = now.clients;
    if (now.at - this.#half.at >= this.#periodMs / 2) this.#endHalf(now);
    this.#trouble = this.#judge(now);
  }

  #endHalf(now: Reading): void {
    const start = this.#half;
    this.#half = now;
    const rise = (name: "delivered" | "redelivered" | "acknowledged" | "unacked" | "settled"): number =>
      now[name] - start[name];
    // After a consumer's restart, many redeliveries are acknowledged one by one. That is no loop.
    const failures = Math.min(rise("redelivered"), rise("delivered") - rise("acknowledged") - rise("unacked"));
    const perSecond = (count: number): number => (1000 * count) / (now.at - start.at);
    const extend = (streak: Streak | undefined, count: number): Streak => ({
      since: streak?.since ?? start.at,
      halves: (streak?.halves ?? 0) + 1,
      perSecond: perSecond(count),
    });
    const isLoop = failures >= MIN_LOOP_FAILURES && failures >= MIN_LOOP_RATIO * rise("delivered");
    this.#loop = isLoop ? { ...extend(this.#loop, failures), cause: mainCause(start.returns, now.returns) } : undefined;
    const [gain, settled] = [depthOf(now) - depthOf(start), Math.max(0, rise("settled"))];
    const isGrowing = now.consumers + settled > 0 && gain >= Math.max(MIN_GAIN, MIN_GAIN_RATIO * settled);
    this.#growth = isGrowing ? { ...extend(this.#growth, gain), settledPerSecond: perSecond(settled) } : undefined;
  }

  #judge(now: Reading): Trouble | undefined {
    const { ready, unacked, clients } = now;
    const [loop, working, served] = [this.#loop, this.#working, this.#served];
    const lasted = (since: number): string => toDuration(now.at - since);
    const named = describeClients(this.#lastClients);
    if (loop !== undefined && loop.halves >= 2) {
      const { cause } = loop;
      const found = this.#report(
        "redelivery-loop",
        `has redelivered messages to ${named} for ${lasted(loop.since)}, recently ${toRate(loop.perSecond)}.${explainCause(cause)}`,
      );
      return {
        ...found,
        text: `The ${found.text}`,
        remedy: loopRemedy(this.#labels, cause, now.isQuorum === true),
        returned_by: cause,
      };
    }
    const hung = this.#hungAmong(now);
    if (hung[0] !== undefined) {
      const [count, culprits] = [hung.reduce((sum, each) => sum + each.count, 0), hung.map(({ client }) => client)];
      const text = `has ${count} unacknowledged ${count === 1 ? "message" : "messages"} that ${describeClients(culprits)} received up to ${toDuration(hung[0].heldMs)} ago`;
      return this.#report("consumers-stuck", text, culprits);
    }
    const hasGrown = depthOf(now) > depthOf(working);
    // Without either sign, a long job or a message that no selector matches is the likelier cause.
    if (now.at - working.at >= this.#periodMs && (hasGrown || (unacked > 0 && ready > 0))) {
      const culprits = now.holders?.length ? now.holders.map(({ client }) => client) : clients;
      const text = `has ${ready} ready and ${unacked} unacknowledged messages, and ${describeClients(culprits)} acknowledged none for ${lasted(working.at)}`;
      return this.#report("consumers-stuck", text, culprits);
    }
    const growth = this.#growth;
    // A backlog that its consumers can clear within the period is a burst.
    if (growth !== undefined && growth.halves >= 2 && 1000 * depthOf(now) > growth.settledPerSecond * this.#periodMs) {
      const text = `has ${depthOf(now)} messages, and has grown for ${lasted(growth.since)}, now by ${toRate(growth.perSecond)}; its consumers settle ${toRate(growth.settledPerSecond)}`;
      return trouble("backlog-growing", `${nameOf(this.#labels)} ${text}`, this.#labels);
    }
    const [first, latest] = this.#arrivals ?? [0, 0];
    const isFilling = latest - first >= this.#periodMs / 2 || depthOf(now) - depthOf(served) >= MIN_UNREAD_BATCH;
    // A queue that never had a consumer may be a place for failed messages, so it is reported only while it grows.
    const isExpected = this.#hadConsumer || (!now.isParking && this.#rise.recent > 0 && isFilling);
    if (now.at - served.at < this.#periodMs || ready === 0 || !isExpected) return undefined;
    const last =
      this.#lastClients.length === 0 ? "" : `; the last was ${describeClients(this.#lastClients.slice(0, 1))}`;
    const messages = ready === 1 ? "1 ready message" : `${ready} ready messages`;
    return this.#report(
      "consumers-missing",
      `has ${messages}, and has had no consumer for ${lasted(served.at)}${last}`,
    );
  }

  /** The consumers whose oldest delivery has stayed unsettled for the period, the longest first. */
  #hungAmong({ at, ready, holders = [] }: Reading): readonly Holder[] {
    const isHung = ({ key, count, heldMs }: Holder): boolean => {
      // One message in a queue where nothing else happens is more likely a long job.
      const isLongJob = count === 1 && ready === 0 && this.#deliveredAt <= at - heldMs;
      return !isLongJob && at - (this.#oldestSince.get(key) ?? at) >= this.#periodMs;
    };
    return holders.filter(isHung).sort((one, other) => other.heldMs - one.heldMs);
  }

  #report(kind: Trouble["kind"], text: string, [open]: readonly NamedClient[] = this.#latest.clients): Trouble {
    // A label that changed at each reconnect of a crashing client would restart the alert's timer.
    const known = this.#trouble?.kind === kind && kind !== "consumers-stuck" ? this.#trouble.labels.client : undefined;
    const client = known ?? (open ?? this.#lastClients[0])?.name;
    const labels = { ...this.#labels, ...(client !== undefined && { client }) };
    const connection = open && { vhost: this.#labels.vhost ?? "/", peer: open.peer };
    return { ...trouble(kind, `${nameOf(this.#labels)} ${text}`, labels), connection };
  }
}

function toRate(perSecond: number): string {
  return perSecond < 1 ? `${Math.round(60 * perSecond)} a minute` : `${Math.round(perSecond)} a second`;
}
