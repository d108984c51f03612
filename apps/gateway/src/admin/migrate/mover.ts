/**
 * Moves the messages of RabbitMQ's queues into the queues of the same names here. It keeps no state: a message leaves RabbitMQ only
 * after it is stored here, so a new run resumes an interrupted one.
 */
import type { BrokerManagement, RelayReceiver } from "@amqp/broker/internal";
import { localEndpoint } from "../../shovels/endpoint.ts";
import { Pump, type PumpStatus } from "../../shovels/pump.ts";
import { RemoteConnection, type RemoteEndpoint } from "../../shovels/remote.ts";
import type { AmqpUri } from "../../shovels/uri.ts";
import type { LiveQueue } from "./rabbitmq.ts";
import { consumersRemedy, labelOf } from "./report.ts";

const PREFETCH = 500;
const RETRY_DELAY_MS = 2_000;
/** Each queue has a channel, and RabbitMQ's `channel_max` can be as low as 128. */
const QUEUES_PER_CONNECTION = 100;

export interface MoverOptions {
  readonly broker: BrokerManagement;
  readonly uri: AmqpUri;
  /** What the broker at `uri` must call itself; undefined if the user has named the address. */
  readonly clusterName: string | undefined;
  /** Also takes messages from queues that have other consumers. */
  readonly isForced: boolean;
  changed(queue: string, status: PumpStatus): void;
}

export interface QueueProgress extends PumpStatus, Pick<LiveQueue, "vhost" | "name"> {
  /** On RabbitMQ, as of the latest poll. */
  readonly left: number;
  readonly hasConsumers: boolean;
}

interface Moving {
  readonly queue: LiveQueue;
  pump?: Pump;
  source?: { readonly endpoint: RemoteEndpoint; readonly receiver: RelayReceiver };
  ready: number;
  hasConsumers: boolean;
  isGone?: boolean;
}

export class Mover {
  readonly #options: MoverOptions;
  readonly #moving: Map<string, Moving> = new Map();
  readonly #connections: Map<string, Promise<RemoteConnection>> = new Map();
  readonly #closing: AbortController = new AbortController();
  #added = 0;

  constructor(options: MoverOptions) {
    this.#options = options;
  }

  /** Reads the queues on RabbitMQ. */
  get user(): string | undefined {
    return this.#options.uri.user;
  }

  has(queue: LiveQueue): boolean {
    return this.#moving.get(labelOf(queue))?.isGone === false;
  }

  /** Starts to move these queues, and stops with those that RabbitMQ no longer has. */
  async follow(queues: readonly LiveQueue[]): Promise<void> {
    const labels = new Set(queues.map(labelOf));
    for (const [label, moving] of this.#moving) {
      if (labels.has(label)) continue;
      Object.assign(moving, { isGone: true, ready: 0 });
      await moving.pump?.stop();
    }
    for (const queue of queues) if (!this.has(queue)) this.#start(queue);
  }

  /** Counts the messages that are left, and pauses a queue that has got other consumers. */
  async poll(): Promise<void> {
    await Promise.allSettled(
      [...this.#moving.values()].map(async (moving) => {
        const { source } = moving;
        if (source === undefined) return;
        const refusal = await this.#count(moving, source.endpoint, 1);
        if (refusal !== undefined) source.receiver.failed(refusal);
      }),
    );
  }

  get progress(): readonly QueueProgress[] {
    return [...this.#moving.values()].flatMap(({ queue: { vhost, name }, pump, ready, hasConsumers, isGone }) => {
      if (pump === undefined) return [];
      const status = isGone ? { ...pump.status, state: "running" as const, reason: undefined } : pump.status;
      return { vhost, name, ...status, left: ready + status.pending, hasConsumers };
    });
  }

  /** Finishes the batches that are under way. */
  async close(): Promise<void> {
    const all = [...this.#moving.values()];
    await Promise.all(all.map(({ pump }) => pump?.stop()));
    this.#closing.abort();
    await Promise.allSettled([...this.#connections.values()].map(async (connection) => (await connection).close()));
  }

  #start(queue: LiveQueue): void {
    const { broker, changed } = this.#options;
    const { vhost, name } = queue;
    const group = Math.floor(this.#added++ / QUEUES_PER_CONNECTION);
    const moving: Moving = { queue, ready: queue.messages ?? 0, hasConsumers: false, isGone: false };
    this.#moving.set(labelOf(queue), moving);
    moving.pump = new Pump({
      openSource: async (lost) => (await this.#connect(vhost, group)).endpoint(lost, false),
      prepareSource: async (source, receiver) => {
        const endpoint = source as RemoteEndpoint;
        const refusal = await this.#count(moving, endpoint, 0);
        if (refusal !== undefined) throw refusal;
        await endpoint.consume(name, { prefetch: PREFETCH, arguments: {} }, receiver);
        moving.source = { endpoint, receiver };
        return Number.POSITIVE_INFINITY;
      },
      openDestination: async () => {
        const management = await broker.manage(vhost);
        if (management === undefined) throw new Error("its virtual host does not exist here");
        return localEndpoint(management);
      },
      prepareDestination: (destination) => destination.ensureQueue(name, undefined),
      // Only this queue gets the message, but its consumers see the exchange and key that they dispatch on.
      address: ({ properties, body, ...origin }) => ({
        exchange: "",
        routingKey: name,
        mandatory: true,
        properties,
        body,
        origin,
      }),
      reconnectDelayMs: RETRY_DELAY_MS,
      changed: (status) => changed(labelOf(queue), status),
    });
  }

  /** Returns the refusal if the queue has more consumers than the `own` ones. */
  async #count(moving: Moving, endpoint: RemoteEndpoint, own: number): Promise<Error | undefined> {
    const { messages, consumers } = await endpoint.count(moving.queue.name);
    moving.ready = messages;
    moving.hasConsumers = consumers > own && !this.#options.isForced;
    return moving.hasConsumers ? new Error(consumersRemedy(consumers - own)) : undefined;
  }

  async #connect(vhost: string, group: number): Promise<RemoteConnection> {
    const key = `${group} ${vhost}`;
    const opening = this.#connections.get(key) ?? this.#open(vhost);
    this.#connections.set(key, opening);
    try {
      const connection = await opening;
      if (connection.failure !== undefined) throw connection.failure;
      return connection;
    } catch (error) {
      if (this.#connections.get(key) === opening) this.#connections.delete(key);
      throw error;
    }
  }

  async #open(vhost: string): Promise<RemoteConnection> {
    const { uri, clusterName } = this.#options;
    const connection = await RemoteConnection.open({ ...uri, vhost }, "amqp-gateway migrate", this.#closing.signal);
    if (clusterName === undefined || connection.clusterName === clusterName) return connection;
    // With mapped ports, the reported one can belong to another broker, even to this one.
    await connection.close();
    throw new Error(`another broker answers at ${uri.shown}: name RabbitMQ's address in --amqp-url`);
  }
}
