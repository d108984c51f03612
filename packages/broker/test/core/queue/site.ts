/**
 * A real bus for the queue's tests: nats-server, the Bus on it, a topology, and cursors. One site a test file; each test
 * takes names of its own.
 */

import { openBucket, type Queue, Topology } from "@amqp/topology";
import { antichain, implicitFilter, isFault, toFilters } from "@amqp/translator";
import { expect } from "vitest";
import { until } from "../../../../../e2e/harness/patience.ts";
import { NatsServer } from "../../../../topology/test/nats-server.ts";
import type { JetStream, PublishSink } from "../../../src/core/ports/jetstream.ts";
import { Amendments } from "../../../src/core/queue/amendments.ts";
import { LocalQueue, type QueueOptions } from "../../../src/core/queue/queue.ts";
import { Trims } from "../../../src/core/queue/trims.ts";
import { type NatsJetStream, openJetStream } from "../../../src/nats/jetstream.ts";
import { silentCodec } from "../codec.ts";

export { until };

const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

export class Site {
  readonly #server: NatsServer;
  readonly #cursors: Set<LocalQueue> = new Set<LocalQueue>();
  #busField: NatsJetStream | undefined;
  #topologyField: Topology | undefined;
  lease: boolean = true;
  readonly trims: Trims = new Trims();
  restarts = 0;

  private constructor(server: NatsServer) {
    this.#server = server;
  }

  static async open(): Promise<Site> {
    const site = new Site(await NatsServer.start());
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
    this.#busField = await openJetStream({
      publishing,
      delivering,
      stream: "AMQP",
      root: "amqp",
      log: QUIET,
      listener: {
        disconnected: () => {
          for (const cursor of this.#cursors) cursor.disconnected();
        },
        reconnected: (restarted) => {
          this.restarts++;
          for (const cursor of this.#cursors) cursor.reconnected(restarted);
        },
        trimming: (isRunning) => this.trims.trimming(isRunning),
        full: () => {},
        writable: () => {},
      },
    });
    this.#topologyField = await Topology.open(await openBucket(delivering), { root: "amqp", lost: () => {} });
  }

  connect(): ReturnType<NatsServer["connect"]> {
    return this.#server.connect();
  }

  get bus(): NatsJetStream {
    if (this.#busField === undefined) throw new Error("not open");
    return this.#busField;
  }

  get topology(): Topology {
    if (this.#topologyField === undefined) throw new Error("not open");
    return this.#topologyField;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#cursors].map((cursor) => cursor.close().catch(() => undefined)));
    await this.topology.close();
    await this.bus.close();
    await this.#server.stop();
  }

  /** kill -9 of the bus, and the same one again. Resolves when the gateway's side is back. */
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
    await this.bus.createConsumer({ queue: name, filters: [implicitFilter(name)], revision: 1, queueId: made.id });
    const ready = await this.topology.updateQueue(made, { state: "ready", from: await this.bus.lastSequence() });
    if (ready === "conflict") throw new Error("conflict");
    return ready;
  }

  /** Binds on a direct exchange: the filter first, then the interval. */
  async bind(name: string, exchange: string, key: string): Promise<void> {
    await this.widen(name, exchange, key);
    await this.openInterval(name, exchange, key, await this.bus.lastSequence());
  }

  async widen(name: string, exchange: string, key: string): Promise<void> {
    const filters = toFilters("direct", exchange, key);
    if (isFault(filters)) throw new Error(filters.text);
    const queueId = this.topology.queue(name)?.id ?? 0;
    const all = antichain([...this.topology.filters(name), ...filters]);
    await this.bus.updateConsumer({ queue: name, filters: all, revision: 1, queueId });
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

  /** Another replica's mirror: the first one may be behind what is written through it. */
  async otherTopology(): Promise<Topology> {
    return Topology.open(await openBucket(await this.#server.connect()), { root: "amqp", lost: () => {} });
  }

  async unbind(queue: string, exchange: string, key: string): Promise<void> {
    const present = this.topology.binding(queue, exchange, key, "");
    const until = await this.bus.lastSequence();
    const intervals = (present?.intervals ?? []).map((interval) => ({ until, ...interval }));
    await this.topology.writeBinding({ queue, exchange, key, arguments: "" }, intervals, present);
  }

  cursor(name: string, options: Partial<QueueOptions> = {}): LocalQueue {
    return this.cursorOn(name, this.bus, options);
  }

  cursorOn(name: string, bus: JetStream, options: Partial<QueueOptions> = {}): LocalQueue {
    const cursor: LocalQueue = new LocalQueue(name, bus, this.topology, {
      codec: {
        ...silentCodec,
        // In these tests a message's properties are its lifetime in eight digits, or two octets of zero.
        expirationOf: (properties) =>
          properties.length === 2 ? undefined : Number(Buffer.from(properties).toString()),
      },
      deadLetters: { send: async () => true },
      trims: this.trims,
      log: { debug() {}, info() {}, warn() {}, error() {} },
      flaggedUpTo: 0,
      self: () => "self",
      holdsLease: () => this.lease,
      isAlone: () => true,
      hadOthers: () => false,
      lostOneLately: () => false,
      hasCreditElsewhere: async () => false,
      unackedElsewhere: async () => new Set(),
      acknowledgedElsewhere: async () => [],
      amendments: new Amendments(async () => undefined),
      discountElsewhere: async () => undefined,
      recover: async () => {
        while (!(await cursor.recover()));
        return cursor.highestDelivered;
      },
      flagRedelivered: async (queue, suspect) => {
        const record = this.topology.queue(queue);
        if (record !== undefined) await this.topology.updateQueue(record, { suspect });
      },
      ...options,
    });
    this.#cursors.add(cursor);
    return cursor;
  }

  /** As if the process had died: nothing is handed back, and nobody remembers. */
  abandon(cursor: LocalQueue): void {
    this.#cursors.delete(cursor);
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
        this.bus.publish(subject, properties, [Buffer.from(String(number))], sink, number);
      }
    });
  }

  /** Nothing is left of it at the bus: neither ready nor delivered. */
  async expectEmpty(name: string): Promise<void> {
    await this.bus.settled(name);
    expect(await this.bus.consumerState(name)).toMatchObject({ pending: 0, ackPending: 0 });
  }
}
