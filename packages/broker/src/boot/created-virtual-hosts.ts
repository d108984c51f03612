/** The virtual hosts that were created at run time. They stay open without clients, so that their messages expire. */
import type { FindVirtualHost } from "../auth/anonymous.ts";
import type { LocalVirtualHost } from "../core/host/local-virtual-host.ts";
import type { Log } from "../logger.ts";
import { TaskStatus } from "../util/background.ts";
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
  const held = new Map<string, ReturnType<typeof open>>();
  const statuses = new Map<string, TaskStatus>();
  const timer = setInterval(() => {
    const listed = new Set(root.settings.vhosts);
    for (const name of listed) {
      const failed = (err: unknown): undefined => {
        if (!held.delete(name)) return;
        const task = {
          name: "vhost-open",
          failure: "a virtual host could not be opened",
          fields: { vhost: name },
          log,
        };
        const status = statuses.get(name) ?? new TaskStatus(task);
        statuses.set(name, status);
        status.failed(err);
      };
      if (!held.has(name)) held.set(name, open(name).catch(failed));
    }
    for (const name of statuses.keys()) if (!listed.has(name)) statuses.delete(name);
    for (const [name, opening] of held) {
      if (listed.has(name)) continue;
      held.delete(name);
      void opening.then((reference) => reference?.leave());
    }
  }, FOLLOW_INTERVAL_MS).unref();
  return {
    names: async () => [...new Set([...(await configured.names()), ...root.settings.vhosts])],
    find: (name) => (root.settings.vhosts.includes(name) ? open(name) : configured.find(name)),
    close: async () => {
      clearInterval(timer);
      held.clear();
      await Promise.all([...new Set([configured, onDemand])].map((hosts) => hosts.close()));
    },
  };
}
