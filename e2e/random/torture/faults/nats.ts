// What a torture run is on: one nats-server, or three to five with three copies of everything, and how a part of it
// dies and comes back.
import { setTimeout as sleep } from "node:timers/promises";
import { PARTITIONS } from "../../../harness/faults/network.ts";
import { type ClusterServer, NatsCluster } from "../../../harness/nats/cluster.ts";
import { type NatsServer, startNats } from "../../../harness/nats/server.ts";
import type { Namespace } from "../namespaces.ts";
import type { StorageSetup } from "../setup.ts";

const REPLICAS = 3;
const STREAMS: readonly string[] = ["AMQP", "KV_amqp"];
/** Long enough for connections to move and the first elections to begin. */
const MIN_PARTITION_MS = 6_000;

/** A NATS server that can be struck. */
export interface NatsProcesses {
  /** `NATS_URL` of a gateway on it. */
  readonly urls: string;
  /** Set if the only gateway embeds the server: a strike then finds both dead. */
  readonly dataDir?: string;
  /** What a gateway on it is told besides. */
  readonly env: Readonly<Record<string, string>>;
  readonly faultKind: "nats-kill" | "server-kill" | "storage-full";
  /** SIGKILL for one server, the whole NATS where there is but one; resolves when all is as it was. */
  strike(away: number, draw: number, whileDead?: () => Promise<void>): Promise<void>;
  stop(): Promise<void>;
}

export function oneServer(nats: NatsServer): NatsProcesses {
  return {
    urls: nats.url,
    env: {},
    faultKind: "nats-kill",
    strike: async (away, _draw, whileDead) => {
      await nats.kill();
      await whileDead?.();
      await sleep(away);
      await nats.restart();
    },
    stop: () => nats.stop(),
  };
}

/**
 * Killed or cut off one at a time: the next one after all copies are up to date, as docs/operators/cluster.md asks of
 * whoever rolls servers.
 */
async function clustered(
  { nats, ownStream }: Namespace,
  streams: readonly string[],
  { serverFault, spareServers }: StorageSetup,
): Promise<NatsProcesses> {
  const partitionable = serverFault === "partition";
  const cluster = await NatsCluster.start({ ...nats, partitionable, size: REPLICAS + spareServers });
  /**
   * A server without a copy of the bucket, through which gateways still reach a member that is cut off from its peers.
   */
  const bystander = async (victim: ClusterServer): Promise<ClusterServer | undefined> => {
    const copies = await Promise.all(cluster.servers.map((server) => server.copy("KV_amqp")));
    return cluster.servers.find((server, index) => server !== victim && copies[index]?.lastSequence === 0);
  };
  let turn: number | undefined;
  return {
    urls: cluster.urls,
    env: { AMQP_STREAM_REPLICAS: String(REPLICAS) },
    faultKind: "server-kill",
    strike: async (away, draw, whileDead) => {
      const victim = cluster.server(`n${Math.floor(draw * cluster.servers.length) + 1}`);
      if (partitionable) {
        turn = (turn ?? Math.floor(away)) + 1;
        const except = spareServers > 0 && turn % 3 !== 0 ? await bystander(victim) : undefined;
        cluster.isolate(victim, PARTITIONS[turn % PARTITIONS.length] ?? "routes", except);
        await sleep(MIN_PARTITION_MS + away * 2);
        cluster.heal();
      } else if (serverFault === "restart") {
        turn = (turn ?? 0) + 1;
        const next = cluster.server(`n${(turn % cluster.servers.length) + 1}`);
        await next.kill("SIGUSR2");
        await next.start();
      } else {
        await victim.kill();
        await whileDead?.();
        // An election takes five to nine seconds.
        await sleep(away * 2);
        await victim.start();
      }
      await cluster.whole(ownStream === undefined ? streams : [...streams, ownStream]);
    },
    stop: () => cluster.stop(),
  };
}

/** `streams`: those of which three servers must have all copies before the next one is killed. */
export async function startNatsProcesses(
  servers: 1 | 3,
  setup: StorageSetup,
  namespace: Namespace,
  storage: { readonly storeDir: string; readonly conf: string } | undefined,
  streams: readonly string[] = STREAMS,
): Promise<NatsProcesses> {
  if (servers === 3) return await clustered(namespace, streams, setup);
  const conf = `${namespace.nats?.conf ?? ""}\n${storage?.conf ?? ""}`;
  return oneServer(await startNats(storage === undefined ? { conf } : { conf, storeDir: storage.storeDir }));
}
