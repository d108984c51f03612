// A pull on a queue's consumer. When a pull ends while the server is sending to it, the server requeues those messages
// by itself, so the end needs the same care as a NAK.

import type { Pull } from "@amqp/core/ports";
import type { BriefPull } from "@amqp/jetstream/internal";
import type { Removals } from "./removals.ts";

export interface EndingPull extends Pull {
  /** Drains after the requests have had a moment to end. */
  finish(): Promise<void>;
}

/** @param flush resolves when the server has requeued what it could not send */
export function toQueuePull(pull: BriefPull, removals: Removals, flush: () => Promise<void>): EndingPull {
  const drain = (): Promise<void> =>
    pull.isActive ? removals.suspendPurges(() => pull.drain().then(flush)) : pull.drain();
  return { request: (count, wait) => pull.request(count, wait), drain, finish: () => pull.expire().then(drain) };
}
