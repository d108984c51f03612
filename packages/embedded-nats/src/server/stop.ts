/**
 * Stops a nats-server in order. It closes its consumers one after the other, and only then writes its streams' indexes.
 * It shows no progress meanwhile, so the timeout grows with the number of consumers.
 */

import { codeOf } from "@amqp/util";
import type { Logger } from "pino";
import { listConsumerFolders } from "../disk/layout.ts";

const BASE_TIMEOUT_MS = 8_000;
/** nats-server sleeps about 10 ms for each consumer, and 100 ms at most. */
const CONSUMER_TIMEOUT_MS = 100;

/** Signals the whole group of that process, which may be a launcher with the server as its child. */
export function signalServer(pid: number, name: NodeJS.Signals): void {
  // The group -1 would be every process.
  for (const target of process.platform === "win32" || pid === 1 ? [pid] : [-pid, pid]) {
    try {
      process.kill(target, name);
      return;
    } catch (error) {
      // macOS answers EPERM for a group whose processes have all ended.
      if (target > 0 && codeOf(error) !== "ESRCH") throw error;
    }
  }
}

/** Stops the server, and resolves after `ended` has. */
export async function stopServer(
  signal: (name: NodeJS.Signals) => unknown,
  ended: Promise<unknown>,
  dataDir: string,
  log: Logger,
): Promise<void> {
  signal("SIGTERM");
  let timer = setTimeout(() => {
    const consumers = countConsumers(dataDir);
    log.info({ consumers }, "waiting for the embedded nats-server to close its queues");
    timer = setTimeout(() => {
      log.warn({ consumers }, "the embedded nats-server did not stop in time: killing it");
      signal("SIGKILL");
    }, consumers * CONSUMER_TIMEOUT_MS);
  }, BASE_TIMEOUT_MS);
  await ended.finally(() => clearTimeout(timer));
}

function countConsumers(dataDir: string): number {
  try {
    return listConsumerFolders(dataDir).length;
  } catch {
    return 0;
  }
}
