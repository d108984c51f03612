/** Finds the discards of one virtual host that nobody can have intended. Limits and expiry can be intended, and are only counted. */
import type { QueueReport } from "@amqp/broker";
import type { DiscardCount, Inspector } from "@amqp/core/ports";
import { toName } from "@amqp/translator";
import { maxTypos } from "../input/nearest.ts";
import { describeClients, toClient } from "./clients.ts";
import { NameSearch } from "./name-search.ts";
import { nameOf, type Trouble, trouble } from "./troubles.ts";

/** A warning ends this many periods after the last loss, or as soon as that message would reach a queue. */
const RECENT_PERIODS = 5;
/** An exchange that has dropped messages for this long probably has keys that nobody wants, unless they resemble a binding. */
const HABIT_PERIODS = 60;
const MIN_UNROUTABLE = 3;
/** Bounds the search for the nearest binding. */
const MAX_COMPARED_KEYS = 2_000;

type Source = Pick<Inspector, "discardCounts" | "exchanges" | "bindings" | "exchangeBindings" | "queuesFor">;
type Queue = Pick<QueueReport, "name" | "exclusive" | "autoDelete" | "policy">;

/** An exchange's drops without a long pause. Times are in milliseconds since the epoch. */
interface Streak {
  readonly since: number;
  readonly countBefore: number;
  readonly latest: DiscardCount;
}

/** The bindings and exchanges at one reading. */
interface Routes {
  readonly inspector: Source;
  readonly exchanges: ReadonlyMap<string, ReturnType<Source["exchanges"]>[number]>;
  /** By exchange: the keys of the bindings that outlast their clients. */
  readonly keys: ReadonlyMap<string, readonly string[]>;
}

export class Losses {
  troubles: readonly Trouble[] = [];
  readonly #vhost: string;
  readonly #periodMs: number;
  /** The exchanges that have, or have had, a lasting binding. */
  #subscribed: ReadonlySet<string> = new Set();
  #streaks: ReadonlyMap<string, Streak> = new Map();

  constructor(vhost: string, periodMs: number) {
    this.#vhost = vhost;
    this.#periodMs = periodMs;
  }

