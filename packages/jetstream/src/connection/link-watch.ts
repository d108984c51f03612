/**
 * Collects the findings for `broken-links.ts`, and moves the connections that it names. Each connection of a process
 * chooses its server by itself, so a round asks once through every server that is in use.
 */
import { within } from "@amqp/util";
import type { NatsConnection } from "@nats-io/nats-core";
import { BrokenLinks } from "./broken-links.ts";
import type { NatsClient } from "./nats-client.ts";
import { type MovableConnection, PeerWatch, SERVER_PING_SUBJECT, SMALLEST_CLUSTER } from "./peers.ts";

/** How long replies are collected. */
const REPLY_WINDOW_MS = 1_000;
const CONNECT_TIMEOUT_MS = 1_000;

/** Where a {@link LinkWatch} finds its evidence. */
export interface LinkWatchOptions {
  /** Whether another gateway renews its lease, but does not answer. */
  hasSilentPeer(): Promise<boolean>;
  /** Opens a connection to that address only. */
  readonly connectTo?: ((server: string) => Promise<NatsClient>) | undefined;
}

type View = readonly [server: string, heard: readonly string[]];

/** Keeps the connections of this process off the ends of a broken link between NATS servers. */
export class LinkWatch {
  readonly #options: LinkWatchOptions;
  /** The broken links, by the name of the cluster. */
  readonly #clusters: Map<string, BrokenLinks<MovableConnection>> = new Map();

  constructor(options: LinkWatchOptions) {
    this.#options = options;
  }

  /** The servers that were recently found at the end of a broken link. */
  get ends(): readonly string[] {
    return [...this.#clusters.values()].flatMap(({ ends }) => ends);
  }

  /** Asks all servers soon, because a link may be broken between two that have no connection of this process. */
  suspect(): void {
    for (const links of this.#clusters.values()) links.suspect();
  }

  /** Runs one round. Resolves to the ends of broken links that a connection cannot leave. */
  async check(): Promise<readonly string[]> {
    const askers = Map.groupBy(PeerWatch.askers(), ({ info }) => info?.cluster);
    await Promise.all([...askers].map(([cluster, clients]) => cluster && this.#checkCluster(cluster, clients)));
    return [...this.#clusters.values()].flatMap(({ strandedOn }) => strandedOn);
  }

  async #checkCluster(cluster: string, clients: readonly NatsConnection[]): Promise<void> {
    const askers = new Map(clients.map((client) => [client.info?.server_name, client]));
    // A single leaf node names its cluster after itself.
    if (askers.has(cluster)) return;
    const links = this.#clusters.get(cluster) ?? new BrokenLinks(SMALLEST_CLUSTER);
    this.#clusters.set(cluster, links);
    const addresses = links.needsAllViews ? (clients[0]?.getServers() ?? []) : [];
    const [hasSilentPeer, ...views] = await Promise.all([
      links.hasSilentServer && this.#options.hasSilentPeer(),
      ...[...askers.values()].map((client) => readView(client, cluster).catch(() => undefined)),
      ...addresses.map(({ src }) => this.#readViewAt(src, cluster).catch(() => undefined)),
    ]);
    const connections = new Map(
      PeerWatch.members().map((each) => {
        const { info } = each.client;
        return [each, each.isUp && info?.cluster === cluster ? info.server_name : undefined];
      }),
    );
    const round = { views: new Map(views.filter((view) => view !== undefined)), hasSilentPeer, connections };
    for (const connection of links.decide(round)) connection.leaveServer("has lost its link to another server");
  }

  async #readViewAt(address: string, cluster: string): Promise<View | undefined> {
    const connecting = this.#options.connectTo?.(address);
    if (connecting === undefined) return undefined;
    try {
      const client = await within(CONNECT_TIMEOUT_MS, connecting);
      return client && (await readView(client, cluster));
    } finally {
      void connecting.then((client) => client.close()).catch(() => undefined);
    }
  }
}

/** Undefined unless the connection's own server answers, so a busy gateway or a slow connection proves nothing. */
async function readView(client: NatsConnection, cluster: string): Promise<View | undefined> {
  const own = client.info?.server_name ?? "";
  const request = JSON.stringify({ include_unused: true, cluster });
  const heard = new Set<string>();
  const replies = await client.requestMany(SERVER_PING_SUBJECT, request, {
    strategy: "timer",
    maxWait: REPLY_WINDOW_MS,
  });
  for await (const reply of replies) {
    const { server } = reply.json<{ server?: { name: string; cluster?: string } }>();
    if (server?.cluster === cluster) heard.add(server.name);
  }
  return heard.has(own) && own === client.info?.server_name ? [own, [...heard]] : undefined;
}
