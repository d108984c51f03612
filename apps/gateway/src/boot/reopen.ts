/**
 * Reopens the broker and its ports inside the running process after NATS has lost data, or when logins become required. Opening repairs the storage, and clients
 * reconnect as after a restart of the broker.
 */
import { LoginsRequired, StorageRolledBack } from "@amqp/broker";
import type { ConfigOnNats } from "../config/config.ts";
import type { Logger } from "../telemetry/log.ts";
import type { Served } from "./ports.ts";
import type { Steps } from "./steps.ts";

type Open = (config: ConfigOnNats, steps: Steps, afterRollback: boolean) => Promise<Served>;

const REOPENING = "the broker is reopening because";

export async function serveReopening(config: ConfigOnNats, open: Open, log: Logger, outer: Steps): Promise<Served> {
  let steps = outer.nested();
  const first = await open(config, steps, false);
  const { port, tlsPort = 0, managementPort = 0, managementTlsPort = 0 } = first;
  const https = config.management?.tls && { tls: { ...config.management.tls, port: managementTlsPort } };
  const management = config.management && { ...config.management, port: managementPort, ...https };
  const samePorts = { ...config, port, management, tls: config.tls && { ...config.tls, port: tlsPort } };
  let current: Served | undefined = first;
  let problem = "";

  async function untilLost(served: Served): Promise<Error> {
    const error = await served.lost;
    const afterRollback = error instanceof StorageRolledBack;
    if (!(afterRollback || error instanceof LoginsRequired)) return error;
    problem = `${REOPENING} ${afterRollback ? "NATS has lost data" : error.message}`;
    log.warn(problem);
    current = undefined;
    await steps.undo();
    steps = outer.nested();
    try {
      current = await open(samePorts, steps, afterRollback);
    } catch (failure) {
      // A stop was requested, which is no loss.
      if (steps.isAborted) return await new Promise(() => undefined);
      return failure instanceof Error ? failure : error;
    }
    log.info("the broker serves again");
    return await untilLost(current);
  }

  return {
    ...first,
    lost: untilLost(first),
    reload: async () => await current?.reload(),
    reporting: {
      ...first.reporting,
      reports: async (detail) => (await current?.reporting.reports(detail)) ?? { reports: [], problems: [problem] },
    },
  };
}
