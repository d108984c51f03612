// The network of a test cluster: a proxy on each route and before each client port, so that a server can be cut off.
import { type Direction, startProxy, type TcpProxy } from "./proxy.ts";

/**
 * `routes`: traffic to and from the peers is dropped. `reset`: the routes are closed too. `black-hole`: clients cannot
 * reach the server either. `one-way`: the server still hears its peers, but they do not hear it.
 */
export const PARTITIONS = ["routes", "reset", "black-hole", "one-way"] as const;
export type Partition = (typeof PARTITIONS)[number];
export type LinkCut = Extract<Partition, "routes" | "reset">;

const BOTH: readonly Direction[] = ["to-server", "to-client"];

interface Route {
  readonly from: number;
  readonly to: number;
  readonly proxy: TcpProxy;
}

/** Servers are numbered from 0. */
export class Network {
  readonly #routes: Route[] = [];
  readonly #clients: TcpProxy[] = [];

  static async start(servers: readonly { readonly route: number; readonly client: number }[]): Promise<Network> {
    const network = new Network();
    for (const [to, { route, client }] of servers.entries()) {
      network.#clients.push(await startProxy("127.0.0.1", client));
      for (const from of servers.keys())
        if (from !== to) network.#routes.push({ from, to, proxy: await startProxy("127.0.0.1", route) });
    }
    return network;
  }

  get clientPorts(): readonly number[] {
    return this.#clients.map(({ port }) => port);
  }

  routePorts(server: number): readonly number[] {
    return this.#routes.filter(({ from }) => from === server).map(({ proxy }) => proxy.port);
  }

  /** `except`: a server whose routes to it stay intact. */
  isolate(server: number, partition: Partition, except?: number): void {
    if (partition === "black-hole") this.#clients[server]?.stall(BOTH);
    for (const { from, to, proxy } of this.#routes) {
      if ((from !== server && to !== server) || from === except || to === except) continue;
      proxy.stall(partition === "one-way" ? [from === server ? "to-server" : "to-client"] : BOTH);
      if (partition === "reset") proxy.cut();
    }
  }

  /** Drops the traffic between two servers only. */
  cutLink(one: number, other: number, partition: LinkCut): void {
    for (const { from, to, proxy } of this.#routes) {
      if (![from, to].includes(one) || ![from, to].includes(other)) continue;
      proxy.stall(BOTH);
      if (partition === "reset") proxy.cut();
    }
  }

  heal(): void {
    for (const proxy of this.#proxies) proxy.stall([]);
  }

  async close(): Promise<void> {
    await Promise.all(this.#proxies.map((proxy) => proxy.close()));
  }

  get #proxies(): readonly TcpProxy[] {
    return [...this.#clients, ...this.#routes.map(({ proxy }) => proxy)];
  }
}
