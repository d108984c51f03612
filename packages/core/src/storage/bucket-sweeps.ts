/** Sweeps the bucket regularly, so that the markers of deleted records do not accumulate. Any gateway may do it. */

import { TaskStatus } from "@amqp/jetstream/util";
import type { Bucket } from "@amqp/topology";
import { atMost, type Lifetime } from "@amqp/util";
import type { Log } from "../logger.ts";

/** Well below the hour after which the markers of leases, and those in a bucket without a manifest, expire. */
const SWEEP_INTERVAL_MS = 600_000;
const CHECK_INTERVAL_MS = 60_000;
const MAX_START_DELAY_MS = 2_000;

/**
 * Sweeps at once if no other gateway runs, or if a sweep is due: the deletions in a bucket without a manifest are final
 * only after the first one.
 */
export async function startSweeps(bucket: Bucket, isAlone: boolean, log: Log, lifetime: Lifetime): Promise<void> {
  const status = new TaskStatus({ name: "sweep", failure: "the markers of deleted records were not removed", log });

  const sweep = async (minAgeMs: number): Promise<void> => {
    try {
      await bucket.sweep?.(minAgeMs);
      status.succeeded();
    } catch (error) {
      if (!lifetime.hasEnded) status.failed(error);
    }
  };
  const first = sweep(isAlone ? 0 : SWEEP_INTERVAL_MS);
  lifetime.every(CHECK_INTERVAL_MS, () => first.then(() => sweep(SWEEP_INTERVAL_MS)));
  await atMost(MAX_START_DELAY_MS, first);
}