  async read(inspector: Source, queues: readonly Queue[], now: number = Date.now()): Promise<void> {
    const { items = [] } = (await inspector.discardCounts?.()) ?? {};
    const routes = readRoutes(inspector, queues);
    this.#subscribed = new Set(
      [...this.#subscribed, ...routes.keys.keys()].filter((name) => routes.exchanges.has(name)),
    );
    const drops = sumByName(items.filter(({ kind }) => kind === "exchange"));
    this.#streaks = new Map([...drops].map(([name, latest]) => [name, this.#extended(latest)]));
    const letters = sumByName(items.filter(isLostDeadLetter));
    const isRecent = ({ time }: DiscardCount): boolean => now - time < RECENT_PERIODS * this.#periodMs;
    const [forExchanges, forQueues] = [new NameSearch(), new NameSearch()];
    const found = await Promise.all([
      ...[...this.#streaks.values()]
        .filter(({ latest }) => isRecent(latest))
        .map((streak) => this.#ofExchange(streak, routes, forExchanges)),
      ...queues.flatMap((queue) => {
        const lost = letters.get(queue.name);
        return lost !== undefined && isRecent(lost) ? this.#ofQueue(queue, lost, routes, forQueues) : [];
      }),
    ]);
    this.troubles = found.filter((each) => each !== undefined);
  }

  #extended(latest: DiscardCount): Streak {
    const known = this.#streaks.get(latest.name);
    // A count falls when a gateway stops.
    if (known === undefined || latest.count < known.countBefore) return { since: latest.time, countBefore: 0, latest };
    const hasPaused = latest.time - known.latest.time > HABIT_PERIODS * this.#periodMs;
    return hasPaused ? { since: latest.time, countBefore: known.latest.count, latest } : { ...known, latest };
  }

  async #ofExchange(
    { since, countBefore, latest }: Streak,
    routes: Routes,
    search: NameSearch,
  ): Promise<Trouble | undefined> {
    const { name, routingKey: key = "", publisher } = latest;
    const count = latest.count - countBefore;
    const { alternate } = routes.exchanges.get(name) ?? {};
    if (count < MIN_UNROUTABLE || (alternate !== undefined && routes.exchanges.has(alternate))) return undefined;
    const keys = routes.keys.get(name) ?? [];
    const isMisspelled = await search.resembles(key, keys);
    const isNew = latest.time - since < HABIT_PERIODS * this.#periodMs;
    // The default exchange is not among the subscribed ones: replies to callers that have left are normal.
    if (!isMisspelled && !(this.#subscribed.has(name) && (isNew || keys.length === 0))) return undefined;
    if ((await routes.inspector.queuesFor(name, key))?.length !== 0) return undefined;
    const labels = { vhost: this.#vhost, exchange: name || "amq.default" };
    const from = publisher === undefined ? "" : ` and came from ${describeClients([toClient(publisher)])}`;
    const text = `The ${nameOf(labels)} has dropped ${count} messages that matched no queue. The latest had the routing key "${key}"${from}.${await describeNearest(name, key, routes, search)}`;
    const otherwise =
      alternate === undefined
        ? " If nobody needs these messages, give the exchange an alternate exchange."
        : ` Its alternate exchange ${alternate} does not exist.`;
    const remedy = `Correct the publisher, or ${routeRemedy(name, key, routes)}.${name === "" ? "" : otherwise}`;
    return {
      ...trouble("messages-unroutable", text, labels),
      remedy,
      connection: publisher && { vhost: this.#vhost, peer: publisher.peer },
    };
  }

  async #ofQueue(
    { name, policy }: Queue,
    { count, routingKey = "" }: DiscardCount,
    routes: Routes,
    search: NameSearch,
  ): Promise<Trouble | undefined> {
    if (policy?.deadLetter === undefined) return undefined;
    const exchange = toName(policy.deadLetter.exchange);
    const key = policy.deadLetter.key ?? routingKey;
    const reached = await routes.inspector.queuesFor(exchange, key);
    if (reached?.length) return undefined;
    const labels = { vhost: this.#vhost, queue: name };
    const lost = `The ${nameOf(labels)} has lost ${count} dead ${count === 1 ? "letter" : "letters"}, because its dead-letter exchange ${exchange || "amq.default"}`;
    const alike =
      reached === undefined ? await search.suggest(exchange, routes.exchanges.keys(), maxTypos(exchange)) : undefined;
    const text =
      reached === undefined
        ? `${lost} does not exist.${alike === undefined ? "" : ` There is an exchange named ${alike}.`}`
        : `${lost} has no queue for the routing key "${key}".${await describeNearest(exchange, key, routes, search)}`;
    const declare = reached === undefined ? `declare the exchange ${exchange} and ` : "";
    const remedy = `Correct the queue's dead-letter settings, or ${declare}${routeRemedy(exchange, key, routes)}.`;
    return { ...trouble("dead-letters-lost", text, labels), remedy };
  }
}

function isLostDeadLetter({ kind, outcome }: DiscardCount): boolean {
  return kind === "queue" && (outcome === "dead_letter_exchange_missing" || outcome === "dead_letter_unroutable");
}

/** The latest discard of each object, with the count of all gateways. */
function sumByName(counts: readonly DiscardCount[]): ReadonlyMap<string, DiscardCount> {
  const sums = new Map<string, DiscardCount>();
  for (const each of counts.toSorted((a, b) => a.time - b.time))
    sums.set(each.name, { ...each, count: each.count + (sums.get(each.name)?.count ?? 0) });
  return sums;
}

function readRoutes(inspector: Source, queues: readonly Queue[]): Routes {
  const lasting = new Set(
    queues
      .filter(({ exclusive, autoDelete, policy }) => !exclusive && !autoDelete && policy?.expires === undefined)
      .map(({ name }) => name),
  );
  const bindings = [
    ...[...lasting].map((key) => ({ exchange: "", key })),
    ...inspector.bindings().filter(({ queue }) => lasting.has(queue)),
    ...(inspector.exchangeBindings?.() ?? []).map(({ source: exchange, key }) => ({ exchange, key })),
  ];
  const byExchange = [...Map.groupBy(bindings, ({ exchange }) => exchange)];
  return {
    inspector,
    exchanges: new Map(inspector.exchanges().map((exchange) => [exchange.name, exchange])),
    keys: new Map(byExchange.map(([name, own]) => [name, own.slice(0, MAX_COMPARED_KEYS).map(({ key }) => key)])),
  };
}

/** Returns a sentence with a leading space, or nothing. */
async function describeNearest(
  exchange: string,
  key: string,
  { exchanges, keys }: Routes,
  search: NameSearch,
): Promise<string> {
  const bound = keys.get(exchange);
  if (bound === undefined) return " No permanent queue is bound to the exchange.";
  if (exchanges.get(exchange)?.kind === "headers") return " The exchange routes by headers.";
  const closest = await search.suggest(key, bound);
  return closest === undefined ? "" : ` The nearest ${exchange === "" ? "queue name" : "binding"} is "${closest}".`;
}

function routeRemedy(exchange: string, key: string, { exchanges }: Routes): string {
  if (exchange === "") return `declare the queue "${key}"`;
  return `bind a queue to ${exchange} ${exchanges.get(exchange)?.kind === "headers" ? "for these headers" : `with the key "${key}"`}`;
}
