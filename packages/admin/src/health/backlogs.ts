/** Reads the queues of the virtual hosts that this gateway leads, for their {@link Backlog}s and {@link Losses}. The leader of `/` also has Service Bus. */
import type { EntityUse, QueueReport, RunningBroker } from "@amqp/broker";
import { addCounts, type ConnectionReport, type Inspector, type QueueSize } from "@amqp/core/ports";
import type { ServiceBusExplorer } from "@amqp/servicebus";
import { toName } from "@amqp/translator";
import { Backlog, type Reading } from "./backlog.ts";
import { toClient } from "./clients.ts";
import { Losses } from "./losses.ts";
import { MAX_NAMED_QUEUES, type Trouble, trouble } from "./troubles.ts";

export const ENTITY_USES_TOPIC = "entity-uses";

type Broker = Pick<RunningBroker, "inspectors" | "entities" | "serviceBus">;
/** A queue that cannot be read now has no reading. */
type Read = readonly [Trouble["labels"], Omit<Reading, "at"> | undefined, Weigh?];
/** Finds the stream of a queue, and the average bytes of its messages. Absent for a queue whose growth has a limit. */
type Weigh = () => Promise<{ readonly stream: string | undefined; readonly bytes: number }>;

export class Backlogs {
  readonly #periodMs: number;
  /** By virtual host, and then by labels. */
  readonly #followed: Map<string, ReadonlyMap<string, Backlog>> = new Map();
  /** By virtual host. */
  readonly #losses: Map<string, Losses> = new Map();
  /** Of the backlogs that grow. */
  readonly #growths: WeakMap<Backlog, Pick<Trouble, "stream" | "growth">> = new WeakMap();

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
  }

  get troubles(): readonly Trouble[] {
    const longestFirst = [...this.#followed.values()]
      .flatMap((queues) => [...queues.values()].filter((each) => each.trouble !== undefined))
      .sort((one, other) => other.depth - one.depth)
      .flatMap((each) => (each.trouble === undefined ? [] : { ...each.trouble, ...this.#growths.get(each) }));
    const losses = [...this.#losses.values()].flatMap(({ troubles }) => troubles);
    return [...Map.groupBy([...longestFirst, ...losses], ({ kind }) => kind)].flatMap(([kind, all]) => {
      const more = all.length - MAX_NAMED_QUEUES;
      return more <= 0
        ? all
        : [
            ...all.slice(0, MAX_NAMED_QUEUES),
            trouble(
              kind,
              `This warning applies to ${more} more ${all[0]?.labels.exchange === undefined ? "queues" : "exchanges"}.`,
            ),
          ];
    });
  }

  /** See {@link Backlog.interrupt}. */
  interrupt(): void {
    for (const queues of this.#followed.values()) for (const backlog of queues.values()) backlog.interrupt();
  }

  /** Reads the backlogs. Never rejects: a stream that cannot be read is a trouble of its own. */
  async read(broker: Broker): Promise<void> {
    const unled = new Set(this.#followed.keys());
    for (const { vhost, stream, inspector } of broker.inspectors()) {
      if (inspector.leads !== true) continue;
      unled.delete(vhost);
      let gathering: Promise<readonly ConnectionReport[]> | undefined;
      const connections = (): Promise<readonly ConnectionReport[]> =>
        (gathering ??= inspector.connections().then(({ items }) => items));
      const queues = inspector.queues({ allowUncounted: true, isSample: true });
      const losses = this.#losses.get(vhost) ?? new Losses(vhost, this.#periodMs);
      this.#losses.set(vhost, losses);
      const parts = await Promise.all([
        queues.then(({ items }) => ofQueues(vhost, stream, inspector, items, connections)).catch(() => []),
        vhost === "/" ? ofEntities(broker, inspector, connections).catch(() => []) : [],
      ]);
      await this.#record(vhost, parts.flat());
      await queues.then(({ items }) => losses.read(inspector, items)).catch(() => undefined);
    }
    for (const vhost of unled) {
      this.#followed.delete(vhost);
      this.#losses.delete(vhost);
    }
  }

  async #record(vhost: string, all: readonly Read[]): Promise<void> {
    const growing: (readonly [Backlog, number, Weigh])[] = [];
    const [before, followed, at] = [this.#followed.get(vhost), new Map<string, Backlog>(), performance.now()];
    for (const [labels, reading, weigh] of all) {
      const key = JSON.stringify(labels);
      let backlog = before?.get(key);
      if (reading !== undefined) {
        // The messages of the first reading may be old. A queue that appears later was empty.
        const first = { ...reading, at, ...(before?.size && { ready: 0, unacked: 0 }) };
        backlog ??= new Backlog(labels, this.#periodMs, first);
        backlog.record({ ...reading, at });
        if (backlog.gain === undefined || weigh === undefined) this.#growths.delete(backlog);
        else growing.push([backlog, backlog.gain, weigh]);
      }
      if (backlog !== undefined) followed.set(key, backlog);
    }
    this.#followed.set(vhost, followed);
    for (const [backlog, gain, weigh] of growing) {
      const { stream, bytes = 0 } = (await weigh().catch(() => undefined)) ?? {};
      this.#growths.set(backlog, { stream, growth: gain * bytes });
    }
  }
}

async function ofQueues(
  vhost: string,
  stream: string | undefined,
  inspector: Inspector,
  all: readonly QueueReport[],
  readConnections: () => Promise<readonly ConnectionReport[]>,
): Promise<readonly Read[]> {
  // A stream queue keeps its messages whether they are read or not.
  const queues = all.filter(({ type }) => type !== "stream");
  const isConsumed = queues.some(({ consumers, unacked }) => consumers + unacked > 0);
  const [consumers, connections, held] = isConsumed
    ? await Promise.all([inspector.consumers().then(({ items }) => items), readConnections(), inspector.held?.()])
    : [[], []];
  const heldIn = Map.groupBy(held?.items ?? [], ({ queue }) => queue);
  let sizes: Promise<ReadonlyMap<string, QueueSize>> | undefined;
  const byId = new Map(connections.map((connection) => [connection.id, connection]));
  const byQueue = Map.groupBy(consumers, ({ queue }) => queue);
  const isParking = parkingIn(inspector, queues);
  return queues.map((queue) => {
    const { name, ready, unacked, counters } = queue;
    const labels = { vhost, queue: name };
    if (counters === undefined || Number.isNaN(ready)) return [labels, undefined];
    const clients = (byQueue.get(name) ?? [])
      .flatMap(({ connection: id, unacked = 0 }) => {
        const connection = byId.get(id);
        return connection === undefined ? [] : [{ connection, unacked }];
      })
      .sort((one, other) => byRedeliveries(one.connection, other.connection) || other.unacked - one.unacked)
      .map(({ connection }) => toClient(connection));
    const { delivered, redelivered, acknowledged } = counters;
    const totals = { delivered, redelivered, acknowledged, settled: delivered - unacked };
    const holders = (heldIn.get(name) ?? []).flatMap(
      ({ connection: id = "", channel, tag, count, oldest: [first] }) => {
        const connection = byId.get(id);
        if (connection === undefined || first === undefined) return [];
        return {
          key: `${id} ${channel} ${tag} ${first.sequence}`,
          client: toClient(connection),
          count,
          heldMs: first.heldMs,
        };
      },
    );
    const reading = {
      ready,
      unacked,
      consumers: queue.consumers,
      ...totals,
      clients,
      holders,
      isParking: isParking(queue),
      returns: counters.returns,
      isQuorum: queue.type === "quorum",
    };
    const weigh: Weigh = async () => {
      sizes ??= inspector.sizes?.(queues);
      return { stream, bytes: ((await sizes)?.get(name)?.storedBytes ?? 0) / (ready + unacked) };
    };
    const { maxLength, maxBytes, ttl } = queue.policy ?? {};
    return (maxLength ?? maxBytes ?? ttl) === undefined ? [labels, reading, weigh] : [labels, reading];
  });
}

function byRedeliveries(one: ConnectionReport, other: ConnectionReport): number {
  return other.traffic.redelivered - one.traffic.redelivered;
}

/** Dead letters wait for a person. In a retry queue, messages wait until they expire and are dead-lettered. */
function parkingIn(inspector: Inspector, queues: readonly QueueReport[]): (queue: QueueReport) => boolean {
  const deadLetterQueues = inspector.deadLetterQueues?.() ?? new Set();
  const consumed = new Set(queues.filter(({ consumers }) => consumers > 0).map(({ name }) => name));
  let consumedExchanges: ReadonlySet<string> | undefined;
  return ({ name, ready, consumers, policy: { deadLetter, ttl } = {} }) => {
    if (deadLetterQueues.has(name)) return true;
    if (deadLetter === undefined || consumers > 0 || ready === 0) return false;
    if (ttl !== undefined) return true;
    // Each message may have its own time to live. Such a queue dead-letters to a queue that is consumed.
    if (deadLetter.exchange === "") return consumed.has(deadLetter.key ?? "");
    consumedExchanges ??= new Set(
      inspector.bindings().flatMap(({ queue, exchange }) => (consumed.has(queue) ? exchange : [])),
    );
    return consumedExchanges.has(toName(deadLetter.exchange));
  };
}

async function ofEntities(
  broker: Broker,
  inspector: Inspector,
  readConnections: () => Promise<readonly ConnectionReport[]>,
): Promise<readonly Read[]> {
  const entities = await broker.entities();
  if (entities.length === 0) return [];
  const { items = [], missing = [] } = (await inspector.shared?.<EntityUse>(ENTITY_USES_TOPIC)) ?? {};
  const connections = items.some(({ receivers }) => receivers.length > 0) ? await readConnections() : [];
  const byPeer = new Map(connections.map((connection) => [connection.peer, connection]));
  const byPath = Map.groupBy(items, ({ path }) => path);
  let sizes: ReturnType<ServiceBusExplorer["sizes"]> | undefined;
  return entities.map(({ path, active, scheduled, deadLetter }) => {
    const labels = { entity: path };
    if (missing.length > 0) return [labels, undefined];
    const uses = byPath.get(path) ?? [];
    const sum = (name: Exclude<keyof EntityUse, "path" | "receivers" | "holders" | "returns">): number =>
      uses.reduce((all, use) => all + use[name], 0);
    const peers = uses.flatMap(({ receivers }) => receivers);
    const clients = peers
      .flatMap((peer) => byPeer.get(peer) ?? [])
      .sort(byRedeliveries)
      .map(toClient);
    const unacked = Math.min(active, sum("locked"));
    const totals = {
      delivered: sum("delivered"),
      redelivered: sum("redelivered"),
      acknowledged: sum("completed"),
      settled: sum("settled"),
      returns: uses.map(({ returns }) => returns).reduce(addCounts, undefined),
    };
    const holders = uses
      .flatMap((use) => use.holders ?? [])
      .flatMap(({ peer, count, sequence, heldMs }) => {
        const connection = byPeer.get(peer);
        return connection === undefined
          ? []
          : { key: `${peer} ${sequence}`, client: toClient(connection), count, heldMs };
      });
    const weigh: Weigh = async () => {
      sizes ??= broker.serviceBus?.explorer.sizes();
      const { stream, bytes = 0 } = (await sizes)?.get(path) ?? {};
      return { stream, bytes: bytes / (active + scheduled + deadLetter) };
    };
    return [
      labels,
      { ready: active - unacked, unacked, consumers: peers.length, ...totals, clients, holders, isParking: false },
      weigh,
    ];
  });
}
