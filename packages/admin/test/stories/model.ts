// A broker in memory on a simulated clock, which reports what a gateway's inspector would. It counts with the gateway's
// own classes.
import type { ManagedBroker } from "@amqp/broker/managed";
import { Clients, QueueTraffic } from "@amqp/core";
import { LOOP_RETURNS, type Mute, type RefusalName, refuse } from "@amqp/core/ports";
import { fake, real } from "@amqp/harness/fake.ts";
import { keyMatches, toWord } from "@amqp/translator";
import { NatsModel } from "./nats-model.ts";

export interface QueueOptions {
  readonly type?: "classic" | "quorum" | "entity";
  readonly ttl?: number;
  readonly deadLetter?: { readonly exchange: string; readonly key?: string };
  readonly keepsDeadLetters?: boolean;
  readonly maxLength?: number;
  readonly deliveryLimit?: number;
  readonly expires?: number;
  readonly exclusive?: boolean;
}

export interface Job {
  /** Counts the messages that were published with its key, from 1. */
  readonly id: number;
  /** Counts its deliveries, from 1. */
  readonly attempt: number;
  settle(outcome: "complete" | "requeue" | "release" | "discard" | "defer"): void;
}

export interface Worker {
  close(): void;
  addPrefetch(count: number): void;
}

export type Handler = (job: Job, worker: Worker) => void;

/** A queue redelivers at most this often in a second. */
const ROUNDS_PER_SECOND = 5;

interface Message {
  readonly id: number;
  readonly key: string;
  readonly deaths: number;
  attempt: number;
}
type Stored = Message & { sequence: number; at: number; deliveryCount: number; releases: number; holder?: Consumer };
type Consumer = Worker & {
  connection: string;
  channel: number;
  tag: string;
  prefetch: number;
  added: number;
  handle: Handler;
  held: Set<Stored>;
};

class Queue {
  readonly ready: Stored[] = [];
  readonly consumers: Set<Consumer> = new Set();
  readonly discards: Record<string, number> = {};
  readonly deadLettered: Record<string, number> = {};
  readonly name: string;
  readonly options: QueueOptions;
  readonly traffic: QueueTraffic;
  readonly limit: number | undefined;
  waiting: { count: number; key: string } | undefined;
  deferred: number = 0;

  constructor(name: string, options: QueueOptions) {
    this.name = name;
    this.options = options;
    this.traffic = new QueueTraffic({ isQuorum: options.type === "quorum" });
    this.limit = options.deliveryLimit ?? { classic: undefined, quorum: 20, entity: 9 }[options.type ?? "classic"];
  }

  get unacked(): number {
    return [...this.consumers].reduce((sum, { held }) => sum + held.size, 0);
  }
}

/** Times are in seconds. */
export class Model {
  now: number = 0;
  readonly nats: NatsModel = new NatsModel();
  readonly #queues: Map<string, Queue> = new Map();
  readonly #exchanges: Map<string, "direct" | "topic" | "fanout"> = new Map();
  #bindings: { exchange: string; target: string; key: string; isToQueue: boolean }[] = [];
  readonly #timers: Map<number, (() => void)[]> = new Map();
  readonly #ids: Map<string, number> = new Map();
  readonly #losses: Map<string, { count: number }> = new Map();
  readonly #mutes: Mute[] = [];
  readonly #clients: Clients = new Clients({ record() {}, forget() {} });
  readonly #client = this.#clients.open(fake({ describe: () => describe("app"), consumers: () => [] }));
  #serial: number = 0;
  #channels: number = 1;

  after(seconds: number, run: () => void): void {
    this.#timers.set(this.now + seconds, [...(this.#timers.get(this.now + seconds) ?? []), run]);
  }

  every(seconds: number, run: () => void): void {
    this.after(seconds, () => {
      this.every(seconds, run);
      run();
    });
  }

  queue(name: string, options: QueueOptions = {}): void {
    this.#queues.set(name, new Queue(name, options));
  }

  deleteQueue(name: string): void {
    this.#queues.delete(name);
    this.#bindings = this.#bindings.filter(({ target, isToQueue }) => !isToQueue || target !== name);
  }

