/**
 * The rule for messages that reach no queue. An event without subscribers is normal, so harm needs a sign that somebody
 * expects it: its key used to reach a permanent queue, nearly equals a bound key that receives nothing, or has replaced
 * all keys that arrived.
 */
import { clientNameOf, type Inspector, type PublishedKey } from "@amqp/core/ports";
import { keyMatches } from "@amqp/translator";
import { OBJECT_COST, Slices } from "@amqp/util";
import { describeClients, toClient } from "../../clients.ts";
import { nameOf, trouble } from "../../troubles.ts";
import { type Finding, type Periods, plural } from "../finding.ts";
import { groupInSlices } from "../grouping.ts";
import type { Snapshot } from "../snapshot.ts";
import { Drought } from "./drought.ts";
import { describeBinding, NameSearch } from "./name-search.ts";
import { type Routes, routeRemedy } from "./routes.ts";

const MIN_UNROUTABLE = 3;
/** After this many periods a key is no longer new, and the weaker signs no longer count. */
const NEW_PERIODS = 60;
const DROUGHT_PERIODS = 3;
const MAX_GROUPS = 100;

/** The unroutable keys of one exchange that have the same sign, or one key without a sign. */
interface Group {
  readonly since: number;
  readonly formerQueue: string | undefined;
  /** The binding key that they nearly equal. */
  readonly twin: string | undefined;
  latest: PublishedKey;
  lastAt: number;
  count: number;
  /** When that binding last got a message from any publisher, and from the publisher of these keys. */
  twinUsedAt?: number;
  twinUsedBySameAt?: number;
}

interface Followed {
  readonly drought: Drought;
  readonly groups: Map<string, Group>;
}

export class Unroutable {
  readonly #periods: Periods;
  readonly #routes: Routes;
  #exchanges: ReadonlyMap<string, Followed> = new Map();
  #topics: ReadonlyMap<string, Drought> = new Map();

  constructor(periods: Periods, routes: Routes) {
    this.#periods = periods;
    this.#routes = routes;
  }

