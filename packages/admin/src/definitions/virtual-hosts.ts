/** Opens the virtual hosts that an import needs. */
import type { ManagedBroker } from "@amqp/broker/managed";
import type { Management } from "@amqp/protocols";

/** Closes every virtual host that `use` opened with `manage`, once `use` has settled. */
export async function withVirtualHosts<T>(
  broker: ManagedBroker,
  use: (manage: (vhost: string) => Promise<Management | undefined>) => Promise<T>,
): Promise<T> {
  const opened: Management[] = [];
  try {
    return await use(async (vhost) => {
      const management = await broker.manage(vhost);
      if (management !== undefined) opened.push(management);
      return management;
    });
  } finally {
    await Promise.all(opened.map((management) => management.close()));
  }
}
