/**
 * The bindings of a virtual host as a graph, which remembers for a day those that are gone. A question about one key
 * costs a bounded amount of work: bindings that match together form a bundle, and answers share the bundles' lists
 * instead of copying them.
 */
import type { QueueReport } from "@amqp/broker";
import type { ExchangeReport, Inspector } from "@amqp/core/ports";
import { OBJECT_COST, Slices } from "@amqp/util";
import { PatternIndex } from "./pattern-index.ts";

const FORMER_KEPT_MS = 86_400_000;
const MAX_FORMER = 10_000;
/** Bounds the search for a similar key. */
const MAX_COMPARED_KEYS = 2_000;
/** A key is followed through this many exchanges. The longest chain of a framework, for delays, has about 30. */
const MAX_FOLLOWED_EXCHANGES = 100;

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

/** The bindings of one exchange that match the same messages. */
class Bundle {
  readonly queues: string[] = [];
  readonly exchanges: string[] = [];
  readonly formerExchanges: string[] = [];
  /** One queue that expects messages, with a binding that exists, and with one that is gone. */
  expecting: string | undefined;
  formerlyExpecting: string | undefined;

  add({ to, target, goneAt }: Edge, isExpecting: boolean): void {
    if (to === "exchange") (goneAt === undefined ? this.exchanges : this.formerExchanges).push(target);
    else if (goneAt === undefined) this.queues.push(target);
    if (isExpecting) this[goneAt === undefined ? "expecting" : "formerlyExpecting"] ??= target;
  }
}

/** The bindings of one exchange. */
class Source {
  readonly all: Bundle = new Bundle();
  /** The keys of the present bindings to permanent queues, and the present bindings to exchanges. */
  readonly permanentKeys: Set<string> = new Set();
  readonly onward: Edge[] = [];
  readonly #kind: string;
  readonly #byKey: Map<string | undefined, Bundle> = new Map();
  readonly #patterns: PatternIndex<Bundle> = new PatternIndex();

  constructor(kind: string) {
    // A delayed exchange has any type, and a topic's rule covers the usual ones.
    this.#kind = kind === "x-delayed-message" ? "topic" : kind;
  }

