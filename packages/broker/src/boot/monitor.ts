/**
 * A running broker's health, stream status and statistics. The gateway serves them; no port is opened here (HIP §7).
 */

import { discardTotals, type LocalVirtualHost, queueChurn } from "@amqp/core";
import { queueOfSubject, readWriteErrors, type StoredStream } from "@amqp/core/nats";
import {
  type Alarm,
  type DiscardTotal,
  followAlarms,
  type QueueReport,
  type ReplicatedQueues,
  type StreamState,
  splitConsumerName,
  type TrafficCounts,
} from "@amqp/core/ports";
import {
  type Deployment,
  fullSpaces,
  LATENCY_BOUNDS,
  Latencies,
  type LatencyCounts,
  type Requests,
} from "@amqp/jetstream/internal";
import { backgroundFailures } from "@amqp/jetstream/util";
import type { ConnectionStatistics, ProtocolName, Server } from "@amqp/protocols";
import type { EntityStatus, EntityStream, ServiceBus } from "@amqp/servicebus";
import { toName } from "@amqp/translator";
import { within } from "@amqp/util";

/** This process's counters, which are cheap to read. */
export interface BrokerStatistics extends ConnectionStatistics {
  /** The clients' traffic and open channels, links and consumers, by protocol. */
  readonly traffic: Readonly<Record<ProtocolName, TrafficCounts>>;
  /** The name that an administrator has given the cluster. */
  readonly clusterName?: string | undefined;
  /** Repeated failures of background tasks in this process, by task. */
  readonly backgroundFailures: Readonly<Record<string, number>>;
  /** The stalled queues, late messages and unavailable streams that this process has found. */
  readonly alarms: readonly Alarm[];
  /** The streams whose publishers this process refuses. `account` is `/` or a NATS account; `limit` names the limit. */
  readonly fullStreams: readonly {
    readonly account: string;
    readonly name: string;
    readonly queue?: { readonly vhost: string | undefined; readonly name: string } | undefined;
    readonly limit: string;
  }[];
  /** The size limits in bytes of the Service Bus streams, by name. */
  readonly serviceBusMaxBytes?: Readonly<Record<string, number | undefined>>;
  /** The bytes that those streams keep free for settlements, by name. */
  readonly serviceBusPrepaidBytes?: Readonly<Record<string, number>>;
  /** The queues that this process has declared, created and deleted as a topology leader. */
  readonly queueChurn: Readonly<Record<"declared" | "created" | "deleted", number>>;
  /** The messages that ended without a consumer in this process. */
  readonly discards: readonly DiscardTotal[];
  readonly latencies: {
    /** Upper bounds of the buckets of all three histograms, in seconds. */
    readonly bounds: readonly number[];
    /**
     * The time to store a message (sampling one publish at a time), to answer a no-wait pull, and to answer an API
     * call.
     */
    readonly publish: LatencyCounts;
    readonly pull: LatencyCounts;
    readonly api: LatencyCounts;
  };
}

/** A stream, with its topology if it has one, as this gateway sees them: others on the same bucket see the same. */
export interface StreamStatus {
  /** `/`, or the account of NATS whose stream it is. */
  readonly vhost: string;
  readonly stream: string;
  /** False for the Service Bus stream, whose messages are deleted individually and never trimmed. */
  readonly hasTopology: boolean;
  readonly messages: number;
  readonly octets: number;
  /** Its own limit, or what the account's limit leaves it. Undefined if there is neither. */
  readonly maxOctets: number | undefined;
  /** When its first message was stored, milliseconds since the epoch; undefined while it is empty. */
  readonly oldest: number | undefined;
  /** Whether this gateway is the virtual host's topology leader, which trims the stream. */
  readonly isLeader: boolean;
  /** On the leader: the consumer that needs the first message, as a rule a queue, so that the stream is not trimmed. */
  readonly heldBy: string | undefined;
  /**
   * On the shared stream: the durable queues and Service Bus entities of the deployment, if they are replicated or
   * limited.
   */
  readonly replicatedQueues?: { readonly count: number; readonly limit: number | undefined } | undefined;
}

