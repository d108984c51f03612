/**
 * A real nats-server and topology for the queue's tests, with gateways that have only their queues. One site a test
 * file; each test takes names of its own.
 */

import { quietLog } from "@amqp/harness/fake.ts";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { until } from "@amqp/harness/patience.ts";
import { openBucket, type Queue, Topology } from "@amqp/topology";
import { antichain, implicitFilter, isFault, toFilters } from "@amqp/translator";
import { expect } from "vitest";
import { streamParts } from "../../src/host/gateway-options.ts";
import { JetStreamListeners } from "../../src/host/health.ts";
import { newBudgets } from "../../src/host/local-gateway.ts";
import { OwnerRegistry } from "../../src/leader/owners.ts";
import { type NatsJetStream, openJetStream } from "../../src/nats/jetstream.ts";
import type { JetStream, PublishSink } from "../../src/ports/jetstream.ts";
import type { SubscribeOptions, Subscriber } from "../../src/ports/virtual-host.ts";
import { SYSTEM_CLOCK } from "../../src/queue/clock.ts";
import { LocalQueues } from "../../src/queue/local-queues.ts";
import type { Peers } from "../../src/queue/queue-context.ts";
import { silentCodec } from "../codec.ts";

export { until };

const QUIET = quietLog;

export class Site {
  readonly #server: NatsServer;
  /** The live gateways, by id. */
  readonly cursors: Map<string, Cursor> = new Map();
  readonly owners = new OwnerRegistry((id) => this.cursors.has(id));
  /** The time that the queues see, while it stands still. */
  stoppedAt: number | undefined;
  lastId = 0;
  #busField: NatsJetStream | undefined;
  #topologyField: Topology | undefined;
  lease: boolean = true;
  restarts = 0;
  /** What the leader does about a missing consumer. */
  repair: () => Promise<undefined> = async () => undefined;

  private constructor(server: NatsServer) {
    this.#server = server;
  }

  static async open(): Promise<Site> {
    const site = new Site(await startNats());
    try {
      await site.#begin();
      return site;
    } catch (error) {
      await site.#server.stop();
      throw error;
    }
  }