  add(edge: Edge, isExpecting: boolean): void {
    const { key, to, goneAt } = edge;
    const bundle = this.#byKey.getOrInsertComputed(key, () => new Bundle());
    if (key !== undefined && this.#isPattern(key)) this.#patterns.set(key, bundle);
    for (const each of [this.all, bundle]) each.add(edge, isExpecting);
    if (goneAt !== undefined) return;
    if (to === "exchange") this.onward.push(edge);
    if (to === "permanent" && key !== undefined) this.permanentKeys.add(key);
  }

  /** Headers count as matching. */
  matching(key: string | undefined): readonly Bundle[] {
    if (key === undefined || (this.#kind !== "direct" && this.#kind !== "topic")) return [this.all];
    const exact = this.#isPattern(key) ? undefined : this.#byKey.get(key);
    return [exact, ...this.#patterns.matching(key), this.#byKey.get(undefined)].filter((each) => each !== undefined);
  }

  #isPattern(key: string): boolean {
    return this.#kind === "topic" && /[*#]/.test(key);
  }
}

export class Routes {
  exchanges: ReadonlyMap<string, ExchangeReport> = new Map();
  readonly #recentMs: number;
  #edges: ReadonlyMap<string, Edge> = new Map();
  #sources: ReadonlyMap<string, Source> = new Map();
  readonly #boundKeys: Map<string, readonly string[]> = new Map();

  /** `recentMs`: how long a temporary queue may be away, and still miss its bindings when it returns. */
  constructor(recentMs: number) {
    this.#recentMs = recentMs;
  }

  record(inspector: RouteSource, queues: readonly QueueReport[], at: number): Promise<void> {
    return new Slices().run(this.#record(inspector, queues, at), OBJECT_COST);
  }

  *#record(inspector: RouteSource, queues: readonly QueueReport[], at: number): Generator<unknown, void> {
    const exchanges = new Map<string, ExchangeReport>();
    const edges = new Map<string, Edge>();
    const sources = new Map<string, Source>();
    // A queue that the broker has named cannot be declared again, so it loses a binding only on purpose.
    const consumed = new Set<string>();
    const add = (edge: Edge, id: string): void => {
      const { source: name, to, target } = edge;
      const source = sources.get(name) ?? new Source(exchanges.get(name)?.kind ?? (name === "" ? "direct" : "fanout"));
      sources.set(name, source);
      source.add(edge, to === "permanent" || (to === "temporary" && edge.goneAt !== undefined && consumed.has(target)));
      edges.set(id, edge);
    };
    const addPresent = (edge: Edge, args: string = ""): void =>
      add(edge, `${edge.source}\0${edge.key}\0${edge.to}\0${edge.target}\0${args}`);
    for (const exchange of inspector.exchanges()) {
      const { name, alternate } = exchange;
      exchanges.set(name, exchange);
      yield alternate !== undefined && addPresent({ source: name, key: undefined, target: alternate, to: "exchange" });
    }
    for (const queue of queues) {
      const [target, to] = [queue.name, isPermanent(queue) ? "permanent" : "temporary"] as const;
      if (queue.consumers > 0 && !isServerNamed(target)) consumed.add(target);
      yield addPresent({ source: "", key: target, target, to });
      for (const { exchange: source, key, arguments: args } of inspector.bindings(target))
        yield addPresent({ source, key, target, to }, args);
    }
    for (const { source, key, destination, arguments: args } of inspector.exchangeBindings())
      yield addPresent({ source, key, target: destination, to: "exchange" }, args);
    // Separate counts, so that short-lived queues cannot crowd out the others.
    const former = { exchange: 0, permanent: 0, temporary: 0 };
    for (const [id, edge] of this.#edges) {
      const { to, target, goneAt = at } = edge;
      const keptMs = to !== "temporary" || consumed.has(target) ? FORMER_KEPT_MS : this.#recentMs;
      yield !edges.has(id) && at - goneAt < keptMs && former[to]++ < MAX_FORMER && add({ ...edge, goneAt }, id);
    }
    [this.exchanges, this.#edges, this.#sources] = [exchanges, edges, sources];
    this.#boundKeys.clear();
  }

  /**
   * The queues that the key may reach now; without a key, those that any key may reach. Other keys may get the same
   * lists.
   */
  queuesOf(exchange: string, key?: string): readonly (readonly string[])[] {
    return this.#walk(exchange, key).flatMap(({ queues }) => (queues.length === 0 ? [] : [queues]));
  }

  /** Finds a queue that the key used to reach over a binding that is gone, and that is permanent or has a consumer. */
  formerQueueOf(exchange: string, key: string): string | undefined {
    const present = new Set(this.#walk(exchange, key));
    for (const bundle of this.#walk(exchange, key, { withFormer: true })) {
      const queue = bundle.formerlyExpecting ?? (present.has(bundle) ? undefined : bundle.expecting);
      if (queue !== undefined) return queue;
    }
    return undefined;
  }

  /** The binding keys on the ways from the exchange to permanent queues. */
  boundKeysOf(exchange: string): readonly string[] {
    return this.#boundKeys.getOrInsertComputed(exchange, () => this.#findBoundKeys(exchange));
  }

  #findBoundKeys(exchange: string): readonly string[] {
    const names = new Set([exchange]);
    const onward: Edge[] = [];
    // The loops over `names` and `feeding` also visit the exchanges that they add.
    for (const name of names)
      for (const edge of this.#sources.get(name)?.onward.slice(0, MAX_FOLLOWED_EXCHANGES - onward.length) ?? []) {
        onward.push(edge);
        names.add(edge.target);
      }
    const feeding = new Set([...names].filter((name) => this.#sources.get(name)?.permanentKeys.size));
    const keys = new Set<string>();
    for (const name of feeding)
      for (const key of this.#sources.get(name)?.permanentKeys ?? []) {
        if (keys.size >= MAX_COMPARED_KEYS) break;
        keys.add(key);
      }
    const into = Map.groupBy(onward, ({ target }) => target);
    for (const name of feeding)
      for (const { source, key } of into.get(name) ?? []) {
        feeding.add(source);
        if (key !== undefined) keys.add(key);
      }
    return [...keys];
  }

  #walk(exchange: string, key: string | undefined, { withFormer = false } = {}): readonly Bundle[] {
    const passed: Bundle[] = [];
    const names = new Set([exchange]);
    for (const name of names)
      for (const bundle of this.#sources.get(name)?.matching(key) ?? []) {
        passed.push(bundle);
        for (const targets of withFormer ? [bundle.exchanges, bundle.formerExchanges] : [bundle.exchanges])
          for (const target of targets.slice(0, MAX_FOLLOWED_EXCHANGES - names.size)) names.add(target);
      }
    return passed;
  }
}

function isServerNamed(queue: string): boolean {
  return queue.startsWith("amq.gen-");
}

function isPermanent({ name, exclusive, autoDelete, policy }: QueueReport): boolean {
  return !exclusive && !autoDelete && policy?.expires === undefined && !isServerNamed(name);
}

/** Says how to give a key a queue. */
export function routeRemedy(exchange: string, key: string, { exchanges }: Routes): string {
  if (exchange === "") return `declare the queue "${key}"`;
  const declare = exchanges.has(exchange) ? "" : `declare the exchange ${exchange} and `;
  return `${declare}bind a queue to ${exchange} ${exchanges.get(exchange)?.kind === "headers" ? "for these headers" : `with the key "${key}"`}`;
}