/** The status of a virtual host that this gateway leads. Each virtual host has one leader. */
export interface VirtualHostStatus {
  readonly vhost: string;
  readonly exchanges: number;
  /** Queue counts may be two seconds old. `ready` is NaN for a queue that cannot be counted. */
  readonly queues: readonly QueueReport[];
}

/** A stream of the deployment, as the management API shows it. */
export interface StreamStorage extends StoredStream {
  /** `/`, or the NATS account that has the stream. */
  readonly account: string;
  /** The consumer that needs the first message, as a rule a queue. */
  readonly heldBy: { readonly vhost: string; readonly name: string } | undefined;
}

/** An open virtual host. */
interface Opened {
  readonly vhost: string;
  readonly stream: string;
  /** Whether the virtual host covers the whole stream and uses the gateway's own login. */
  readonly isWhole: boolean;
  /** Its stream is its own: a failure there does not make the gateway unready, or hide the other streams. */
  readonly isTenant: boolean;
  readonly virtualHost: LocalVirtualHost;
}

/** The registry of a broker's open parts. */
export class Monitored {
  readonly alarms: () => readonly Alarm[] = followAlarms();
  readonly latencies: Latencies = new Latencies();
  /** Reads the deployment's streams, by the root virtual host of each NATS account. */
  readonly storage: Map<string, () => Promise<readonly StoredStream[]>> = new Map();
  /** The deployment's names and its access to JetStream, by the root virtual host of each NATS account. */
  readonly deployments: Map<string, Deployment & { readonly requests: Requests }> = new Map();
  /** The replicated queues, by the root virtual host of each NATS account. */
  readonly replicatedQueues: Map<string, ReplicatedQueues> = new Map();
  /** With `AMQP_AUTH=nats`: the name of each account, by the connection that guards its streams. */
  readonly accounts: WeakMap<object, string> = new WeakMap();
  readonly #virtualHosts: Set<Opened> = new Set<Opened>();

  /** Returns a function that removes the entry. */
  add(opened: Opened): () => void {
    this.#virtualHosts.add(opened);
    return () => this.#virtualHosts.delete(opened);
  }

  get virtualHosts(): readonly Opened[] {
    return [...this.#virtualHosts];
  }

  /** The global parameter `cluster_name`, which the virtual host `/` stores. */
  get clusterName(): string | undefined {
    for (const { vhost, virtualHost } of this.#virtualHosts) {
      if (vhost !== "/") continue;
      const { parameters = [] } = virtualHost.settings;
      const stored = parameters.find(({ component, name }) => component === "" && name === "cluster_name");
      return typeof stored?.value === "string" ? stored.value : undefined;
    }
    return undefined;
  }

  get streams(): readonly Opened[] {
    return this.virtualHosts.filter(({ isWhole }) => isWhole);
  }
}

/** Shorter than the timeout of the probes that call the health check. */
const CHECK_TIMEOUT_MS = 2_000;
/** Covers the wait for a consumer without a leader, and then for a stream queue without one. */
const COUNT_TIMEOUT_MS = 5_000;
/** Health checks share their requests to NATS, since anyone who reaches the port can request them at any rate. */
const CHECK_CACHE_MS = 200;

export class Monitor {
  readonly #server: Server;
  readonly #monitored: Monitored;
  readonly #serviceBus: ServiceBus | undefined;
  #checked: { readonly at: number; readonly problems: Promise<readonly string[]> } | undefined;

  constructor(server: Server, monitored: Monitored, serviceBus: ServiceBus | undefined) {
    this.#server = server;
    this.#monitored = monitored;
    this.#serviceBus = serviceBus;
  }

