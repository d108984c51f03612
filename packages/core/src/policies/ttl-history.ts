/**
 * Keeps a queue's former times to live. As in RabbitMQ, a message keeps the one under which it entered the queue.
 * Several queues can share a stored message, so each queue's record holds the sequences at which the value changed.
 */
import type { FormerTtl, QueuePolicy } from "@amqp/topology";

export const MAX_FORMER_TTLS: number = 32;

/** The fields of a queue's record that decide when its messages expire. */
export interface TtlHistory {
  readonly policy?: QueuePolicy | undefined;
  readonly formerTtls?: readonly FormerTtl[] | undefined;
}

/** Returns the queue's time to live for the message with that sequence. */
export function ttlAt({ policy, formerTtls }: TtlHistory, sequence: number): number | undefined {
  if (formerTtls !== undefined) for (const { upTo, ttl } of formerTtls) if (sequence <= upTo) return ttl;
  return policy?.ttl;
}

/**
 * Returns the history for a queue whose time to live becomes `next`, and whose messages lie above `above`, up to `end`.
 * In a full history, the two oldest entries share the longer time, so that no message expires early.
 */
export function formerTtlsAfter(
  { policy, formerTtls = [] }: TtlHistory,
  next: number | undefined,
  above: number,
  end: number,
): readonly FormerTtl[] | undefined {
  const kept: FormerTtl[] = [];
  for (const entry of [...formerTtls, toEntry(end, policy?.ttl)]) {
    if (entry.upTo <= (kept.at(-1)?.upTo ?? above)) continue;
    if (kept.at(-1)?.ttl === entry.ttl) kept.pop();
    kept.push(entry);
  }
  if (kept.at(-1)?.ttl === next) kept.pop();
  if (kept.length > MAX_FORMER_TTLS) {
    const [first, second] = kept as [FormerTtl, FormerTtl];
    const longer = first.ttl === undefined || second.ttl === undefined ? undefined : Math.max(first.ttl, second.ttl);
    kept.splice(0, 2, toEntry(second.upTo, longer));
  }
  return kept.length === 0 ? undefined : kept;
}

function toEntry(upTo: number, ttl: number | undefined): FormerTtl {
  return ttl === undefined ? { upTo } : { upTo, ttl };
}
