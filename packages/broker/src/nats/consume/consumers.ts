/**
 * The JetStream consumers that queues are: created, updated, deleted, read and listed; and temporary ones that count
 * messages, or read them beside the queues.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { LeaseCheck, StreamLeadership } from "@amqp/topology";
import { type MsgHdrs, nuid } from "@nats-io/nats-core";
import type { ConsumerSpec, ConsumerState, CreatedConsumer, StoredMessage } from "../../core/ports/jetstream.ts";
import { forEachConcurrently } from "../../util/concurrently.ts";
import { fittedName, isHashedName } from "../../util/fitted-name.ts";
import { Code, hasCode, isTransient, JetStreamError, type Requests } from "../api/api.ts";
import { untilCaughtUp, untilCreated } from "../api/cluster.ts";
import { readAllPages } from "../api/paging.ts";
import { canPurge } from "../api/servers.ts";
import { createOverLeftovers } from "./consumer-files.ts";
import { readAckSubject } from "./message.ts";

const SECOND_NS = 1_000_000_000;
/** HIP §2. */
const ACK_WAIT_NS: number = 300 * SECOND_NS;
const QUEUE_ID_KEY = "amqp-queue-id";
/** The whole name, if the consumer's own is hashed. */
const QUEUE_KEY = "amqp-queue";
const REVISION_KEY = "amqp-revision";
/** No word of a queue contains `$`, so no queue has the name of a temporary consumer. */
const COUNT_PREFIX = "$count-";
const CURSOR_PREFIX = "$cursor-";
const LIST_PREFIX = "$list-";
/** How long a server may take to learn that received messages are confirmed. */
const COMMIT_LAG_MS = 20;
/** States read at once: if a server is gone, each of its single copies takes {@link LEADERLESS_TIMEOUT_MS}. */
const READ_CONCURRENCY = 512;
/** How long the answer to a deletion is waited for before it is repeated. */
const FIRST_DELETE_TIMEOUT_MS = 500;
const OFFLINE_DELETE_TIMEOUT_MS = 150;
/** How long the creation of a single copy may take: on a live server it takes milliseconds. */
const SINGLE_COPY_TIMEOUT_MS = 1_000;
/** Enough to outlast an election. The last attempt has the full timeout. */
const PLACEMENT_ATTEMPTS = 15;
/** How long a consumer without a leader is waited for in a list. */
const LEADERLESS_TIMEOUT_MS = 2_500;

interface ConsumerInfo extends StreamLeadership {
  readonly name: string;
  readonly num_pending: number;
  readonly num_ack_pending: number;
  readonly ack_floor: { readonly stream_seq: number; readonly consumer_seq: number };
  readonly delivered: { readonly stream_seq: number; readonly consumer_seq: number };
  readonly config: {
    readonly durable_name?: string;
    readonly ack_wait?: number;
    readonly deliver_policy?: string;
    readonly opt_start_seq?: number;
    readonly mem_storage?: boolean;
    readonly filter_subject?: string;
    readonly filter_subjects?: readonly string[];
    readonly metadata?: Readonly<Record<string, string>>;
  };
}

interface ListedMessage extends StoredMessage {
  readonly headers: MsgHdrs | undefined;
}

interface ConsumerPage {
  readonly total: number;
  readonly consumers: readonly ConsumerInfo[] | null;
}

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

interface NamesPage {
  readonly total: number;
  readonly consumers: readonly string[] | null;
}

export class Consumers {
  readonly #requests: Requests;
  readonly #stream: string;
  readonly #isClustered: () => boolean;
  readonly #isBeyondEnd: (sequence: number) => Promise<boolean>;
  /** The whole names of the consumers whose own are hashed. */
  readonly #wholeNames: Map<string, string> = new Map();

  /** @param isBeyondEnd whether a sequence is above the stream's last one */
  constructor(
    requests: Requests,
    stream: string,
    isClustered: () => boolean,
    isBeyondEnd: (sequence: number) => Promise<boolean>,
  ) {
    this.#isClustered = isClustered;
    this.#isBeyondEnd = isBeyondEnd;
    this.#requests = requests;
    this.#stream = stream;
  }