  statistics(): BrokerStatistics {
    const { publish, pull, api } = this.#monitored.latencies;
    const latencies = { bounds: LATENCY_BOUNDS, publish: publish.counts, pull: pull.counts, api: api.counts };
    const stores = (this.#serviceBus?.streams ?? []).map(({ store }) => store);
    return {
      ...this.#server.statistics(),
      traffic: this.#server.traffic(),
      latencies,
      clusterName: this.#monitored.clusterName,
      backgroundFailures: backgroundFailures(),
      alarms: this.#monitored.alarms(),
      fullStreams: [...fullSpaces].map(({ limit, settings, stream }) => ({
        account: this.#monitored.accounts.get(stream.requests.connection.client) ?? "/",
        name: stream.name,
        queue: queueOfSubject(String(settings.subjects)),
        limit,
      })),
      serviceBusMaxBytes: Object.fromEntries(stores.map(({ stream, maxBytes }) => [stream, maxBytes])),
      serviceBusPrepaidBytes: Object.fromEntries(
        stores.map(({ stream, admission }) => [stream, admission.prepaidBytes]),
      ),
      discards: discardTotals(),
      queueChurn: { ...queueChurn },
    };
  }

  /** See `RunningBroker.problems`. */
  async problems(): Promise<readonly string[]> {
    const closed = this.#server.closedPorts.map((port) => `port ${port} is closed until clients can be served again`);
    const streams = this.#monitored.streams.filter(({ isTenant }) => !isTenant);
    const hasLapsed = streams.some(({ virtualHost }) => virtualHost.isConnected && !virtualHost.holdsLease);
    const lapsed = hasLapsed
      ? ["this gateway's lease has lapsed: it was disconnected from NATS, or had no CPU time"]
      : [];
    const now = performance.now();
    if (this.#checked === undefined || now - this.#checked.at > CHECK_CACHE_MS)
      this.#checked = { at: now, problems: this.#checkNats(streams) };
    // Several streams are on the same NATS servers.
    return [...new Set([...closed, ...lapsed, ...(await this.#checked.problems)])];
  }

  /** See `ManagedBroker.isAway`. */
  get isAway(): boolean {
    return this.#monitored.streams.some(({ isTenant, virtualHost }) => !isTenant && virtualHost.isAway);
  }

  /** See `ManagedBroker.streams`. */
  async streams(): Promise<readonly StreamStatus[]> {
    const streams = this.#monitored.streams.map(({ vhost, stream, isTenant, virtualHost }) =>
      readPart(isTenant, async () => {
        const state = await virtualHost.streamState();
        const replicatedQueues = this.#monitored.replicatedQueues.get(vhost)?.usage;
        const size = { ...sizeOf(state), oldest: state.oldest, replicatedQueues };
        return { vhost, stream, hasTopology: true, ...size, ...virtualHost.trimming };
      }),
    );
    const entities = (this.#serviceBus?.streams ?? []).map((each) =>
      readPart(each.isTenant, () => this.#ofEntities(each)),
    );
    const [found, limits] = await Promise.all([Promise.all([...streams, ...entities]), this.#accountLimits()]);
    return found.flat().map((status) => {
      const limit = (limits.get(status.vhost) ?? limits.get("/"))?.get(status.stream);
      return limit === undefined ? status : { ...status, maxOctets: Math.min(limit, status.maxOctets ?? limit) };
    });
  }

  /**
   * Returns, by account and stream, the size at which the stream fills its account. An account that does not answer is
   * left out.
   */
  async #accountLimits(): Promise<ReadonlyMap<string, ReadonlyMap<string, number | undefined>>> {
    const reading = [...this.#monitored.storage].map(async ([account, read]) => {
      const limited = (await withTimeout(read()).catch(() => [])).filter(({ limitedBy }) => limitedBy === "account");
      return [account, new Map(limited.map(({ name, maxBytes }) => [name, maxBytes]))] as const;
    });
    return new Map(await Promise.all(reading));
  }

  /** See `ManagedBroker.storage`. */
  async storage(account: string): Promise<readonly StreamStorage[]> {
    const stored = (await this.#monitored.storage.get(account)?.()) ?? [];
    return await Promise.all(
      stored.map(async (stream) => {
        const trimmed = this.#monitored.streams.filter((each) => each.stream === stream.name);
        // Every account has a stream of the same name.
        const own = account === "/" ? trimmed[0] : trimmed.find(({ vhost }) => vhost === account);
        const gateways = await own?.virtualHost.inspector.gateways();
        const consumer = gateways?.items.find(({ leads }) => leads)?.streamHeldBy;
        const { queue, tenant } = splitConsumerName(consumer ?? "");
        const vhost = tenant === undefined ? (own?.vhost ?? account) : toName(tenant);
        const heldBy = consumer === undefined ? undefined : { vhost, name: toName(queue) };
        const maxBytes = this.#serviceBus?.streams.find(({ store }) => store.stream === stream.name)?.store.maxBytes;
        const isLower = maxBytes !== undefined && maxBytes < (stream.maxBytes ?? Number.POSITIVE_INFINITY);
        return { ...stream, ...(isLower && { maxBytes, limitedBy: "stream" as const }), account, heldBy };
      }),
    );
  }

  /** See `ManagedBroker.writeErrors`. */
  async writeErrors(account: string, streams: readonly StreamStorage[]): Promise<ReadonlyMap<string, string>> {
    const deployment = this.#monitored.deployments.get(account);
    return deployment === undefined ? new Map() : await readWriteErrors(deployment.requests, streams);
  }

  /** See `ManagedBroker.entities`. */
  async entities(): Promise<readonly EntityStatus[]> {
    if (this.#serviceBus === undefined || !this.#leadsRoot) return [];
    const parts = this.#serviceBus.streams.map((each) => readPart(each.isTenant, () => each.status()));
    return (await Promise.all(parts)).flat(2);
  }

  /** See `ManagedBroker.led`. */
  async led(): Promise<readonly VirtualHostStatus[]> {
    const led = this.#monitored.virtualHosts.filter(({ virtualHost }) => virtualHost.trimming.isLeader);
    const parts = led.map(({ vhost, isTenant, virtualHost: { inspector } }) =>
      readPart(
        isTenant,
        async () => {
          const { items } = await inspector.queues({ allowUncounted: true });
          return { vhost, exchanges: inspector.exchanges().length, queues: items };
        },
        COUNT_TIMEOUT_MS,
      ),
    );
    return (await Promise.all(parts)).flat();
  }

  async #ofEntities({ store }: EntityStream): Promise<StreamStatus> {
    const place = { vhost: "/", stream: store.stream, hasTopology: false };
    const state = await store.state();
    const size = sizeOf({ ...state, maxBytes: Math.min(state.maxBytes, store.maxBytes ?? state.maxBytes) });
    // Its first message is nearly always the record of an entity.
    return { ...place, ...size, oldest: undefined, isLeader: this.#leadsRoot, heldBy: undefined };
  }

  /** The leader of the virtual host `/` also reports the Service Bus entities. */
  get #leadsRoot(): boolean {
    return this.#monitored.streams.some(({ vhost, virtualHost }) => vhost === "/" && virtualHost.trimming.isLeader);
  }

  async #checkNats(streams: readonly Opened[]): Promise<readonly string[]> {
    const serviceBus = this.#serviceBus;
    const found = await Promise.all([
      ...streams.map(findProblems),
      ...(serviceBus === undefined ? [] : [failureOf(`the stream ${serviceBus.stream}`, serviceBus.streamState())]),
    ]);
    return found.flat();
  }
}

/** A tenant's stream that does not answer is left out. */
async function readPart<T>(isTenant: boolean, read: () => Promise<T>, timeoutMs?: number): Promise<readonly T[]> {
  try {
    return [await withTimeout(read(), timeoutMs)];
  } catch (error) {
    if (isTenant) return [];
    throw error;
  }
}

function sizeOf({ messages, bytes, maxBytes }: StreamState): Pick<StreamStatus, "messages" | "octets" | "maxOctets"> {
  return { messages, octets: bytes, maxOctets: Number.isFinite(maxBytes) ? maxBytes : undefined };
}

async function findProblems({ stream, virtualHost }: Opened): Promise<readonly string[]> {
  if (!virtualHost.isConnected) return ["NATS is disconnected"];
  const failures = await Promise.all([
    failureOf(`the stream ${stream}`, virtualHost.streamState()),
    failureOf("the bucket of exchanges and queues", virtualHost.sync()),
  ]);
  return failures.flat();
}

function failureOf(what: string, read: Promise<unknown>): Promise<readonly string[]> {
  return withTimeout(read).then(
    () => [],
    (error: unknown) => [`${what} cannot be read: ${error instanceof Error ? error.message : error}`],
  );
}

async function withTimeout<T>(answer: Promise<T>, timeoutMs: number = CHECK_TIMEOUT_MS): Promise<T> {
  const answered = await within(timeoutMs, Promise.all([answer]));
  if (answered !== undefined) return answered[0];
  throw new Error(`JetStream does not answer within ${timeoutMs} ms`);
}
