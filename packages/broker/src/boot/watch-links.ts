/** Moves a broker's connections and stream leaders away from a broken link between NATS servers, and raises an alarm while that fails. */

import { moveStreamLeaders } from "@amqp/core/nats";
import { type AlarmLabels, AlarmWatch, type Log } from "@amqp/core/ports";
import { LinkWatch } from "@amqp/jetstream/internal";
import type { Monitored } from "./monitor.ts";
import type { BrokerOptions } from "./options.ts";

/** The pause between two rounds. On a cluster, a round itself takes a second. */
const PAUSE_MS = 500;

export function watchLinks(monitored: Monitored, connectTo: BrokerOptions["connectTo"], log: Log): AlarmWatch {
  const hasSilentPeer = async (): Promise<boolean> => {
    const roots = monitored.streams.filter(({ isTenant }) => !isTenant);
    return (await Promise.all(roots.map(({ virtualHost }) => virtualHost.hasSilentPeer()))).includes(true);
  };
  const links = new LinkWatch({ hasSilentPeer, connectTo });
  const find = async (): Promise<readonly AlarmLabels[]> => {
    const { ends } = links;
    if (ends.length > 0)
      for (const { requests, ...deployment } of monitored.deployments.values())
        void moveStreamLeaders(requests, deployment, ends);
    return (await links.check()).map((server) => ({ server }));
  };
  return new AlarmWatch("nats-link-broken", log, find, PAUSE_MS);
}
