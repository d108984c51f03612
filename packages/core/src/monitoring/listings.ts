/**
 * The listings to which every gateway contributes, such as its connections. A gateway lists its own items here, and
 * gathers those of the others in pages.
 */

import { hostname } from "node:os";
import { toName, toWord } from "@amqp/translator";
import type { Listing, ListingArgument, ListingItem, Page, Place } from "../gateways/questions.ts";
import { type DiscardCount, discardsByReason } from "../ports/reporting/discards.ts";
import type {
  ChannelReport,
  ConnectionReport,
  ConsumerReport,
  ExchangeTraffic,
  GatewayReport,
  Gathered,
  QueueUse,
} from "../ports/reporting/reports.ts";
import { NO_TRAFFIC } from "../ports/reporting/reports.ts";
import { flowOf, readFlow } from "../util/meter.ts";
import type { Clients, OpenClient } from "./clients.ts";
import type { MonitoringContext } from "./context.ts";
import { inOrder, type Placed, toPage } from "./pages.ts";
import { queueChurn } from "./queue-churn.ts";
import { sum } from "./queue-reports.ts";
import { processResources } from "./resources.ts";

export const GATEWAY_TIMEOUT_MS = 2_000;
const MAX_LISTED_DELIVERIES = 10;

/** The gateway's other parts that its listings use. */
export interface ListedParts {
  readonly isGateway: boolean;
  streamHeldBy(): string | undefined;
  deadLetterUses(): readonly QueueUse[];
}

export class Listings {
  readonly #context: MonitoringContext;
  readonly #clients: Clients;
  readonly #parts: ListedParts;
  readonly #startedAt: number = Date.now();
  readonly #shared: Map<string, () => readonly object[]> = new Map();
  readonly #refreshes: Map<string, () => Promise<void>> = new Map();

  constructor(context: MonitoringContext, clients: Clients, parts: ListedParts) {
    this.#context = context;
    this.#clients = clients;
    this.#parts = parts;
    this.#refreshes.set("published-keys" satisfies Listing, async () => clients.takeKeySample());
  }

  share(topic: string, items: () => readonly object[], refresh?: () => Promise<void>): void {
    if (refresh !== undefined) this.#refreshes.set(`shared:${topic}`, refresh);
    this.#shared.set(`shared:${topic}`, items);
  }

  async shared<T>(topic: string): Promise<Gathered<T>> {
    await this.#refreshes.get(`shared:${topic}`)?.();
    return await this.#gather(`shared:${topic}`);
  }

