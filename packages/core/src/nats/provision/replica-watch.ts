/**
 * Keeps a broker closed while one server's copy of a stream has a gap. Queues that read from that copy would skip the
 * missing messages, and the trim would delete them from the intact copies. A server loses messages when it reads
 * damaged files at its start, so the copies are compared when the broker opens, and after each start of a server.
 */

import {
  askServers,
  type Connection,
  currentServers,
  type Deployment,
  findDifferingReplicas,
  type Requests,
  replicaRemedy,
  type StreamInfo,
  StreamRequests,
} from "@amqp/jetstream/internal";
import { BootError, forEachConcurrently, Lifetime } from "@amqp/util";
import type { Log } from "../../logger.ts";
import { deploymentStreams } from "./deployment-streams.ts";

const PING_INTERVAL_MS = 1_000;
/** Two copies that differ do not show which one is damaged. */
const MIN_COPIES = 3;
const STREAMS_AT_ONCE = 16;
/** How often an opening broker tries a comparison that fails, before it serves and leaves that to the watch. */
const OPENING_ATTEMPTS = 3;
/** The pause before a stream is tried again is this part of the time that it has waited, as for a server that is down. */
const RETRY_RATIO: number = 1 / 8;
const MAX_RETRY_MS = 30_000;

/** One replica lacks messages that the others have. The broker can be opened again once its server is stopped. */
export class ReplicaDamaged extends BootError {}

export interface ReplicaWatchParts {
  readonly connection: Connection;
  readonly requests: Requests;
  readonly deployment: Deployment;
  readonly log: Log;
}

export class ReplicaWatch {
  readonly #parts: ReplicaWatchParts;
  readonly #lifetime: Lifetime = new Lifetime();
  /** The id of each server's latest run, by its name. */
  readonly #runs: Map<string, string> = new Map();
  /** The streams that need no comparison until a server starts. */
  #compared: Set<string> = new Set();
  #startedAt: number = performance.now();
  /** Infinite while every stream has been compared. */
  #dueAt = 0;

  constructor(parts: ReplicaWatchParts) {
    this.#parts = parts;
  }

  /** Compares all streams, and calls `damaged` once if a later comparison finds a gap. @throws ReplicaDamaged */
  async open(damaged: (error: ReplicaDamaged) => void): Promise<void> {
    this.#ping();
    for (let attempt = 1; attempt <= OPENING_ATTEMPTS; attempt++) if (await this.#compareAll()) break;
    this.#lifetime.every(PING_INTERVAL_MS, () => this.#ping());
    this.#lifetime.every(PING_INTERVAL_MS, async () => {
      if (performance.now() < this.#dueAt) return;
      await this.#compareAll().catch((error: ReplicaDamaged) => {
        if (!this.#lifetime.hasEnded) damaged(error);
        this.close();
      });
    });
  }

  close(): void {
    this.#lifetime.end();
  }

  #ping(): void {
    askServers(this.#parts.connection, ({ name, id }) => {
      if (this.#runs.get(name) === id) return;
      this.#runs.set(name, id);
      this.#compared = new Set();
      this.#startedAt = performance.now();
      this.#dueAt = 0;
    });
  }

  /** Resolves to false if a comparison has failed. Rejects only with {@link ReplicaDamaged}. */
  async #compareAll(): Promise<boolean> {
    const { requests, deployment, log } = this.#parts;
    let hasFailed = false;
    const failed = (err: unknown): undefined => {
      hasFailed = true;
      log.debug({ err }, "the replicas could not be compared");
    };
    const streams = await deploymentStreams(requests, deployment).catch(failed);
    // A server that starts from now on replaces this set.
    const compared = this.#compared;
    let damage: ReplicaDamaged | undefined;
    await forEachConcurrently(streams ?? [], STREAMS_AT_ONCE, async ([name, info]) => {
      if (info === undefined || compared.has(name) || damage !== undefined || this.#lifetime.hasEnded) return;
      const copies = currentServers(info).length;
      if (!isComparable(info)) compared.add(name);
      else if (copies >= MIN_COPIES)
        await findDifferingReplicas(new StreamRequests(requests, name)).then((found) => {
          if (copies >= info.config.num_replicas) compared.add(name);
          if (found?.damaged === undefined) return;
          const what = `a replica of the stream ${name} has lost messages (${found.text})`;
          damage = new ReplicaDamaged(what, replicaRemedy(found));
        }, failed);
    });
    if (damage !== undefined) throw damage;
    const isDone = streams?.keys().every((name) => this.#compared.has(name)) === true;
    const pauseMs = Math.min(MAX_RETRY_MS, (performance.now() - this.#startedAt) * RETRY_RATIO);
    this.#dueAt = isDone ? Number.POSITIVE_INFINITY : performance.now() + pauseMs;
    return !hasFailed;
  }
}

/** Each server removes expired messages by its own clock, so the copies of such a stream may always differ. */
function isComparable({ config, state }: StreamInfo): boolean {
  const expires = config.allow_msg_ttl === true || config.allow_msg_schedules === true || Number(config.max_age) > 0;
  return !expires && config.num_replicas >= MIN_COPIES && state.last_seq > 0;
}