  async create(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<CreatedConsumer> {
    const request = { stream_name: this.#stream, config: toConfig(spec), action: "create" };
    const isPlaced = spec.isSingleCopy === true && this.#isClustered();
    const timeout = isPlaced ? SINGLE_COPY_TIMEOUT_MS : undefined;
    const info = await createOverLeftovers(this.#requests, {
      stream: this.#stream,
      name: fittedName(spec.queue),
      create: () => this.#requests.write<ConsumerInfo>(this.#verb("CREATE", spec.queue), request, leaseCheck, timeout),
      isMisplaced: async ({ delivered }) =>
        (spec.deliversAll === true && delivered.consumer_seq > 0) || (await this.#isBeyondEnd(delivered.stream_seq)),
      leaseCheck,
    });
    const made = toState(info);
    if (isPlaced) return { made, server: info.cluster?.leader };
    if (!this.#isClustered()) return made.deliveredSequence > 0 ? { made } : { made, from: made.delivered };
    await untilCreated(this.#requests, this.#stream, info.name, info);
    return { made };
  }

  /** The spec has to repeat the consumer's start and storage, which cannot change. */
  async update(spec: ConsumerSpec, leaseCheck?: LeaseCheck, inbox?: string): Promise<boolean> {
    // Create-or-update would bring a deleted queue back.
    const request = { stream_name: this.#stream, config: toConfig(spec), action: "update" };
    try {
      await this.#requests.write(this.#verb("CREATE", spec.queue), request, leaseCheck, undefined, inbox);
      return true;
    } catch (error) {
      if (hasCode(error, Code.consumerDoesNotExist, Code.consumerNotFound)) return false;
      throw error;
    }
  }

  async delete(queue: string, leaseCheck?: LeaseCheck, isOffline: boolean = false): Promise<boolean> {
    const firstTimeoutMs = isOffline ? OFFLINE_DELETE_TIMEOUT_MS : FIRST_DELETE_TIMEOUT_MS;
    try {
      await this.#requests.write(this.#verb("DELETE", queue), undefined, leaseCheck, firstTimeoutMs);
      return true;
    } catch (error) {
      if (hasCode(error, Code.consumerNotFound)) return false;
      if (!(error instanceof JetStreamError && (error.timeout || error.code === Code.noResponders))) throw error;
    }
    // A single copy whose server is gone does not answer, though it is deleted: now there is none.
    try {
      await this.#requests.write(this.#verb("DELETE", queue), undefined, leaseCheck);
    } catch (error) {
      if (!hasCode(error, Code.consumerNotFound)) throw error;
    }
    return true;
  }

  async state(queue: string, isSingleCopy: boolean = false): Promise<ConsumerState | undefined> {
    const timeoutMs = isSingleCopy && this.#isClustered() ? LEADERLESS_TIMEOUT_MS : undefined;
    try {
      return toState(await this.#info(queue, timeoutMs));
    } catch (error) {
      if (hasCode(error, Code.consumerNotFound)) return undefined;
      throw error;
    }
  }

  /** The consumers of all queues, known by their metadata. */
  async queues(): Promise<readonly ConsumerState[]> {
    return (await this.durable()).filter(({ queueId, isLeaderless }) => isLeaderless === true || queueId > 0);
  }

  /**
   * Every durable consumer that exists throughout the call. The list of names decides which exist; JetStream's list of states
   * only saves requests, because it omits offline consumers and those at the seam of two pages. On a cluster it is not used: it
   * waits four seconds for consumers without a leader.
   */
  async durable(): Promise<readonly ConsumerState[]> {
    const all = await this.names();
    // A page of states can exceed the payload limit of a leaf node.
    const listed =
      this.#isClustered() || this.#requests.isBehindLeaf ? new Map<string, ConsumerInfo>() : await this.#listStates();
    const names = all.filter((name) => !listed.has(name));
    const states = [...listed.values()].filter(({ config }) => config.durable_name !== undefined).map(toState);
    await forEachConcurrently(names, READ_CONCURRENCY, async (name) => {
      const state = await this.stateOrLeaderless(name);
      if (state !== undefined) states.push(state);
    });
    return states;
  }

  /** Undefined if there is none, or it is not durable. */
  async stateOrLeaderless(name: string): Promise<ConsumerState | undefined> {
    try {
      const info = await this.#info(name, LEADERLESS_TIMEOUT_MS);
      if (info.config.durable_name === undefined) return undefined;
      return { ...toState(info), canPurge: canPurge(info.config.metadata) };
    } catch (error) {
      if (hasCode(error, Code.consumerNotFound)) return undefined;
      if (!(error instanceof JetStreamError)) throw error;
      if (!error.timeout && !isTransient(error.code) && error.code !== Code.consumerUnsupported) throw error;
      return { ...LEADERLESS_STATE, queue: name };
    }
  }

  /** The names of all consumers, durable or not, except the broker's temporary ones. */
  async names(): Promise<readonly string[]> {
    const names = await readAllPages(async (offset) => {
      const { consumers, total } = await this.#requests.read<NamesPage>(`CONSUMER.NAMES.${this.#stream}`, { offset });
      return { entries: (consumers ?? []).map((name) => [name, true] as const), total };
    });
    for (const name of this.#wholeNames.keys()) if (!names.has(name)) this.#wholeNames.delete(name);
    await forEachConcurrently([...names.keys()].filter(isHashedName), READ_CONCURRENCY, async (name) => {
      this.#wholeNames.set(name, await this.wholeName(name));
    });
    return [...names.keys()]
      .filter((name) => ![COUNT_PREFIX, CURSOR_PREFIX, LIST_PREFIX].some((prefix) => name.startsWith(prefix)))
      .map((name) => this.#wholeNames.get(name) ?? name);
  }

  /** Reverses {@link fittedName}. A consumer that does not answer keeps its hashed name, which no queue has. */
  async wholeName(consumer: string): Promise<string> {
    const known = this.#wholeNames.get(consumer) ?? consumer;
    return isHashedName(known) ? ((await this.stateOrLeaderless(known))?.queue ?? known) : known;
  }

  /** Possibly incomplete: see {@link durable}. */
  async #listStates(): Promise<ReadonlyMap<string, ConsumerInfo>> {
    const listed = new Map<string, ConsumerInfo>();
    for (let offset = 0; ; ) {
      const page = await this.#requests.read<ConsumerPage>(`CONSUMER.LIST.${this.#stream}`, { offset });
      const consumers = page.consumers ?? [];
      for (const info of consumers) listed.set(queueOf(info), info);
      offset += consumers.length;
      if (consumers.length === 0 || offset >= page.total) return listed;
    }
  }

  /** One server counts, after it has caught up with the stream's leader. */
  async count(filters: readonly string[], above: number | Date): Promise<number> {
    if (filters.length === 0) return 0;
    let info = await this.#createTemporary(COUNT_PREFIX, filters, above);
    const { name } = info;
    if (this.#isClustered()) {
      const isLeader = await untilCaughtUp(this.#requests, this.#stream, name);
      if (!isLeader) await sleep(COMMIT_LAG_MS);
      info = await this.#info(name);
    }
    // Not awaited: if this fails, the consumer expires by itself.
    void this.delete(name).catch(() => false);
    return info.num_pending;
  }

  /** A consumer that reads the stream and acknowledges nothing; resolves to its name. It expires when it is not used. */
  async createCursor(filters: readonly string[], above: number): Promise<string> {
    return (await this.#createTemporary(CURSOR_PREFIX, filters, above, true)).name;
  }

  /** The first `count` messages above `above` on these filters, without their contents. */
  async list(filters: readonly string[], above: number, count: number): Promise<readonly StoredMessage[]> {
    return (await this.listHeaders(filters, above, count)).map(({ subject, sequence }) => ({ subject, sequence }));
  }

  /** As {@link list}, with their headers. */
  async listHeaders(filters: readonly string[], above: number, count: number): Promise<readonly ListedMessage[]> {
    const { name } = await this.#createTemporary(LIST_PREFIX, filters, above);
    const messages = await this.#requests.pull(this.#verb("MSG.NEXT", name), count);
    void this.delete(name).catch(() => false);
    const listed: ListedMessage[] = [];
    for (const { subject, reply = "", headers } of messages) {
      const octets = Buffer.from(reply);
      const facts = readAckSubject(octets, 0, octets.length);
      if (facts !== undefined) listed.push({ subject, sequence: facts.sequence, headers });
    }
    return listed;
  }

  /** One copy in memory costs a cluster next to nothing. */
  async #createTemporary(
    prefix: string,
    filters: readonly string[],
    above: number | Date,
    withBodies: boolean = false,
  ): Promise<ConsumerInfo> {
    const start =
      typeof above === "number"
        ? { deliver_policy: "by_start_sequence", opt_start_seq: above + 1 }
        : { deliver_policy: "by_start_time", opt_start_time: above.toISOString() };
    const config = {
      ...toFilters(filters),
      ack_policy: "none",
      ...start,
      replay_policy: "instant",
      headers_only: !withBodies,
      num_replicas: 1,
      mem_storage: true,
      inactive_threshold: 30 * SECOND_NS,
    };
    // For minutes, a cluster keeps placing consumers on an unreachable server. Another name may get another server.
    for (let attempt = 1; ; attempt++) {
      const name = prefix + nuid.next();
      const request = { stream_name: this.#stream, config: { name, ...config }, action: "create" };
      const timeout = this.#isClustered() && attempt < PLACEMENT_ATTEMPTS ? SINGLE_COPY_TIMEOUT_MS : undefined;
      try {
        // As safe to repeat as a read: the same consumer may exist already, and a forgotten one expires.
        return await this.#requests.read<ConsumerInfo>(this.#verb("CREATE", name), request, timeout);
      } catch (error) {
        const isUnanswered = error instanceof JetStreamError && (error.timeout || isTransient(error.code));
        if (timeout === undefined || !isUnanswered) throw error;
        void this.delete(name).catch(() => false);
      }
    }
  }

  #info(consumer: string, timeoutMs?: number): Promise<ConsumerInfo> {
    return this.#requests.readConsumer(this.#stream, fittedName(consumer), timeoutMs);
  }

  #verb(verb: string, consumer: string): string {
    return `CONSUMER.${verb}.${this.#stream}.${fittedName(consumer)}`;
  }
}

function toFilters(filters: readonly string[]): object {
  // Several filters are slower, even if there is only one.
  return filters.length === 1 ? { filter_subject: filters[0] } : { filter_subjects: filters };
}

function toConfig(spec: ConsumerSpec): object {
  if (spec.filters.length === 0) throw new Error(`queue ${spec.queue}: no filter would mean the whole log`);
  const name = fittedName(spec.queue);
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
    ...(spec.isSingleCopy === true ? { num_replicas: 1, mem_storage: true } : {}),
    metadata: {
      [QUEUE_ID_KEY]: String(spec.queueId),
      [REVISION_KEY]: String(spec.revision),
      ...(name !== spec.queue && { [QUEUE_KEY]: spec.queue }),
    },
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

function toState(info: ConsumerInfo): ConsumerState {
  const { config, delivered, ack_floor: floor, num_ack_pending: ackPending } = info;
  // The difference of consumer sequences includes redeliveries; that of stream sequences includes other queues' messages.
  const above = Math.min(delivered.consumer_seq - floor.consumer_seq, delivered.stream_seq - floor.stream_seq);
  return {
    queue: queueOf(info),
    filters: config.filter_subjects ?? (config.filter_subject === undefined ? [] : [config.filter_subject]),
    revision: Number(config.metadata?.[REVISION_KEY] ?? 0),
    queueId: Number(config.metadata?.[QUEUE_ID_KEY] ?? 0),
    ...(config.mem_storage === true && { isSingleCopy: true }),
    ...(config.deliver_policy === "all" && { deliversAll: true }),
    ...(config.opt_start_seq !== undefined && { startsAbove: config.opt_start_seq - 1 }),
    ...(config.ack_wait !== undefined && config.ack_wait !== ACK_WAIT_NS && { ackWaitMs: config.ack_wait / 1_000_000 }),
    isReplicated: (info.cluster?.replicas?.length ?? 0) > 0,
    pending: info.num_pending,
    ackPending,
    ackFloor: floor.stream_seq,
    settledAbove: Math.max(0, above - ackPending),
    delivered: delivered.stream_seq,
    deliveredSequence: delivered.consumer_seq,
  };
}