  async #begin(): Promise<void> {
    const [publishing, delivering] = [await this.#server.connect(), await this.#server.connect()];
    const listener = new JetStreamListeners();
    listener.join({
      disconnected: () => {
        for (const cursor of this.cursors.values()) cursor.queues.connectionChanged();
      },
      reconnected: (restarted) => {
        this.restarts++;
        for (const cursor of this.cursors.values()) cursor.queues.connectionChanged(restarted);
      },
    });
    this.#busField = await openJetStream({
      publishing,
      delivering,
      stream: "AMQP",
      root: "amqp",
      log: QUIET,
      listener,
    });
    this.#topologyField = await Topology.open(await openBucket(delivering), { root: "amqp", lost: () => {} });
  }

  connect(): ReturnType<NatsServer["connect"]> {
    return this.#server.connect();
  }

  get js(): NatsJetStream {
    if (this.#busField === undefined) throw new Error("not open");
    return this.#busField;
  }

  get topology(): Topology {
    if (this.#topologyField === undefined) throw new Error("not open");
    return this.#topologyField;
  }

  async close(): Promise<void> {
    await Promise.all([...this.cursors.values()].map((cursor) => cursor.close().catch(() => undefined)));
    await this.topology.close();
    await this.js.close();
    await this.#server.stop();
  }

  /** kill -9 of NATS, and the same one again. Resolves when the gateway's side is back. */
  async crash(pause = 0): Promise<void> {
    const { restarts } = this;
    await this.#server.restart(pause);
    await until(() => this.restarts > restarts);
  }

  /** A queue, ready, with its cursor. */
  async declare(name: string): Promise<Queue> {
    const record = { durable: true, autoDelete: false, exclusive: null, type: "classic", arguments: "" } as const;
    const made = await this.topology.createQueue(name, { ...record, state: "making", from: 0, consumed: false });
    if (made === "conflict") throw new Error("conflict");
    await this.js.createConsumer({ queue: name, filters: [implicitFilter(name)], revision: 1, queueId: made.id });
    const ready = await this.topology.updateQueue(made, { state: "ready", from: await this.js.lastSequence() });
    if (ready === "conflict") throw new Error("conflict");
    return ready;
  }

  /** Binds on a direct exchange: the filter first, then the interval. */
  async bind(name: string, exchange: string, key: string): Promise<void> {
    await this.widen(name, exchange, key);
    await this.openInterval(name, exchange, key, await this.js.lastSequence());
  }

  async widen(name: string, exchange: string, key: string): Promise<void> {
    const filters = toFilters("direct", exchange, key);
    if (isFault(filters)) throw new Error(filters.text);
    const queueId = this.topology.queue(name)?.id ?? 0;
    const all = antichain([...this.topology.filters(name), ...filters]);
    await this.js.updateConsumer({ queue: name, filters: all, revision: 1, queueId });
  }

  async openInterval(
    queue: string,
    exchange: string,
    key: string,
    from: number,
    topology: Topology = this.topology,
  ): Promise<void> {
    const queueId = topology.queue(queue)?.id ?? 0;
    const present = topology.binding(queue, exchange, key, "");
    const intervals = [...(present?.intervals ?? []), { from, queueId, exchangeId: 1, kind: "direct" } as const];
    await topology.writeBinding({ queue, exchange, key, arguments: "" }, intervals, present);
  }

  /** Another gateway's mirror: the first one may be behind what is written through it. */
  async otherTopology(): Promise<Topology> {
    return Topology.open(await openBucket(await this.#server.connect()), { root: "amqp", lost: () => {} });
  }

  async unbind(queue: string, exchange: string, key: string): Promise<void> {
    const present = this.topology.binding(queue, exchange, key, "");
    const until = await this.js.lastSequence();
    const intervals = (present?.intervals ?? []).map((interval) => ({ until, ...interval }));
    await this.topology.writeBinding({ queue, exchange, key, arguments: "" }, intervals, present);
  }

  /** A gateway for that queue. `flaggedUpTo`: as a leader grants it after a crash. */
  cursor(name: string, flaggedUpTo = 0): Cursor {
    return new Cursor(this, name, this.js, flaggedUpTo);
  }

  cursorOn(name: string, js: JetStream): Cursor {
    return new Cursor(this, name, js, 0);
  }

  /** As if the process had died: nothing is handed back, and nobody remembers. */
  abandon(cursor: Cursor): void {
    if (!this.cursors.delete(cursor.id)) return;
    cursor.queues.leaseLost();
    for (const { queues } of this.cursors.values()) queues.gatewayExpired(cursor.id);
  }

  /** Messages whose bodies are the numbers from `first`; resolves when all are stored. */
  publish(
    subject: string,
    count: number,
    options: { readonly first?: number; readonly lifetime?: number } = {},
  ): Promise<void> {
    const { first = 0, lifetime } = options;
    return new Promise((resolve, reject) => {
      let left = count;
      const sink: PublishSink = {
        published: (_, outcome) => {
          if (outcome !== "stored") reject(new Error(outcome));
          if (--left === 0) resolve();
        },
      };
      for (let number = first; number < first + count; number++) {
        const properties = lifetime === undefined ? Buffer.alloc(2) : Buffer.from(String(lifetime).padStart(8, "0"));
        this.js.publish(subject, properties, [Buffer.from(String(number))], sink, number);
      }
    });
  }

  /** Nothing is left of it at NATS: neither ready nor delivered. */
  async expectEmpty(name: string): Promise<void> {
    for (const { queues } of this.cursors.values()) await queues.find(name)?.count();
    await this.js.settled(name);
    expect(await this.js.consumerState(name)).toMatchObject({ pending: 0, ackPending: 0 });
  }
}

/** One queue on one gateway. The gateways of a site reach each other within the process. */
export class Cursor {
  readonly id: string;
  readonly queues: LocalQueues;
  readonly #site: Site;
  readonly #record: Queue;
  #hasTimers = true;

  constructor(site: Site, name: string, jetstream: JetStream, flaggedUpTo: number) {
    const id = `gateway-${++site.lastId}`;
    this.id = id;
    this.#site = site;
    this.#record = site.topology.queue(name) as Queue;
    const peers: Peers = {
      origin: id,
      self: id,
      get holdsLease() {
        return site.lease && site.cursors.has(id);
      },
      get others() {
        return [...site.cursors.keys()].filter((other) => other !== id);
      },
      presentId: (other) => (site.cursors.has(other) ? other : undefined),
      untilReturned: async () => undefined,
      maxPayload: 1024 * 1024,
      send: (gateway, frame) => void setImmediate(() => site.cursors.get(gateway)?.queues.receive(frame)),
      own: async (claim) => ({ gateway: site.owners.claim(id, claim), flaggedUpTo }),
      handOver: async (claim, to) => site.owners.handOver(id, claim, to),
      summon: async (gateway, queue) => site.cursors.get(gateway)?.queues.summoned(queue),
      disown: async () => true,
      bequeath: async (handovers) => {
        while ((await site.topology.writeFleet({ handovers })) === "conflict");
      },
      recordSettled: async () => false,
      recordUnbounded: async () => 0,
      recordCrash: async () => undefined,
      suspectUpTo: async () => 0,
      repair: () => site.repair(),
      redeliver: async () => false,
      skip: async () => 0,
    };
    // In these tests a message's properties are its lifetime in eight digits, or two octets of zero.
    const expirationOf = (properties: Uint8Array) =>
      properties.length === 2 ? undefined : Number(Buffer.from(properties).toString());
    this.queues = new LocalQueues({
      jetstream,
      topology: site.topology,
      peers,
      clock: {
        ...SYSTEM_CLOCK,
        now: () => site.stoppedAt ?? Date.now(),
        after: (delayMs, task) => SYSTEM_CLOCK.after(delayMs, () => this.#hasTimers && task()),
      },
      ...streamParts(jetstream, QUIET),
      ...newBudgets(),
      discards: { record: () => undefined, forget: () => undefined },
      retryLater: () => Promise.reject(new Error("these tests have no delayed messages")),
      log: QUIET,
      codec: { ...silentCodec, expirationOf },
      deadLetters: { send: async () => true },
      profile: "hip",
    });
    site.cursors.set(id, this);
  }

  get queue() {
    return this.queues.of(this.#record);
  }

  get unackedCount(): number {
    return this.queue.deliveries.unacked.count;
  }

  /** No timer of the queue fires from now on, so an operation that waits for one never ends. */
  stopTimers(): void {
    this.#hasTimers = false;
  }

  subscribe(subscriber: Subscriber, options: SubscribeOptions) {
    return this.queue.subscribe(subscriber, options);
  }

  async get() {
    return (await this.queue.get()).delivery;
  }

  async ready(): Promise<number> {
    return (await this.queue.count()).messages;
  }

  purge(): Promise<number> {
    return this.queue.purge();
  }

  /** Resolves when a pull request waits in JetStream. */
  async pulling(): Promise<void> {
    await this.ready();
    await this.#site.js.consumerState(this.#record.name);
  }

  async close(): Promise<void> {
    if (this.#site.cursors.has(this.id)) await this.queues.close();
    this.#site.abandon(this);
  }
}
