/** The virtual hosts that were created at run time. They stay open without clients, so that their messages expire. */

import type { LocalVirtualHost } from "@amqp/core";
import { type Log, openEventually } from "@amqp/core/ports";
import type { FindVirtualHost } from "@amqp/protocols";
import { Lifetime } from "@amqp/util";
import type { OtherVirtualHosts } from "./open-management.ts";

const FOLLOW_INTERVAL_MS = 1_000;

/** Adds the virtual hosts listed in the settings of `root` to the configured ones. `onDemand` opens any name. */
export function withCreated(
  root: LocalVirtualHost,
  configured: OtherVirtualHosts,
  onDemand: OtherVirtualHosts,
  log: Log,
): OtherVirtualHosts {
  const open = async (name: string): Promise<Awaited<ReturnType<FindVirtualHost>>> =>
    await (configured.find(name) ?? onDemand.find(name));
  const held = new Map<string, { readonly attempts: Lifetime; readonly opening: ReturnType<typeof open> }>();
  const lifetime = new Lifetime();
  lifetime.every(FOLLOW_INTERVAL_MS, () => {
    const listed = new Set(root.settings.vhosts);
    for (const name of listed) {
      if (held.has(name)) continue;
      const attempts = new Lifetime(lifetime);
      held.set(name, { attempts, opening: openEventually("vhost", name, { log, signal: attempts.signal }, open) });
    }
    for (const [name, { attempts, opening }] of held) {
      if (listed.has(name)) continue;
      held.delete(name);
      attempts.end();
      void opening.then((reference) => reference?.leave());
    }
  });
  return {
    names: async () => [...new Set([...(await configured.names()), ...root.settings.vhosts])],
    find: (name) => (root.settings.vhosts.includes(name) ? open(name) : configured.find(name)),
    close: async () => {
      lifetime.end();
      await Promise.all([...new Set([configured, onDemand])].map((hosts) => hosts.close()));
    },
  };
}