  ownPublishes(exchange?: string): readonly ExchangeTraffic[] {
    const only = exchange === undefined ? undefined : toWord("exchange", exchange);
    return [...this.#clients.publishes]
      .filter(([word]) => (only ?? word) === word)
      .map(([word, { published, queued, dropped, returned }]) => ({
        exchange: toName(word),
        ...published.read(),
        queued: queued.read(),
        dropped: dropped.read(),
        returned: returned.read(),
      }));
  }

  ownDiscardCounts(only?: string): readonly DiscardCount[] {
    const kinds = (["queue", "exchange", "entity"] as const).filter((kind) => (only ?? kind) === kind);
    const { discards } = this.#context;
    return [...kinds.flatMap((kind) => discards.counts(kind)), ...(only ? [] : discards.expiredCounts())];
  }

  /** Returns one page of a listing that another gateway has asked for. */
  async answer(kind: string, after: Place | undefined, queue: string | undefined): Promise<Page> {
    if (after === undefined) await this.#refreshes.get(kind)?.();
    return toPage(this.#items(kind, queue), after);
  }

  list<L extends Listing>(kind: L, argument: ListingArgument<L>): Promise<Gathered<ListingItem<L>>> {
    return this.#gather(kind, typeof argument === "object" ? JSON.stringify(argument) : argument);
  }

  /** From this gateway and all others. See the question `inspect`. */
  async #gather<T>(kind: Listing | `shared:${string}`, queue?: string): Promise<Gathered<T>> {
    const { gateways } = this.#context;
    const items = [...this.#items(kind, queue)].map(([, item]) => item as T);
    const missing: string[] = [];
    const ask = async (gateway: string): Promise<void> => {
      let after: Place | undefined;
      for (;;) {
        const page = await gateways.ask(gateway, "inspect", { kind, after, queue }, GATEWAY_TIMEOUT_MS);
        if (page === undefined) {
          missing.push(gateway);
          return;
        }
        items.push(...(page.items as readonly T[]));
        if (page.next === undefined) return;
        after = page.next;
      }
    };
    await Promise.all(gateways.serving.map(ask));
    return { items, missing };
  }

  /** Returns a listing's items in the order of their places. */
  #items(kind: string, argument: string | undefined): Placed<unknown> {
    if (!Object.hasOwn(this.#listings, kind)) return inOrder(this.#shared.get(kind)?.() ?? []);
    const listing = kind as Listing;
    // The caller's argument was checked against the same table.
    return this.#listings[listing]((listing === "discards" ? JSON.parse(argument ?? "{}") : argument) as never);
  }

  readonly #listings: { readonly [L in Listing]: (argument: ListingArgument<L>) => Placed<ListingItem<L>> } = {
    gateway: () => (this.#parts.isGateway ? [[[0, 0], this.#gateway()]] : []),
    queues: (queue) => this.#uses(queue),
    connections: (among) =>
      this.#ofClients(this.#clients.connected(among?.split(" ")), (client) => {
        const { id, openedAt, connection } = client;
        const { traffic } = connection;
        const flow = readFlow(flowOf(traffic));
        const channels = connection.channels();
        const unacked = channels.reduce((all, channel) => all + channel.unacked, 0);
        const gateway = this.#context.gateways.self;
        return [
          { id, openedAt, traffic, flow, channels: channels.length, unacked, gateway, ...connection.describe() },
        ] satisfies ConnectionReport[];
      }),
    "connection-count": () => inOrder([{ gateway: this.#context.gateways.self, count: this.#clients.connectionCount }]),
    channels: (among) =>
      this.#ofClients(this.#clients.connected(among?.split(" ")), ({ id, connection }) =>
        connection.channels().map((channel) => ({ connection: id, ...channel }) satisfies ChannelReport),
      ),
    consumers: (queue) =>
      this.#ofClients(
        [...this.#clients.connected(), ...this.#clients.consuming()].sort((a, b) => a.serial - b.serial),
        ({ id, connection, consumers }) => {
          const own = [...consumers].map((describe) => ({ ...describe(), gateway: this.#context.gateways.self }));
          const all = connection?.consumers(queue) ?? own;
          return all.map((each) => ({ connection: id, ...each }) satisfies ConsumerReport);
        },
      ),
    held: (queue) => inOrder(this.#context.localQueues.holders(queue, queue === undefined ? 1 : MAX_LISTED_DELIVERIES)),
    publishes: (exchange) => inOrder(this.ownPublishes(exchange)),
    "published-keys": () => inOrder(this.#clients.keySample),
    "discard-counts": (kind) => inOrder(this.ownDiscardCounts(kind)),
    discards: (query) => this.#context.discards.latest(query).map(({ serial, report }) => [[0, serial], report]),
    "clear-discards": () => {
      this.#context.discards.clear();
      return [];
    },
  };

  *#ofClients<C extends OpenClient, Item>(
    clients: readonly C[],
    toItems: (client: C) => readonly Item[],
  ): Placed<Item> {
    for (const client of clients)
      for (const [place, item] of toItems(client).entries()) yield [[client.serial, place], item];
  }

  #uses(only: string | undefined): Iterable<readonly [Place, QueueUse]> {
    const { localQueues, streamQueues, discards } = this.#context;
    const discarding = discards.counts("queue").map((count) => ({
      queue: toWord("queue", count.name),
      consumers: 0,
      unacked: 0,
      counters: { ...NO_TRAFFIC, ...discardsByReason([count]) },
    }));
    const all = [...localQueues.uses(only), ...streamQueues.uses(), ...this.#parts.deadLetterUses(), ...discarding];
    const uses = [...sum(all).values()].filter(({ queue }) => only === undefined || queue === only);
    uses.sort((a, b) => (a.queue < b.queue ? -1 : 1));
    return uses.map((use) => [[use.queue, 0], use] as const);
  }

  #gateway(): GatewayReport {
    const traffic = this.#clients.traffic();
    return {
      id: this.#context.gateways.self,
      host: hostname(),
      pid: process.pid,
      startedAt: this.#startedAt,
      leads: this.#context.election.isLeader,
      streamHeldBy: this.#parts.streamHeldBy(),
      quorumUsesCheckpoints: this.#context.gateways.wantReader("quorum"),
      usesCheckpoints:
        this.#context.gateways.wantReader("classic") ||
        (this.#context.gateways.wantCheckpoints && this.#context.jetstream.allowsMemoryConsumers),
      replicatedQueues: this.#context.replicatedQueues?.usage,
      memory: process.memoryUsage.rss(),
      ...processResources(),
      isFull: this.#context.jetstream.isFull,
      connections: this.#clients.connectionCount,
      channels: traffic.channels,
      consumers: traffic.consumers + this.#clients.consuming().length,
      connectionsOpened: this.#clients.connectionsOpened,
      queueChurn: { ...queueChurn },
      traffic,
      ...this.#context.discards.sums,
      refusals: this.#clients.refusals.all,
    };
  }
}
