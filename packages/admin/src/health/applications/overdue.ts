/**
 * The rule for delay queues whose messages each have their own expiration. Only the first message of a queue expires,
 * so one long delay holds back all shorter ones behind it.
 */
import type { QueueReport } from "@amqp/broker";
import { OBJECT_COST, Slices } from "@amqp/util";
import { MAX_NAMED_QUEUES, nameOf, toDuration, trouble } from "../troubles.ts";
import type { Finding, Periods } from "./finding.ts";
import type { Roles } from "./roles.ts";
import type { Snapshot } from "./snapshot.ts";

/**
 * Resolves to the times at which the first messages of a queue expire by their own expiration, in milliseconds since
 * the epoch.
 */
export type ReadExpiries = (queue: string) => Promise<readonly number[]>;

/** A delay queue that nothing has left since `since`. */
interface Standstill {
  readonly since: number;
  readonly removed: number;
  readAt: number;
  dueAt: number;
}

export class Overdue {
  readonly #periods: Periods;
  #standstills: ReadonlyMap<string, Standstill> = new Map();

  constructor(periods: Periods) {
    this.#periods = periods;
  }

  async judge({ vhost, at, queues }: Snapshot, roles: Roles, readExpiries: ReadExpiries): Promise<readonly Finding[]> {
    const { periodMs, recentMs } = this.#periods;
    const standstills = new Map<string, Standstill>();
    const findings: Finding[] = [];
    const slices = new Slices();
    let reads = 0;
    for (const queue of queues) {
      await slices.wait(OBJECT_COST);
      // Reading a queue would keep it from expiring.
      if (queue.ready < 2 || queue.policy?.expires !== undefined || !roles.isDelay(queue)) continue;
      const standstill = this.#standstillOf(queue, at);
      standstills.set(queue.name, standstill);
      // Reading messages is expensive, so a round reads few queues, and each of them rarely.
      if (at - standstill.since >= periodMs && at - standstill.readAt >= recentMs && reads++ < MAX_NAMED_QUEUES) {
        standstill.readAt = at;
        standstill.dueAt = Math.min(...(await readExpiries(queue.name).catch(() => [])));
      }
      const lateMs = Date.now() - standstill.dueAt;
      if (lateMs >= periodMs) findings.push(describe({ vhost, queue: queue.name }, lateMs, at));
    }
    this.#standstills = standstills;
    return findings;
  }

  #standstillOf({ name, counters }: QueueReport, at: number): Standstill {
    const known = this.#standstills.get(name);
    const removed = counters?.removed ?? known?.removed ?? 0;
    if (known?.removed === removed) return known;
    return { since: at, removed, readAt: Number.NEGATIVE_INFINITY, dueAt: Number.POSITIVE_INFINITY };
  }
}

function describe(labels: Finding["labels"], lateMs: number, at: number): Finding {
  const text = `The ${nameOf(labels)} has messages that are up to ${toDuration(lateMs)} overdue, because the first message has a longer expiration.`;
  return {
    ...trouble("due-message-late", text, labels),
    remedy:
      "Move the first message to another delay queue with `amqp-gateway queue move`. Use one queue for each delay, or a delayed exchange.",
    isHarm: true,
    since: at - lateMs,
  };
}
