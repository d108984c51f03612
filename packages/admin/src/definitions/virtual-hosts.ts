/** Opens the virtual hosts that an import needs. */
import type { ManagedBroker } from "@amqp/broker/managed";
import type { Management } from "@amqp/protocols";

/** Closes every virtual host that `use` opened with `manage`, once `use` has settled. */
export async function withVirtualHosts<T>(
  broker: ManagedBroker,
  use: (manage: (vhost: string) => Promise<Management | undefined>) => Promise<T>,
): Promise<T> {
  await using opened = new AsyncDisposableStack();
  return await use(async (vhost) => opened.use(await broker.manage(vhost)));
}
