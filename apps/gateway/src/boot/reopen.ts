/**
 * Reopens the broker and its ports inside the running process after NATS has lost data, when logins become required, or
 * when the server of a damaged replica has stopped. Opening repairs the storage, and clients reconnect as after a
 * restart of the broker.
 */
import { LoginsRequired, StorageRolledBack } from "@amqp/broker";
import { ReplicaDamaged } from "@amqp/core/nats";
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
const PAUSED = "the broker serves nobody while";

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
  let problem = "";
  /** Each attempt takes the seconds of the proof, so they need no pause. */
  const openIntact: typeof openNext = async (chosen, cause) => {
    for (;;) {
      try {
        return await openNext(chosen, cause);
      } catch (error) {
        if (!(error instanceof ReplicaDamaged)) throw error;
        if (!problem.startsWith(PAUSED)) log.error(`${PAUSED} ${error.message}`);
        problem = `${PAUSED} ${error.message}`;
        await steps.undo();
        steps = outer.nested();
      }
    }
  };
  const first = await openIntact(config, { afterRollback: false });
  const { port, tlsPort = 0, managementPort = 0, managementTlsPort = 0 } = first;
  const https = config.management?.tls && { tls: { ...config.management.tls, port: managementTlsPort } };
  const management = config.management && { ...config.management, port: managementPort, ...https };
  const samePorts = { ...config, port, management, tls: config.tls && { ...config.tls, port: tlsPort } };
  let current: Served | undefined = first;

  async function untilLost(served: Served): Promise<Error> {
    const error = await served.lost;
    const afterRollback = error instanceof StorageRolledBack;
    const isDamaged = error instanceof ReplicaDamaged;
    if (!(afterRollback || isDamaged || error instanceof LoginsRequired)) return error;
    problem = `${isDamaged ? PAUSED : REOPENING} ${afterRollback ? "NATS has lost data" : error.message}`;
    log[isDamaged ? "error" : "warn"](problem);
    // An import without logins has left out the users of the definitions, so it is repeated.
    if (error instanceof LoginsRequired) remember({ hasUsers: true });
    current = undefined;
    await steps.undo();
    steps = outer.nested();
    try {
      current = await openIntact(samePorts, { afterRollback });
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
