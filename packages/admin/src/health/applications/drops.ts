/** The rule for messages that a queue drops. A limit or an expiry that somebody has set gets a hint. */

import type { QueueReport } from "@amqp/broker";
import { OBJECT_COST, Slices } from "@amqp/util";
import { nameOf, trouble } from "../troubles.ts";
import { type Finding, type Periods, plural } from "./finding.ts";
import { Rises } from "./rises.ts";
import type { Snapshot } from "./snapshot.ts";

/** A consumer may reject bad messages on purpose, but not this many, and more than twice those that it accepts. */
const MIN_FAILED = 10;
const MIN_FAILED_RATIO = 2;

const CAUSES = {
  delivery_limit: "that reached its delivery limit",
  rejected: "that a consumer rejected",
  expired: "that expired",
  maxlen: "at its length limit",
} as const;

type Reason = keyof typeof CAUSES;

const LIMIT_REMEDY =
  "If these messages are needed, add consumers, raise the limit, or give the queue a dead-letter exchange.";
const REMEDIES: Readonly<Partial<Record<Reason, string>>> = {
  delivery_limit:
    "Give the queue a dead-letter exchange, which keeps such messages, and a retry delay, so that a short outage does not use up their attempts. The dropped ones must be published again.",
  expired: LIMIT_REMEDY,
  maxlen: LIMIT_REMEDY,
};

export class Drops {
  readonly #periods: Periods;
  /** A short outage shows in the short window, and a slow queue's in the long one. */
  readonly #windows: readonly [recent: Rises, short: Rises];
  /** The latest reading at which the drops counted as harm, by reason and queue. */
  readonly #harmedAt: Map<string, number> = new Map();

  constructor(periods: Periods) {
    this.#periods = periods;
    this.#windows = [new Rises(periods.recentMs), new Rises(periods.periodMs)];
  }

  async judge({ vhost, at, queues }: Snapshot): Promise<readonly Finding[]> {
    for (const window of this.#windows) window.beginRound(at);
    for (const [key, time] of this.#harmedAt) if (at - time >= this.#periods.recentMs) this.#harmedAt.delete(key);
    const worstOf = (queue: QueueReport): Finding | undefined => {
      if (queue.policy?.deadLetter !== undefined) return undefined;
      const own = (Object.keys(CAUSES) as Reason[]).flatMap((reason) => this.#ofReason(vhost, queue, reason, at) ?? []);
      return own.find(({ isHarm }) => isHarm) ?? own[0];
    };
    return (await new Slices().map(queues, worstOf, OBJECT_COST)).filter((finding) => finding !== undefined);
  }

  #ofReason(vhost: string, queue: QueueReport, reason: Reason, at: number): Finding | undefined {
    const { name, counters } = queue;
    const key = `${reason} ${name}`;
    const total = counters === undefined ? Number.NaN : (counters.discards?.[reason] ?? 0);
    for (const window of this.#windows) {
      const acknowledged = window.of(`acks ${name}`, counters?.acknowledged ?? Number.NaN);
      const isMost = window.of(key, total) >= Math.max(MIN_FAILED, MIN_FAILED_RATIO * acknowledged);
      if (isMost && (reason === "rejected" || reason === "delivery_limit")) this.#harmedAt.set(key, at);
    }
    const count = this.#windows[0].of(key, total);
    if (count === 0) return undefined;
    const isDefault = reason === "delivery_limit" && !hasOwnLimit(queue);
    const cause = isDefault
      ? `that reached the default delivery limit of ${queue.policy?.deliveryLimit}`
      : CAUSES[reason];
    const labels = { vhost, queue: name };
    const found = trouble(
      "messages-dropped",
      `The ${nameOf(labels)} has recently dropped ${plural(count, "message")} ${cause}.`,
      labels,
    );
    return { ...found, remedy: REMEDIES[reason] ?? found.remedy, isHarm: isDefault || this.#harmedAt.has(key) };
  }
}

function hasOwnLimit({ applied }: QueueReport): boolean {
  return (
    applied === undefined || applied.declared?.deliveryLimit !== undefined || "delivery-limit" in applied.definition
  );
}
