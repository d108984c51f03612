/** The two ways in which a program opens a broker. */

import { openManagedBroker } from "./open.ts";
import { type AccountsOptions, openManagedAccounts } from "./open-accounts.ts";
import { closeOnFailure } from "./open-virtual-host.ts";
import type { OpenOptions } from "./options.ts";
import type { ManagedBroker, RunningBroker } from "./running-broker.ts";

/** Opens a broker on a NATS server. Resolves when it can serve; no port is open before {@link RunningBroker.listen}. */
export function openBroker(options: OpenOptions): Promise<RunningBroker> {
  return migrated(openManagedBroker(options));
}

/**
 * Opens a broker like {@link openBroker}, whose clients log in as NATS users. Clients are served once every account was
 * tried; rejects where none of them can be served.
 */
export function openAccounts(options: AccountsOptions): Promise<RunningBroker> {
  return migrated(openManagedAccounts(options));
}

async function migrated(opening: Promise<ManagedBroker>): Promise<RunningBroker> {
  const broker = await opening;
  await closeOnFailure(broker.migrate(), broker);
  return broker;
}
