/**
 * Reopens the broker and its ports inside the running process after NATS has lost data, or when logins become required.
 * Opening repairs the storage, and clients reconnect as after a restart of the broker.
 */
import { LoginsRequired, StorageRolledBack } from "@amqp/broker";
import type { ConfigOnNats } from "../config/config.ts";
import type { Logger } from "../telemetry/log.ts";
import { type History, type HistoryLink, withRequiredLogins } from "./history.ts";
import type { Served } from "./ports.ts";
import type { Steps } from "./steps.ts";

type Open = (
  config: ConfigOnNats,
  steps: Steps,
  past: History & { readonly afterRollback: boolean },
) => Promise<Served & History>;

const REOPENING = "the broker is reopening because";

export async function serveReopening(
  config: ConfigOnNats,
  open: Open,
  log: Logger,
  outer: Steps,
  link: HistoryLink,
): Promise<Served> {
  let steps = outer.nested();
  let history = link.inherited ?? {};
  const remember = (next: History): void => {
    history = next;
    link.changed?.(next);
  };
  const openNext = async (chosen: ConfigOnNats, cause: { readonly afterRollback: boolean }): Promise<Served> => {
    const { importedInto, ...served } = await open(withRequiredLogins(chosen, history), steps, {
      ...history,
      ...cause,
    });
    remember({ hasUsers: served.hasUsers, importedInto });
    return served;
  };
  const first = await openNext(config, { afterRollback: false });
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
    // An import without logins has left out the users of the definitions, so it is repeated.
    if (error instanceof LoginsRequired) remember({ hasUsers: true });
    current = undefined;
    await steps.undo();
    steps = outer.nested();
    try {
      current = await openNext(samePorts, { afterRollback });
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
