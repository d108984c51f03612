/** The JetStream consumers that queues are: their configuration (HIP §2), and their state as core/ reads it. */

import type { ConsumerConfig, ConsumerInfo, LeaseCheck } from "@amqp/jetstream/internal";
import {
  Code,
  canPurge,
  LEADERLESS_TIMEOUT_MS,
  type Stream,
  toFilters,
  unless,
  untilCreated,
} from "@amqp/jetstream/internal";
import { fittedName, isHashedName } from "@amqp/jetstream/util";
import { forEachConcurrently } from "@amqp/util";
import type { ConsumerSpec, ConsumerState, CreatedConsumer } from "../ports/jetstream.ts";

const SECOND_NS = 1_000_000_000;
/** The consumers' ack wait, as HIP §2 specifies it. */
const ACK_WAIT_NS: number = 300 * SECOND_NS;
const QUEUE_ID_KEY = "amqp-queue-id";
/** The whole name, if the consumer's own is hashed. */
const QUEUE_KEY = "amqp-queue";
const REVISION_KEY = "amqp-revision";
const DURABLE_KEY = "amqp-durable";
const NAME_CONCURRENCY = 512;

/** The state of a consumer without a leader. */
const LEADERLESS_STATE: Omit<ConsumerState, "queue"> = {
  filters: [],
  revision: 0,
  queueId: 0,
  pending: 0,
  ackPending: 0,
  ackFloor: 0,
  delivered: 0,
  deliveredSequence: 0,
  isLeaderless: true,
};

