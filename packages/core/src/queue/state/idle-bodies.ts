/**
 * Drops the bodies that a queue without consumers has read only to watch its head. One broadcast would otherwise be in
 * memory once for each queue. A delivery or a dead letter reads the message again.
 */
import type { Entry, Level } from "./entities.ts";
import { LOOK_AHEAD } from "./pull-policy.ts";
import type { UnsettledMap } from "./unsettled-map.ts";

/** A body of this size takes little more memory than its entry, so it is not worth a second read. */
const MAX_KEPT_BODY_BYTES = 1_024;
/** A queue that has lost a message this recently, to a get or to expiry, is likely to need its next body soon. */
const IDLE_MS = 1_000;

export class IdleBodies {
  #mayHaveBodies: boolean = false;
  #usedAt: number = Number.NEGATIVE_INFINITY;

  cached(bodyBytes: number): void {
    if (bodyBytes > MAX_KEPT_BODY_BYTES) this.#mayHaveBodies = true;
  }

  /** A message has left the ready ones. */
  used(now: number): void {
    this.#usedAt = now;
  }

  drop(unsettled: UnsettledMap, levels: readonly Level[], now: number): void {
    if (!this.#mayHaveBodies || Math.abs(now - this.#usedAt) < IDLE_MS) return;
    this.#mayHaveBodies = false;
    for (const { ready } of levels)
      for (let index = 0; index < Math.min(ready.length, LOOK_AHEAD.messages); index++) {
        const entry = ready.at(index) as Entry;
        if (entry.bodyBytes > MAX_KEPT_BODY_BYTES) unsettled.dropBody(entry);
      }
  }
}
