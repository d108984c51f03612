/**
 * Ranks the queues, delayed exchanges, entities and NATS consumers by their stored bytes. Each gateway measures the virtual hosts that it
 * leads, on request.
 */
import type { ManagedBroker, StreamStorage } from "@amqp/broker/managed";
import type { StorageUse } from "@amqp/core/ports";
import { SharedTopic } from "@amqp/core/ports";
import { splitSubscription } from "@amqp/servicebus";
import { atMost, forEachConcurrently } from "@amqp/util";

export const LARGEST_TOPIC: SharedTopic<Keeper> = new SharedTopic("largest");
const MAX_RANKED = 20;
/** Shorter than the time for which another gateway waits. A longer measurement answers the next request. */
const MAX_WAIT_MS = 1_200;
/** A measurement counts all queues, so it is used for this many times its duration. */
const REUSE_RATIO = 10;
const MAX_STALE_MS = 60_000;
const VHOST_CONCURRENCY = 8;
const MAX_OPENED_VHOSTS = 20;

export interface Keeper extends Omit<StorageUse, "kind"> {
  readonly kind: StorageUse["kind"] | "entity";
  readonly vhost: string;
  readonly stream: string;
  readonly isTopic?: boolean;
}

type Broker = Pick<ManagedBroker, "inspectors" | "serviceBus" | "virtualHosts" | "manage">;

const UNSHARED = { sharers: 0, sharedWith: [] } as const;

export class Largest {
  latest: readonly Keeper[] = [];
  readonly #broker: Broker;
  #measuring: Promise<void> | undefined;
  #validUntil = 0;

  constructor(broker: Broker) {
    this.#broker = broker;
  }

  /** Measures again if the last result has expired. Never rejects. */
  async refresh(): Promise<void> {
    const start = performance.now();
    if (start < this.#validUntil) return;
    if (this.#measuring === undefined) {
      // An old ranking could name a queue that has long been consumed.
      if (start > this.#validUntil + MAX_STALE_MS) this.latest = [];
      this.#measuring = this.#measure().then((keepers) => {
        this.latest = keepers;
        this.#measuring = undefined;
        this.#validUntil = start + Math.min(MAX_STALE_MS, REUSE_RATIO * (performance.now() - start));
      });
    }
    await atMost(MAX_WAIT_MS, this.#measuring);
  }

  async #measure(): Promise<readonly Keeper[]> {
    const led = (): ReturnType<Broker["inspectors"]> =>
      this.#broker.inspectors().filter(({ inspector }) => inspector.leads);
    const keepers: Keeper[] = [];
    if (led().some(({ vhost }) => vhost === "/")) {
      await this.#openUnused().catch(() => undefined);
      keepers.push(...ranked(await this.#ofEntities().catch(() => [])));
    }
    await forEachConcurrently(led(), VHOST_CONCURRENCY, async ({ vhost, stream = "", inspector }) => {
      for (const use of await inspector.largest().catch(() => []))
        keepers.push({ ...use, vhost, stream: use.delayStream ?? stream });
    });
    return keepers;
  }

  /**
   * A virtual host that opens on demand has no leader once its clients have left. It stays open for a while after this.
   */
  async #openUnused(): Promise<void> {
    const open = new Set(this.#broker.inspectors().map(({ vhost }) => vhost));
    const unused = (await this.#broker.virtualHosts()).filter((name) => !open.has(name));
    for (const name of unused.slice(0, MAX_OPENED_VHOSTS)) await (await this.#broker.manage(name))?.close();
  }

  async #ofEntities(): Promise<readonly Keeper[]> {
    const { explorer } = this.#broker.serviceBus ?? {};
    if (explorer === undefined) return [];
    const [entities, sizes] = await Promise.all([explorer.entities(), explorer.sizes()]);
    const byTopic = Map.groupBy(entities, ({ path }) => splitSubscription(path)?.[0].toLowerCase());
    return entities.flatMap(({ path: name, kind, active, scheduled, deadLetter, transferDeadLetter }) => {
      const size = sizes.get(name);
      const messages = scheduled + (kind === "topic" ? 0 : active + deadLetter + transferDeadLetter);
      if (size === undefined || messages === 0) return [];
      // A topic's size includes those of its subscriptions. The rest is its scheduled messages.
      const subscriptions = byTopic.get(name.toLowerCase()) ?? [];
      const bytes = subscriptions.reduce((rest, { path }) => rest - (sizes.get(path)?.bytes ?? 0), size.bytes);
      return { kind: "entity", vhost: "/", name, messages, ...size, bytes, ...UNSHARED, isTopic: kind === "topic" };
    });
  }
}

/** The largest of each of an account's streams, from all gateways, the largest first. */
export async function readLargest(
  broker: Pick<Broker, "inspectors">,
  account: string,
  streams: readonly StreamStorage[],
): Promise<readonly Keeper[]> {
  const root = broker.inspectors().find(({ vhost, isRoot }) => isRoot && vhost === account)?.inspector;
  const { items = [] } = (await LARGEST_TOPIC.read(root)) ?? {};
  const streamQueues = streams.flatMap(({ name: stream, queue, messages, bytes }): Keeper[] =>
    queue === undefined
      ? []
      : [{ kind: "queue", vhost: queue.vhost ?? account, name: queue.name, stream, messages, bytes, ...UNSHARED }],
  );
  return ranked([...items, ...streamQueues]);
}

function ranked(keepers: readonly Keeper[]): readonly Keeper[] {
  const bySize = (one: Keeper, other: Keeper): number => other.bytes - one.bytes;
  const byStream = Map.groupBy(keepers.filter(({ bytes }) => bytes > 0).sort(bySize), ({ stream }) => stream);
  return [...byStream.values()].flatMap((own) => own.slice(0, MAX_RANKED)).sort(bySize);
}
