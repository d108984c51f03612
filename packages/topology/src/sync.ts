/**
 * Catching up with the bucket as it is now, shared by all callers of one tick. Needed before every negative answer.
 *
 * Each caller is answered by a request that was sent after its call: otherwise a change that another gateway has
 * already confirmed could still be missing here.
 */
import { ELECTION_TIMEOUT_MS } from "@amqp/jetstream";
import { BucketSilent } from "./bucket.ts";

/**
 * How long the bucket's leader may stay behind a seen revision without progress: a new leader may be reading its log.
 */
const LAGGING_LEADER_TIMEOUT_MS = 5_000;
const RETRY_DELAY_MS = 100;

/**
 * The bucket's latest revision, waiting out an election among its servers. A revision below `seen` is returned only if
 * it persists: then the bucket was rolled back.
 */
export async function latestRevision(
  lastRevision: () => Promise<number>,
  seen: number,
  timeoutMs: number = ELECTION_TIMEOUT_MS,
): Promise<number> {
  const began = performance.now();
  let known = 0;
  let learnt = began;
  for (;;) {
    try {
      const last = await lastRevision();
      if (last !== known) learnt = performance.now();
      known = last;
      if (last >= seen || performance.now() - learnt > LAGGING_LEADER_TIMEOUT_MS) return last;
    } catch (error) {
      if (!(error instanceof BucketSilent) || performance.now() - began > timeoutMs) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
  }
}

/** One catch-up at a time; calls made while one is running share the next. */
export class Sync {
  readonly #catchUp: () => Promise<void>;
  /** The catch-up that the callers of this tick wait for; its request is not sent yet. */
  #waiting: Promise<void> | undefined;
  #underWay: Promise<unknown> = Promise.resolve();

  /** `catchUp` sends a request and resolves when the cache has reached the revision in the answer. */
  constructor(catchUp: () => Promise<void>) {
    this.#catchUp = catchUp;
  }

  /** Resolves when everything that was in the bucket at this call is in the cache. */
  run(): Promise<void> {
    this.#waiting ??= this.#next();
    return this.#waiting;
  }

  async #next(): Promise<void> {
    // After every callback of this tick, so that all of them share one request; and after the one under way, so that
    // a storm of syncs is one request a round trip.
    await new Promise<void>((resolve) => setImmediate(resolve));
    await this.#underWay.catch(() => {});
    this.#waiting = undefined;
    const passed = this.#catchUp();
    this.#underWay = passed;
    await passed;
  }
}
