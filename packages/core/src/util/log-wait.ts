/** Makes a long wait visible. */

import { Lifetime } from "@amqp/util";
import type { Log } from "../logger.ts";

const INTERVAL_MS = 5_000;

/** Logs regularly what a start waits for, until `work` has settled. */
export function logWait<T>(log: Log, awaited: string, work: Promise<T>): Promise<T> {
  const start = performance.now();
  const stop = new Lifetime().every(INTERVAL_MS, () => {
    log.info({ seconds: Math.round((performance.now() - start) / 1_000) }, `starting: still waiting for ${awaited}`);
  });
  return work.finally(stop);
}