  async judge(snapshot: Snapshot, inspector: Pick<Inspector, "queuesFor">): Promise<readonly Finding[]> {
    const { vhost, at, publishes, keys } = snapshot;
    const keysOf = await groupInSlices(keys, ({ exchange }) => exchange);
    const exchanges = new Map<string, Followed>();
    const findings = await this.#ofTopics(snapshot);
    const search = new NameSearch();
    const slices = new Slices();
    for (const [name, traffic] of await groupInSlices(publishes, ({ exchange }) => exchange)) {
      await slices.wait(OBJECT_COST);
      const followed = this.#exchanges.get(name) ?? { drought: new Drought(), groups: new Map<string, Group>() };
      exchanges.set(name, followed);
      const lost = traffic.reduce(
        (sum, { dropped, returned }) => sum + (dropped?.count ?? 0) + (returned?.count ?? 0),
        0,
      );
      followed.drought.record(traffic.reduce((sum, { count }) => sum + count, 0) - lost, lost, at);
      await this.#group(name, followed.groups, keysOf.get(name) ?? [], at, search);
      const { alternate } = this.#routes.exchanges.get(name) ?? {};
      if (alternate !== undefined && this.#routes.exchanges.has(alternate)) continue;
      const recent = [...followed.groups.values()]
        .filter(({ count, lastAt }) => count >= MIN_UNROUTABLE && at - lastAt < this.#periods.recentMs)
        .sort((one, other) => other.count - one.count);
      let harmful: Group | undefined;
      for (const group of recent)
        if (harmful === undefined && this.#isHarm(group, followed.drought, at))
          harmful = (await inspector.queuesFor(name, group.latest.key))?.length === 0 ? group : undefined;
      const shown = harmful ?? recent.find(({ lastAt }) => at - lastAt < this.#periods.periodMs);
      if (shown !== undefined) findings.push(await this.#describe(vhost, shown, harmful && search));
    }
    this.#exchanges = exchanges;
    return findings;
  }

  async #group(
    exchange: string,
    groups: Map<string, Group>,
    keys: readonly PublishedKey[],
    at: number,
    search: NameSearch,
  ): Promise<void> {
    let bound: readonly string[] | undefined;
    for (const latest of keys) {
      // Replies to callers that have left are normal.
      if (latest.unroutable === 0 || (exchange === "" && latest.key.startsWith("amq."))) continue;
      bound ??= this.#routes.boundKeysOf(exchange);
      const formerQueue = this.#routes.formerQueueOf(exchange, latest.key);
      const twin = await search.findTwin(latest.key, bound);
      const id = JSON.stringify([formerQueue, twin, formerQueue ?? twin ?? latest.key]);
      const group = groups.get(id) ?? { since: at, formerQueue, twin, latest, lastAt: at, count: 0 };
      groups.delete(id);
      groups.set(id, { ...group, latest, lastAt: at, count: group.count + latest.unroutable });
    }
    for (const [id, group] of groups) {
      const { twin, formerQueue, lastAt, latest } = group;
      const limit = (twin ?? formerQueue) === undefined ? MAX_GROUPS : 3 * MAX_GROUPS;
      if (groups.size > limit || at - lastAt > NEW_PERIODS * this.#periods.periodMs) groups.delete(id);
      // The first sample may have messages from before the publisher changed.
      if (twin === undefined || group.since === at) continue;
      for (const { key, unroutable, publisher } of keys) {
        if (unroutable > 0 || !keyMatches("topic", twin, key)) continue;
        group.twinUsedAt = at;
        if ((publisher && clientNameOf(publisher)) === (latest.publisher && clientNameOf(latest.publisher)))
          group.twinUsedBySameAt = at;
      }
    }
  }

  #isHarm(group: Group, drought: Drought, at: number): boolean {
    const { periodMs, longMs } = this.#periods;
    const { since, formerQueue, twin, latest } = group;
    if (formerQueue !== undefined) return true;
    const isNew = at - since < NEW_PERIODS * periodMs;
    const usedAt = isNew ? group.twinUsedBySameAt : group.twinUsedAt;
    if (twin !== undefined && (usedAt === undefined ? at - since >= periodMs : at - usedAt >= longMs)) return true;
    const hasReplaced =
      isNew && since >= drought.routedAt - periodMs / 2 && drought.hasLasted(DROUGHT_PERIODS * periodMs);
    return hasReplaced && latest.exchange !== "" && this.#routes.boundKeysOf(latest.exchange).length > 0;
  }

  /** Without `search`, it returns a hint. */
  async #describe(
    vhost: string,
    { latest, count, since, formerQueue, twin }: Group,
    search: NameSearch | undefined,
  ): Promise<Finding> {
    const { exchange, key, publisher, isReturned } = latest;
    const labels = { vhost, exchange: exchange || "amq.default" };
    const from = publisher === undefined ? "" : ` and came from ${describeClients([toClient(publisher)])}`;
    const sign =
      formerQueue === undefined
        ? describeBinding(exchange, twin) || ((await search?.describeNearest(exchange, key, this.#routes)) ?? "")
        : ` That key used to reach the queue ${formerQueue}.`;
    const text = `The ${nameOf(labels)} has ${isReturned ? "returned" : "dropped"} ${count} messages that matched no queue. The latest had the routing key "${key}"${from}.${sign}`;
    const { alternate } = this.#routes.exchanges.get(exchange) ?? {};
    const missing = alternate === undefined ? "" : ` Its alternate exchange ${alternate} does not exist.`;
    return {
      ...trouble("messages-unroutable", text, labels),
      remedy: `If these messages are needed, correct the publisher, or ${routeRemedy(exchange, key, this.#routes)}.${missing}`,
      connection: publisher && { vhost, peer: publisher.peer },
      routing_key: key,
      isHarm: search !== undefined,
      since,
    };
  }

  async #ofTopics({ at, entities, discards }: Snapshot): Promise<Finding[]> {
    const slices = new Slices();
    const drops = await groupInSlices(
      discards.filter(({ kind, reason }) => kind === "entity" && reason === "unroutable"),
      ({ name }) => name.toLowerCase(),
    );
    const topics = new Map<string, Drought>();
    const findings: Finding[] = [];
    for (const [topic, family] of await groupInSlices(entities, ({ path }) =>
      path.toLowerCase().replace(/\/subscriptions\/[^/]*$/, ""),
    )) {
      await slices.wait(OBJECT_COST);
      const drought = this.#topics.get(topic) ?? new Drought();
      topics.set(topic, drought);
      let routed = 0;
      for (const { active, deadLetter, uses = [] } of family)
        routed += uses.reduce((sum, use) => sum + use.completed, active + deadLetter);
      const own = drops.get(topic) ?? [];
      drought.record(
        routed,
        own.reduce((sum, { count }) => sum + count, 0),
        at,
      );
      if (own[0] === undefined || drought.dropped < MIN_UNROUTABLE || at - drought.droppedAt >= this.#periods.recentMs)
        continue;
      const labels = { entity: own[0].name };
      findings.push({
        ...trouble(
          "messages-unroutable",
          `The ${nameOf(labels)} has dropped its last ${plural(drought.dropped, "message")}, which matched no subscription.`,
          labels,
        ),
        remedy:
          "If these messages are needed, correct the sender or the subscriptions' rules, or create a subscription.",
        isHarm: drought.hasLasted(DROUGHT_PERIODS * this.#periods.periodMs),
      });
    }
    this.#topics = topics;
    return findings;
  }
}
