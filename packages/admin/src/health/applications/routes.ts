/** The bindings of a virtual host as a graph, which remembers for a day those that are gone. */
import type { QueueReport } from "@amqp/broker";
import type { ExchangeReport, Inspector } from "@amqp/core/ports";
import { keyMatches } from "@amqp/translator";

const FORMER_KEPT_MS = 86_400_000;
const MAX_FORMER = 10_000;
/** Bounds the search for a similar key. */
const MAX_COMPARED_KEYS = 2_000;

export type RouteSource = Pick<Inspector, "exchanges" | "bindings" | "exchangeBindings">;

interface Edge {
  readonly source: string;
  /** Undefined for the way to an alternate exchange. */
  readonly key: string | undefined;
  readonly target: string;
  /** A `permanent` queue outlasts its clients. */
  readonly to: "exchange" | "permanent" | "temporary";
  readonly goneAt?: number;
}

export class Routes {
  exchanges: ReadonlyMap<string, ExchangeReport> = new Map();
  #edges: ReadonlyMap<string, Edge> = new Map();
  #bySource: ReadonlyMap<string, readonly Edge[]> = new Map();
  /** By source, and then by the only key that they match; patterns are under undefined. Filled on demand. */
  readonly #byKey: Map<string, ReadonlyMap<string | undefined, readonly Edge[]>> = new Map();
  readonly #boundKeys: Map<string, readonly string[]> = new Map();
  #hasFormer: boolean = false;
  /** Many queues share a dead-letter exchange. */
  readonly #reached: Map<string, readonly string[]> = new Map();

  record(inspector: RouteSource, queues: readonly QueueReport[], at: number): void {
    this.exchanges = new Map(inspector.exchanges().map((exchange) => [exchange.name, exchange]));
    const edges = new Map<string, Edge>();
    const add = (edge: Edge, args: string = ""): void => {
      edges.set(`${edge.source}\0${edge.key}\0${edge.to}\0${edge.target}\0${args}`, edge);
    };
    const permanent = new Set(queues.filter(isPermanent).map(({ name }) => name));
    const implicit = queues.map(({ name }) => ({ exchange: "", key: name, queue: name, arguments: "" }));
    for (const { exchange: source, key, queue, arguments: args } of [...implicit, ...inspector.bindings()])
      add({ source, key, target: queue, to: permanent.has(queue) ? "permanent" : "temporary" }, args);
    for (const { source, key, destination, arguments: args } of inspector.exchangeBindings?.() ?? [])
      add({ source, key, target: destination, to: "exchange" }, args);
    for (const { name, alternate } of this.exchanges.values())
      if (alternate !== undefined) add({ source: name, key: undefined, target: alternate, to: "exchange" });
    const present = edges.size;
    for (const [id, edge] of this.#edges) {
      if (edges.has(id) || edge.to === "temporary" || edges.size >= present + MAX_FORMER) continue;
      const { goneAt = at } = edge;
      if (at - goneAt < FORMER_KEPT_MS) edges.set(id, { ...edge, goneAt });
    }
    this.#edges = edges;
    this.#hasFormer = edges.size > present;
    this.#bySource = Map.groupBy(edges.values(), ({ source }) => source);
    for (const cache of [this.#reached, this.#byKey, this.#boundKeys]) cache.clear();
  }

  /** The queues that the key may reach now; without a key, those that any key may reach. Headers count as matching. */
  queuesOf(exchange: string, key?: string): readonly string[] {
    const id = JSON.stringify([exchange, key]);
    const reached =
      this.#reached.get(id) ?? this.#walk(exchange, key).flatMap(({ to, target }) => (to === "exchange" ? [] : target));
    this.#reached.set(id, reached);
    return reached;
  }

  /** Finds a permanent queue that the key used to reach, over a binding that is gone. */
  formerQueueOf(exchange: string, key: string): string | undefined {
    if (!this.#hasFormer) return undefined;
    const present = new Set(this.#walk(exchange, key));
    return this.#walk(exchange, key, { withFormer: true }).find((edge) => edge.to === "permanent" && !present.has(edge))
      ?.target;
  }

  /** The binding keys on the ways from the exchange to permanent queues. */
  boundKeysOf(exchange: string): readonly string[] {
    const keys = this.#boundKeys.get(exchange) ?? this.#findBoundKeys(exchange);
    this.#boundKeys.set(exchange, keys);
    return keys;
  }

  #candidates(source: string, routingKey: string): readonly Edge[] {
    const onlyKey = ({ key }: Edge): string | undefined => (/[*#]/.test(key ?? "") ? undefined : key);
    const byKey = this.#byKey.get(source) ?? Map.groupBy(this.#bySource.get(source) ?? [], onlyKey);
    this.#byKey.set(source, byKey);
    return [...(byKey.get(routingKey) ?? []), ...(byKey.get(undefined) ?? [])];
  }

  #findBoundKeys(exchange: string): readonly string[] {
    const edges = this.#walk(exchange, undefined);
    const feeding = new Set(edges.flatMap(({ to, source }) => (to === "permanent" ? source : [])));
    const into = Map.groupBy(
      edges.filter(({ to }) => to === "exchange"),
      ({ target }) => target,
    );
    // The loop also visits the exchanges that it adds.
    for (const name of feeding) for (const { source } of into.get(name) ?? []) feeding.add(source);
    const useful = edges.filter(({ to, target }) => to === "permanent" || (to === "exchange" && feeding.has(target)));
    return [...new Set(useful.flatMap(({ key }) => key ?? []))].slice(0, MAX_COMPARED_KEYS);
  }

  #walk(exchange: string, key: string | undefined, { withFormer = false } = {}): readonly Edge[] {
    const passed: Edge[] = [];
    const sources = new Set([exchange]);
    for (const source of sources) {
      const declared: string = this.exchanges.get(source)?.kind ?? (source === "" ? "direct" : "fanout");
      // A delayed exchange has any type, and a topic's rule covers the usual ones.
      const kind = declared === "x-delayed-message" ? "topic" : declared;
      const readsKey = key !== undefined && (kind === "direct" || kind === "topic");
      for (const edge of readsKey ? this.#candidates(source, key) : (this.#bySource.get(source) ?? [])) {
        if (edge.goneAt !== undefined && !withFormer) continue;
        if (readsKey && edge.key !== undefined && !keyMatches(kind, edge.key, key)) continue;
        passed.push(edge);
        if (edge.to === "exchange") sources.add(edge.target);
      }
    }
    return passed;
  }
}

function isPermanent({ name, exclusive, autoDelete, policy }: QueueReport): boolean {
  return !exclusive && !autoDelete && policy?.expires === undefined && !name.startsWith("amq.gen-");
}

/** Says how to give a key a queue. */
export function routeRemedy(exchange: string, key: string, { exchanges }: Routes): string {
  if (exchange === "") return `declare the queue "${key}"`;
  const declare = exchanges.has(exchange) ? "" : `declare the exchange ${exchange} and `;
  return `${declare}bind a queue to ${exchange} ${exchanges.get(exchange)?.kind === "headers" ? "for these headers" : `with the key "${key}"`}`;
}
