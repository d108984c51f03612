/** Finds the queues that deliver nothing although they have ready messages and a consumer with credit. */

import { atMost } from "@amqp/util";
import { ALARM_AFTER_MS, type AlarmLabels } from "./alarms.ts";

/** Each check is a request to NATS, so idle queues take turns, and so do those that seem stalled. */
const MAX_CHECKS = 100;
const CHECK_TIMEOUT_MS = 3_000;

/** A queue, or one consumer of it, as this process sees it. */
export interface Receiver {
  readonly labels: AlarmLabels;
  /** Whether a consumer could take a message now. */
  readonly hasCredit: boolean;
  /** Changes with every message that this process takes from the queue. */
  readonly progress: number;
  /** Undefined if no message is ready for it. Otherwise a number that changes when another process takes one. */
  findReady(): Promise<number | undefined>;
}

interface Idle {
  readonly progress: number;
  checkedAt: number;
  ready?: { readonly mark: number; readonly since: number } | undefined;
}

export class Stalls {
  #idle: ReadonlyMap<Receiver, Idle> = new Map();

  /** To be called at an interval. `now` is in milliseconds, by a monotonic clock. */
  async find(receivers: Iterable<Receiver>, now: number = performance.now()): Promise<readonly AlarmLabels[]> {
    const waiting = [...receivers].filter(({ hasCredit }) => hasCredit);
    const unchanged = waiting.flatMap((receiver) => {
      const idle = this.#idle.get(receiver);
      return idle?.progress === receiver.progress ? [[receiver, idle] as const] : [];
    });
    const fresh = waiting.map((receiver) => [receiver, { progress: receiver.progress, checkedAt: 0 }] as const);
    this.#idle = new Map<Receiver, Idle>([...fresh, ...unchanged]);
    unchanged.sort(([, a], [, b]) => a.checkedAt - b.checkedAt);
    const suspects = unchanged.filter(([, { ready }]) => ready !== undefined);
    const others = unchanged.filter(([, { ready }]) => ready === undefined);
    await Promise.all(
      [suspects, others].flatMap((some) => some.slice(0, MAX_CHECKS).map((each) => check(...each, now))),
    );
    return suspects.flatMap(([{ labels, progress }, idle]) =>
      progress === idle.progress && idle.checkedAt - (idle.ready?.since ?? now) >= ALARM_AFTER_MS ? [labels] : [],
    );
  }
}

async function check(receiver: Receiver, idle: Idle, now: number): Promise<void> {
  // A queue that cannot be read delivers nothing either, and may have messages.
  let mark: number | undefined = idle.ready?.mark ?? 0;
  const reading = receiver.findReady().then((found) => {
    mark = found;
  });
  await atMost(CHECK_TIMEOUT_MS, reading);
  idle.checkedAt = now;
  if (mark !== idle.ready?.mark) idle.ready = mark === undefined ? undefined : { mark, since: now };
}
