/**
 * Moves a broker's connections and JetStream leaders away from a broken link between NATS servers, and raises an alarm
 * while that fails.
 */

import { LeaderMover } from "@amqp/core/nats";
import { type AlarmLabels, AlarmWatch, type Log } from "@amqp/core/ports";
import { LinkWatch } from "@amqp/jetstream/internal";
import type { Monitored } from "./monitor.ts";
import type { BrokerOptions } from "./options.ts";

/** The pause between two rounds. On a cluster, a round itself takes a second. */
const PAUSE_MS = 500;

export function watchLinks(monitored: Monitored, connectTo: BrokerOptions["connectTo"], log: Log): { close(): void } {
  const hasSilentPeer = async (): Promise<boolean> => {
    const roots = monitored.streams.filter(({ isTenant }) => !isTenant);
    return (await Promise.all(roots.map(({ virtualHost }) => virtualHost.hasSilentPeer()))).includes(true);
  };
  const links = new LinkWatch({ hasSilentPeer, connectTo });
  const movers = new Map<object, LeaderMover>();
  const keepMovers = (deployments: readonly object[]): void => {
    for (const [deployment, mover] of movers) {
      if (deployments.includes(deployment)) continue;
      mover.close();
      movers.delete(deployment);
    }
  };
  const find = async (): Promise<readonly AlarmLabels[]> => {
    const clustered = [...monitored.deployments.values()].filter(
      ({ requests }) => requests.connection.isUp && requests.isClustered,
    );
    keepMovers(clustered);
    for (const deployment of clustered) {
      const mover = movers.get(deployment) ?? new LeaderMover(deployment.requests, deployment, () => links.suspect());
      movers.set(deployment, mover);
      mover.moveOff(links.ends);
    }
    return (await links.check()).map((server) => ({ server }));
  };
  const alarm = new AlarmWatch("nats-link-broken", log, find, PAUSE_MS);
  return {
    close: () => {
      alarm.close();
      keepMovers([]);
    },
  };
}
