/** Stops a nats-server in order. It writes its consumers' states one after the other, each in about 10 ms, and only then its streams'. */
import { statSync } from "node:fs";
import type { Logger } from "../../telemetry/log.ts";
import { listConsumerFolders } from "./disk/layout.ts";

const STALL_TIMEOUT_MS = 8_000;

/** Kills the server only if it makes no progress. Resolves after `ended`. */
export async function stopServer(
  signal: (name: NodeJS.Signals) => unknown,
  ended: Promise<unknown>,
  dataDir: string,
  log: Logger,
): Promise<void> {
  let written = readProgress(dataDir);
  signal("SIGTERM");
  const timer = setInterval(() => {
    const before = written;
    written = readProgress(dataDir);
    if (written !== before) return log.info("the embedded nats-server is still writing the states of the queues");
    log.warn(`the embedded nats-server has made no progress in stopping for ${STALL_TIMEOUT_MS} ms: killing it`);
    signal("SIGKILL");
  }, STALL_TIMEOUT_MS);
  await ended.finally(() => clearInterval(timer));
}

/** Changes whenever a consumer's state is written. */
function readProgress(dataDir: string): string {
  try {
    return listConsumerFolders(dataDir)
      .map((folder) => statSync(folder, { throwIfNoEntry: false })?.mtimeMs)
      .join();
  } catch {
    return "";
  }
}