export class QueueConsumers {
  readonly #stream: Stream;
  /** The whole names of the consumers whose own are hashed. */
  readonly #wholeNames: Map<string, string> = new Map();

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  async create(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<CreatedConsumer> {
    const { consumers, requests, name } = this.#stream;
    const info = await consumers.create(toConfig(spec), {
      isMisplaced: async ({ delivered }) =>
        (spec.deliversAll === true && delivered.consumer_seq > 0) ||
        (await this.#stream.isBeyondEnd(delivered.stream_seq)),
      leaseCheck,
    });
    const made = toState(info);
    if (!requests.isClustered) return made.deliveredSequence > 0 ? { made } : { made, from: made.delivered };
    if (spec.isInMemory === true) return { made, server: info.cluster?.leader };
    await untilCreated(requests, name, info.name, info);
    return { made };
  }

  /** The spec has to repeat the consumer's start and storage, which cannot change. */
  async update(spec: ConsumerSpec, leaseCheck?: LeaseCheck, inbox?: string): Promise<boolean> {
    // Create-or-update would bring a deleted queue back.
    const updating = this.#stream.consumers.put(toConfig(spec), "update", { leaseCheck, inbox });
    return (await unless(updating, Code.consumerDoesNotExist, Code.consumerNotFound)) !== undefined;
  }

  async state(queue: string, isInMemory: boolean = false): Promise<ConsumerState | undefined> {
    const { consumers, requests } = this.#stream;
    const info = await consumers.info(queue, isInMemory && requests.isClustered ? LEADERLESS_TIMEOUT_MS : undefined);
    return info && toState(info);
  }

  /** Every durable consumer that exists throughout the call. */
  async durable(offline: readonly string[] = []): Promise<readonly ConsumerState[]> {
    const unasked = new Set(offline.map(fittedName));
    const all = await this.#stream.consumers.durable((name) => unasked.has(name));
    return [...all].map(([name, info]) => this.#toListed(name, info));
  }

  /** Reads a consumer's state, even while it has no leader. Undefined if there is none, or it is not durable. */
  async stateOrLeaderless(name: string): Promise<ConsumerState | undefined> {
    const info = await this.#stream.consumers.infoOrLeaderless(name);
    return info && this.#toListed(name, info);
  }

  #toListed(name: string, info: ConsumerInfo | "leaderless"): ConsumerState {
    if (info === "leaderless") return { ...LEADERLESS_STATE, queue: this.#wholeNames.get(name) ?? name };
    if (isHashedName(info.name)) this.#wholeNames.set(info.name, queueOf(info));
    // A list of states names no version. It is read only from a single server, whose version the stream reports.
    return this.#stream.requests.isClustered
      ? { ...toState(info), canPurge: canPurge(info.config.metadata) }
      : toState(info);
  }

  async names(): Promise<readonly string[]> {
    const names = new Set(await this.#stream.consumers.names());
    for (const name of this.#wholeNames.keys()) if (!names.has(name)) this.#wholeNames.delete(name);
    await forEachConcurrently([...names].filter(isHashedName), NAME_CONCURRENCY, (name) => this.wholeName(name));
    return [...names].map((name) => this.#wholeNames.get(name) ?? name);
  }

  /** Reverses {@link fittedName}. A consumer that does not answer keeps its hashed name, which no queue has. */
  async wholeName(consumer: string): Promise<string> {
    const known = this.#wholeNames.get(consumer) ?? consumer;
    return isHashedName(known) ? ((await this.stateOrLeaderless(known))?.queue ?? known) : known;
  }
}

function toConfig(spec: ConsumerSpec): ConsumerConfig {
  const name = fittedName(spec.queue);
  if (spec.outlet !== undefined) return toOutletConfig(name, spec.filters, spec.outlet);
  return {
    name,
    durable_name: name,
    ack_policy: "explicit",
    ack_wait: spec.ackWaitMs === undefined ? ACK_WAIT_NS : spec.ackWaitMs * 1_000_000,
    deliver_policy: spec.deliversAll === true ? "all" : "new",
    ...(spec.startsAbove !== undefined && { deliver_policy: "by_start_sequence", opt_start_seq: spec.startsAbove + 1 }),
    replay_policy: "instant",
    max_ack_pending: -1,
    max_deliver: -1,
    ...toFilters(spec.filters),
    ...(spec.isInMemory === true ? { num_replicas: 1, mem_storage: true } : {}),
    metadata: {
      [QUEUE_ID_KEY]: String(spec.queueId),
      [REVISION_KEY]: String(spec.revision),
      ...(spec.isInMemory === true && spec.isDurable === true && { [DURABLE_KEY]: "true" }),
      ...(name !== spec.queue && { [QUEUE_KEY]: spec.queue }),
    },
  };
}

function toOutletConfig(
  name: string,
  filters: readonly string[],
  { expires, deliverSubject }: NonNullable<ConsumerSpec["outlet"]>,
): ConsumerConfig {
  return {
    name,
    durable_name: name,
    deliver_policy: "new",
    ...toFilters(filters),
    ...(expires !== undefined && { inactive_threshold: expires * SECOND_NS }),
    ...(deliverSubject === undefined
      ? { ack_policy: "explicit" }
      : { ack_policy: "flow_control", deliver_subject: deliverSubject, flow_control: true, idle_heartbeat: SECOND_NS }),
  };
}

function queueOf({ name, config }: ConsumerInfo): string {
  const queue = config.metadata?.[QUEUE_KEY];
  return queue !== undefined && fittedName(queue) === name ? queue : name;
}

/** The consumer as an update has left it; undefined if NATS refused the update. */
export function parseUpdated(answer: string): ConsumerState | undefined {
  const info = JSON.parse(answer) as ConsumerInfo;
  return "error" in info ? undefined : toState(info);
}

export function toState(info: ConsumerInfo): ConsumerState {
  const { config, delivered, ack_floor: floor, num_ack_pending: ackPending } = info;
  // The difference of consumer sequences includes redeliveries; that of stream sequences includes other queues'
  // messages.
  const above = Math.min(delivered.consumer_seq - floor.consumer_seq, delivered.stream_seq - floor.stream_seq);
  return {
    queue: queueOf(info),
    filters: config.filter_subjects ?? (config.filter_subject === undefined ? [] : [config.filter_subject]),
    revision: Number(config.metadata?.[REVISION_KEY] ?? 0),
    queueId: Number(config.metadata?.[QUEUE_ID_KEY] ?? 0),
    ...(config.mem_storage === true && { isInMemory: true, server: info.cluster?.leader }),
    ...(config.metadata?.[DURABLE_KEY] === "true" && { isDurable: true }),
    ...(config.deliver_policy === "all" && { deliversAll: true }),
    ...(config.opt_start_seq !== undefined && { startsAbove: config.opt_start_seq - 1 }),
    ...(config.ack_wait !== undefined && config.ack_wait !== ACK_WAIT_NS && { ackWaitMs: config.ack_wait / 1_000_000 }),
    ...(config.metadata?.[QUEUE_ID_KEY] === undefined && {
      isRead: info.push_bound === true || Boolean(info.num_waiting),
    }),
    created: info.created,
    pending: info.num_pending,
    ackPending,
    ackFloor: floor.stream_seq,
    settledAbove: Math.max(0, above - ackPending),
    delivered: delivered.stream_seq,
    deliveredSequence: delivered.consumer_seq,
  };
}
