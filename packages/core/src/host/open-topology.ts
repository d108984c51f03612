/** Opens a gateway's topology, together with the watch of its leases and the record of their ends. */
import { type LeaseCheck, Topology } from "@amqp/topology";
import { Departures } from "../gateways/departures.ts";
import { LeaseWatch } from "../gateways/lease-watch.ts";
import type { WatchedLeases } from "../gateways/verdicts.ts";
import { JetStreamUnavailable } from "../ports/jetstream.ts";
import { logWait } from "../util/log-wait.ts";
import type { GatewayOptions } from "./gateway-options.ts";

/** Resolves when the bucket's records are in the cache. A tenant shares the lease watch of the whole bucket. */
export async function openTopology(
  options: GatewayOptions,
  requireLeaderLease: LeaseCheck,
): Promise<{ readonly topology: Topology; readonly watched: WatchedLeases; readonly departures: Departures }> {
  const { jetstream, bucket, health, log, leaseWatch: shared, keyPrefix = "" } = options;
  const watched = shared ? { watch: shared, prefix: keyPrefix } : { watch: new LeaseWatch(bucket, log), prefix: "" };
  const departures = new Departures();
  const opening = Topology.open(bucket, {
    applying: (entry) => {
      departures.apply(entry);
      if (shared === undefined) watched.watch.apply(entry);
    },
    root: options.root,
    syncTimeoutMs: jetstream.outageTimeoutMs,
    leaseCheck: () => {
      // A write that is given to the NATS client while disconnected would be sent after the reconnect.
      if (!jetstream.isConnected) throw new JetStreamUnavailable("JetStream is unavailable");
      requireLeaderLease();
    },
    lost: (error) => {
      log.error({ err: error }, "the topology bucket cannot be watched any more; closing the connections");
      health.closing("the topology of this broker is out of date; connect again");
      options.lost(error);
    },
  });
  return { topology: await logWait(log, "NATS to send the records of the bucket", opening), watched, departures };
}