  /** Declares an exchange, and binds queues or exchanges to it, each with its key. */
  exchange(
    exchange: string,
    kind: "direct" | "topic" | "fanout",
    targets: Readonly<Record<string, string>> = {},
  ): void {
    this.#exchanges.set(exchange, kind);
    for (const [target, key] of Object.entries(targets))
      this.#bindings.push({ exchange, target, key, isToQueue: this.#queues.has(target) });
  }

  publish(exchange: string, key: string, count: number = 1): void {
    const route = { exchange: exchange && toWord("exchange", exchange), routingKey: key };
    for (let index = 0; index < count; index++) {
      const id = (this.#ids.get(key) ?? 0) + 1;
      this.#ids.set(key, id);
      this.#client.countPublish(route, 1);
      if (!this.#route(exchange, { id, key, attempt: 0, deaths: 0 })) this.#client.countUnroutable(route, {});
    }
  }

  /** Sends a message to a Service Bus topic that no rule matches. */
  miss(topic: string): void {
    this.#lose({ kind: "entity", name: topic, reason: "unroutable", outcome: "dropped" });
  }

  refuse(name: RefusalName, { queue = "work", isProbe = false } = {}): void {
    this.#client.refused({ ...refuse(name, { queue, exchange: queue }), isProbe });
  }

  openChannels(count: number): void {
    this.#channels += count;
  }

  mute(mute: Omit<Mute, "id">): void {
    this.#mutes.push(real({ ...mute, id: 0 }));
  }

  consume(name: string, prefetch: number, handle: Handler): Worker {
    const queue = this.#queues.get(name) as Queue;
    const consumer: Consumer = {
      ...{ connection: `worker-${++this.#serial}`, channel: 1, tag: "", prefetch, added: 0, handle, held: new Set() },
      addPrefetch: (count) => {
        consumer.added += count;
      },
      close: () => {
        queue.consumers.delete(consumer);
        for (const message of [...consumer.held].reverse()) this.#settle(queue, consumer, message, "requeue", "closed");
      },
    };
    queue.consumers.add(consumer);
    return consumer;
  }

  /** Takes one message with `basic.get`. */
  get(name: string, handle: Handler): void {
    const queue = this.#queues.get(name) as Queue;
    const worker = this.consume(name, 1, handle);
    if (queue.ready.length > 0) queue.traffic.got++;
    this.#deliver(queue);
    worker.close();
  }

  /** Lets one second pass. */
  tick(): void {
    for (const run of this.#timers.get(++this.now) ?? []) run();
    for (const queue of this.#queues.values()) {
      const {
        ready,
        options: { ttl = Number.POSITIVE_INFINITY, maxLength = Number.POSITIVE_INFINITY },
      } = queue;
      while (ready[0] && 1000 * (this.now - ready[0].at) >= ttl) this.#die(queue, ready.shift() as Stored, "expired");
      for (let round = 0; round < ROUNDS_PER_SECOND && ready.length > 0; round++) this.#deliver(queue);
      while (ready.length > maxLength) this.#die(queue, ready.shift() as Stored, "maxlen");
    }
  }

  #deliver(queue: Queue): void {
    const calls: (() => void)[] = [];
    // A consumer that gets a message moves to the end of the set, where the loop meets it again.
    for (const consumer of queue.consumers) {
      const hasRoom = consumer.prefetch === 0 || consumer.held.size < consumer.prefetch + consumer.added;
      const next = hasRoom ? queue.ready.shift() : undefined;
      if (next === undefined) continue;
      const message = { ...next, attempt: next.attempt + 1, at: this.now, holder: consumer };
      queue.consumers.delete(consumer);
      queue.consumers.add(consumer);
      consumer.held.add(message);
      queue.traffic.countDelivery(message.deliveryCount + message.releases > 0);
      const { id, attempt } = message;
      const job: Job = { id, attempt, settle: (outcome) => this.#settle(queue, consumer, message, outcome) };
      calls.push(() => consumer.held.has(message) && consumer.handle(job, consumer));
    }
    for (const call of calls) call();
  }

  #settle(
    queue: Queue,
    consumer: Consumer,
    message: Stored,
    outcome: Parameters<Job["settle"]>[0],
    returnCause?: "closed",
  ): void {
    if (!consumer.held.delete(message)) return;
    queue.traffic.countSettlement(
      returnCause ? { ...message, returnCause } : message,
      outcome === "defer" ? "discard" : outcome,
    );
    if (outcome === "defer") queue.deferred++;
    if (outcome === "discard") this.#die(queue, message, "rejected");
    if (outcome !== "release" && outcome !== "requeue") return;
    message[outcome === "release" ? "releases" : "deliveryCount"]++;
    if (message.deliveryCount > (queue.limit ?? Number.POSITIVE_INFINITY)) this.#die(queue, message, "delivery_limit");
    else queue.ready.unshift(message);
  }

  #die(queue: Queue, message: Stored, reason: string): void {
    const { deadLetter, keepsDeadLetters, type } = queue.options;
    const key = deadLetter?.key ?? message.key;
    const deaths = message.deaths + Number(reason === "rejected");
    if (reason === "rejected" && deaths > LOOP_RETURNS) queue.traffic.looped++;
    const isKept = type === "entity" || (deadLetter && this.#route(deadLetter.exchange, { ...message, key, deaths }));
    if (!isKept && keepsDeadLetters) {
      queue.waiting = { count: (queue.waiting?.count ?? 0) + 1, key };
      return;
    }
    const counts = isKept ? queue.deadLettered : queue.discards;
    counts[reason] = (counts[reason] ?? 0) + 1;
    if (isKept || deadLetter === undefined) return;
    const outcome = this.#reach(deadLetter.exchange, key) ? "dead_letter_unroutable" : "dead_letter_exchange_missing";
    this.#lose({ kind: "queue", name: queue.name, reason, outcome, routingKey: key });
  }

  #lose(discard: Readonly<Record<string, string>>): void {
    const key = JSON.stringify(discard);
    const loss = { ...discard, time: Date.now(), count: (this.#losses.get(key)?.count ?? 0) + 1 };
    this.#losses.set(key, loss);
  }

  #reach(exchange: string, key: string): readonly string[] | undefined {
    if (exchange === "") return this.#queues.has(key) ? [key] : [];
    const kind = this.#exchanges.get(exchange);
    const own = kind && this.#bindings.filter((each) => each.exchange === exchange && keyMatches(kind, each.key, key));
    return own?.flatMap(({ target, isToQueue }) => (isToQueue ? target : (this.#reach(target, key) ?? [])));
  }

  #route(exchange: string, { id, key, attempt, deaths }: Message): boolean {
    const names = this.#reach(exchange, key) ?? [];
    for (const name of names)
      this.#queues.get(name)?.ready.push({
        id,
        key,
        attempt,
        deaths,
        sequence: ++this.#serial,
        at: this.now,
        deliveryCount: 0,
        releases: 0,
      });
    return names.length > 0;
  }

  #holdersOf({ name, consumers, traffic }: Queue): readonly object[] {
    return [...consumers].flatMap(({ connection, channel, tag, held }) => {
      const [first] = held;
      if (first === undefined) return [];
      const oldest = { sequence: first.sequence, heldMs: 1000 * (this.now - first.at) };
      return {
        queue: name,
        connection,
        peer: connection,
        channel,
        tag,
        count: held.size,
        oldest: [oldest],
        session: undefined,
        ...oldest,
        ...traffic.progressOf([...held]),
      };
    });
  }

  /** The parts of a `ManagedBroker` that the health check reads, as of now. */
  toBroker(): ManagedBroker {
    const all = [...this.#queues.values()];
    const entities = all.filter(({ options }) => options.type === "entity");
    const queues = all.filter((each) => !entities.includes(each));
    const consumers = all.flatMap(({ name, consumers }) =>
      [...consumers].map(({ connection, added }) => ({
        queue: name,
        connection,
        number: 1,
        addedPrefetch: added,
        unacked: 0,
      })),
    );
    // The stories read millions of these items' fields, which would be slow through a proxy.
    const gather =
      <Item>(items: readonly Item[]) =>
      async () => ({ items: real(items), missing: [] });
    this.#clients.takeKeySample();
    const inspector = {
      leads: true,
      nats: this.nats.toInspector(),
      mutes: () => this.#mutes,
      idOf: () => 0,
      exchanges: () => [...this.#exchanges].map(([name, kind]) => ({ name, kind, alternate: undefined })),
      bindings: (queue?: string) =>
        this.#bindings.flatMap((each) =>
          each.isToQueue && each.target === queue ? { arguments: "", ...each, queue: each.target } : [],
        ),
      exchangeBindings: () =>
        this.#bindings.flatMap(({ exchange, target, key, isToQueue }) =>
          isToQueue ? [] : { source: exchange, destination: target, key, arguments: "" },
        ),
      queuesFor: async (exchange: string, key: string) => this.#reach(exchange, key),
      queues: gather(queues.map(toReport)),
      gateways: gather([
        {
          id: "gateway",
          refusals: this.#clients.refusals.all,
          host: "",
          pid: 0,
          openFiles: undefined,
          maxFiles: undefined,
        },
      ]),
      connections: gather([
        { ...describe("app"), channels: this.#channels },
        ...consumers.map(({ connection }) => describe(connection)),
      ]),
      channels: gather(consumers),
      consumers: gather(consumers),
      held: gather(queues.flatMap((queue) => this.#holdersOf(queue))),
      discardCounts: gather([...this.#losses.values()]),
      publishes: gather(
        [...this.#clients.publishes].map(([exchange, { published, queued, dropped, returned }]) => ({
          exchange,
          queued: queued.read(),
          returned: returned.read(),
          ...published.read(),
          dropped: dropped.read(),
        })),
      ),
      takePublishedKeys: gather(this.#clients.keySample),
      shared: gather(entities.map((queue) => ({ ...toUse(queue), holders: this.#holdersOf(queue) }))),
      share: () => undefined,
      limits: { maxConnections: undefined, maxQueues: undefined },
      sizes: async () => new Map(),
    };
    return fake({
      inspectors: () => [{ vhost: "/", inspector, stream: undefined }],
      entities: async () => entities.map(toStatus),
      deferredIn: async (path: string) => this.#queues.get(path)?.deferred ?? 0,
      serviceBus: undefined,
      users: undefined,
      manage: async () => undefined,
    });
  }
}

function describe(id: string): object {
  return {
    id,
    user: "app",
    peer: id,
    clientProperties: { connection_name: id, product: undefined },
    traffic: { redelivered: 0 },
    channels: 1,
    channelMax: 2_047,
  };
}

function toReport({
  name,
  options,
  limit,
  ready,
  unacked,
  consumers,
  waiting,
  traffic,
  discards,
  deadLettered,
}: Queue): object {
  return {
    name,
    type: options.type ?? "classic",
    exclusive: options.exclusive,
    policy: real({ ...options, deliveryLimit: limit }),
    applied: { definition: {}, declared: real(options) },
    ready: ready.length,
    unacked,
    consumers: consumers.size,
    waitingDeadLetters: waiting,
    counters: {
      ...traffic,
      removed: 0,
      returns: real({ ...traffic.returns }),
      discards: real({ ...discards }),
      deadLettered: real({ ...deadLettered }),
    },
    autoDelete: false,
  };
}

function toStatus({
  name,
  ready,
  unacked,
  deferred,
  deadLettered: { rejected = 0, delivery_limit: spent = 0 },
}: Queue): object {
  return { path: name, active: ready.length + unacked + deferred, deadLetter: rejected + spent, scheduled: 0 };
}

function toUse({ name, traffic, unacked, consumers }: Queue): object {
  const receivers = [...consumers].map(({ connection }) => connection);
  return {
    ...traffic,
    path: name,
    returns: real({ ...traffic.returns }),
    completed: traffic.acknowledged,
    settled: traffic.delivered - unacked,
    locked: unacked,
    receivers,
  };
}
