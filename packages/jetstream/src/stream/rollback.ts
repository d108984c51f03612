/**
 * Detects that NATS has lost data under an open broker, as after a power cut of its machine.
 *
 * The stream then assigns sequences again, so every sequence in this process is void: an old acknowledgement would
 * settle a new message, and a binding would discard one. The guard takes the connections down for good, and the broker
 * is opened again, which repairs the stored records.
 *
 * A side stream has a guard of its own, which trips that of its message stream. It may be deleted and created again,
 * which is no rollback: no record names its sequences, and its readers start over.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { atMost } from "@amqp/util";
import { Code, hasCode } from "../api/errors.ts";
import { Requests } from "../api/requests.ts";
import type { RequestConnection } from "../connection/connection.ts";
import type { Delivery } from "../consume/delivery.ts";
import type { Log } from "../log.ts";
import { TaskStatus } from "../util/background.ts";
import { replaceShrunkLeader } from "./shrunk-leader.ts";
import type { SequenceGuard } from "./stream-requests.ts";
import { StreamRequests } from "./stream-requests.ts";

/** NATS has lost data that the broker had seen. Close the broker and open another one, which repairs the storage. */
export class StorageRolledBack extends Error {
  override readonly name: string = "StorageRolledBack";
}

/** The options of a {@link RollbackGuard}. */
export interface RollbackGuardOptions {
  /** Used by checks that no reconnect has caused. */
  readonly connection: RequestConnection;
  readonly stream: string;
  /** The bucket whose records belong to the stream, if any. */
  readonly bucket?: string;
  /** The prefix of these records, if the stream is a tenant's. */
  readonly keyPrefix?: string | undefined;
  readonly domain: string | undefined;
  /** Called once, when the rollback is detected. */
  rolledBack(error: StorageRolledBack): void;
  readonly log: Log;
}

/** How far a reader has followed a bucket. */
export interface BucketPosition {
  readonly revision: number;
  readonly lastChange:
    | { readonly key: string; readonly revision: number; readonly value: Uint8Array | undefined }
    | undefined;
}

/** The positions that NATS must still have. */
interface Known extends BucketPosition {
  readonly highest: number;
  readonly deliveredSequence: number;
  readonly deliveredTime: number;
}

/**
 * How long a cluster must report a lower sequence before data counts as lost. The state of a leader without a quorum is
 * never used, but one that still reaches its peers learns of its successor only from their next answer.
 */
export const STALE_LEADER_MS = 3_000;

/** A deposed leader has had the answer to its next heartbeat by then. */
const REPLACE_LEADER_MS = 1_500;
const REQUEST_TIMEOUT_MS = 5_000;
const RETRY_DELAY_MS = 100;
/** A side stream without a leader holds up the others no longer. Its check goes on. */
const SIDE_CHECK_WAIT_MS = 1_000;
/** A delivery and a stream read round a message's timestamp differently. */
const TIMESTAMP_TOLERANCE_MS = 1;

/** Records the sequences that this process relies on, and checks that NATS still has them. */
export class RollbackGuard implements SequenceGuard {
  /** The highest sequence that the stream is known to have reached. */
  highest: number = 0;
  readonly listeners: Set<() => void> = new Set();
  readonly #options: RollbackGuardOptions;
  /** When {@link highest} was seen, by `performance.now()`. */
  #highestAt = 0;
  /** The newest delivered message. It reveals a rollback after other publishers have refilled the stream. */
  #deliveredSequence = 0;
  #deliveredTime = 0;
  #bucket: BucketPosition = { revision: 0, lastChange: undefined };
  #checks = 0;
  #isRolledBack: boolean = false;

  readonly #parent: RollbackGuard | undefined;
  readonly #sides: Set<RollbackGuard> = new Set();
  /** Set for a side stream: when it was created, and {@link highest} of the stream that it has replaced. */
  #created: string | undefined;
  #replacedHighest = 0;
  #isReleased: boolean = false;

  constructor(options: RollbackGuardOptions, parent?: RollbackGuard) {
    this.#options = options;
    this.#parent = parent;
  }

  /** The guard of a side stream, which is checked with this one until it is released. */
  addSide(stream: string): RollbackGuard {
    const side = new RollbackGuard({ ...this.#options, stream }, this);
    this.#sides.add(side);
    return side;
  }

  release(): void {
    this.#isReleased = true;
    if (this.#parent !== undefined) this.#parent.#sides.delete(this);
  }

  /**
   * Records the stream's creation time. If a side stream was replaced, forgets its known sequences and returns true.
   */
  isReplaced(created: string): boolean {
    const before = this.#created ?? created;
    this.#created = created;
    if (this.#parent === undefined || created === before) return false;
    this.#replacedHighest = this.highest;
    this.highest = 0;
    this.#deliveredSequence = 0;
    return true;
  }

  /** Whether a check is running, as it is after a NATS restart. */
  get isChecking(): boolean {
    return this.#checks > 0;
  }

  get isRolledBack(): boolean {
    return this.#parent?.isRolledBack ?? this.#isRolledBack;
  }

  follow(topology: BucketPosition): void {
    this.#bucket = topology;
  }

  sawSequence(sequence: number): void {
    if (sequence <= this.highest) return;
    this.highest = sequence;
    this.#highestAt = performance.now();
  }

  sawMessage({ sequence, time }: Pick<Delivery, "sequence" | "time">): void {
    if (sequence <= this.#deliveredSequence) return;
    this.#deliveredSequence = sequence;
    this.#deliveredTime = time;
    this.sawSequence(sequence);
  }

  /**
   * The stream reported its end. `known` was {@link highest} before the request. Checks the storage if the end is
   * lower.
   */
  async sawEnd(end: number, known: number): Promise<void> {
    this.sawSequence(end);
    if (end < known) await this.check(this.#options.connection);
  }

  mayConfirm(last: number, count: number, known: number): boolean {
    if (last - count < known && known !== this.#replacedHighest) {
      void this.#tripUnlessReplaced(this.#lostTail(known, last - count));
      return false;
    }
    this.sawSequence(last);
    return !this.isRolledBack;
  }

  async #tripUnlessReplaced(loss: string): Promise<void> {
    const { connection, stream } = this.#options;
    const before = this.#created;
    if (this.#parent !== undefined) {
      const state = await new StreamRequests(this.#requestsOn(connection), stream).info().catch(() => undefined);
      // Without an answer, the next publish or check decides.
      if (state === undefined || this.isReplaced(state.created) || (before ?? state.created) !== state.created) return;
    }
    this.trip(loss);
  }

  #requestsOn(connection: RequestConnection): Requests {
    return new Requests(connection, {
      domain: this.#options.domain,
      writeTimeout: REPLACE_LEADER_MS,
      readTimeout: REQUEST_TIMEOUT_MS,
    });
  }

  async check(connection: RequestConnection): Promise<boolean> {
    const sides = atMost(SIDE_CHECK_WAIT_MS, Promise.all([...this.#sides].map((side) => side.#checkOwn(connection))));
    const [isIntact] = await Promise.all([this.#checkOwn(connection), sides]);
    return isIntact && !this.isRolledBack;
  }

  async #checkOwn(connection: RequestConnection): Promise<boolean> {
    const { log, stream } = this.#options;
    const requests = this.#requestsOn(connection);
    const { revision, lastChange } = this.#bucket;
    const delivered = { deliveredSequence: this.#deliveredSequence, deliveredTime: this.#deliveredTime };
    const known = { highest: this.highest, ...delivered, revision, lastChange };
    const seen = { sequence: this.highest, at: this.#highestAt };
    let hasTriedReplacing = false;
    let suspectedAt: number | undefined;
    const status = new TaskStatus({ name: "storage-check", failure: "cannot check whether NATS has lost data", log });
    this.#checks++;
    try {
      while (!this.isRolledBack && !this.#isReleased && connection.isUp) {
        try {
          const loss = await this.#findLoss(requests, known);
          if (loss === undefined) return !this.isRolledBack;
          suspectedAt ??= performance.now();
          const isClustered = connection.client.info?.cluster !== undefined;
          const suspectedMs = performance.now() - suspectedAt;
          if (suspectedMs > REPLACE_LEADER_MS && !hasTriedReplacing) {
            // This changes neither the deadline nor what the next leader must have.
            hasTriedReplacing = true;
            await replaceShrunkLeader(requests, stream, seen, log);
          } else if (!isClustered || suspectedMs > STALE_LEADER_MS) this.trip(loss);
        } catch (error) {
          status.failed(error);
        }
        await sleep(RETRY_DELAY_MS);
      }
      return false;
    } finally {
      this.#checks--;
    }
  }

  /** Reports a rollback, and takes the guarded connections down. */
  trip(loss: string): void {
    this.#parent?.trip(loss);
    if (this.isRolledBack) return;
    this.#isRolledBack = true;
    this.#options.log.error({}, `NATS has lost data: ${loss}`);
    // The listeners are deferred, so that they do not run inside the handling of a PubAck.
    queueMicrotask(() => {
      for (const listener of this.listeners) listener();
    });
    this.#options.rolledBack(new StorageRolledBack(loss));
  }

  async #findLoss(requests: Requests, known: Known): Promise<string | undefined> {
    try {
      const [inStream, inBucket] = await Promise.all([
        this.#streamLoss(requests, known),
        this.#bucketLoss(requests, known),
      ]);
      return inStream ?? inBucket;
    } catch (error) {
      if (!hasCode(error, Code.streamNotFound)) throw error;
      return this.#parent === undefined ? (error as Error).message : undefined;
    }
  }

  async #streamLoss(
    requests: Requests,
    { highest, deliveredSequence, deliveredTime }: Known,
  ): Promise<string | undefined> {
    if (highest === 0) return undefined;
    const { stream } = this.#options;
    const stored = new StreamRequests(requests, stream);
    const { firstSequence, lastSequence, created } = await stored.state();
    // Another check may have noticed the replacement first.
    if (this.isReplaced(created) || highest > this.highest) return undefined;
    if (lastSequence < highest) return this.#lostTail(highest, lastSequence);
    if (deliveredSequence === 0 || deliveredSequence < firstSequence) return undefined;
    const time = (await stored.get({ seq: deliveredSequence }))?.time;
    if (time === undefined || Math.abs(time - deliveredTime) <= TIMESTAMP_TOLERANCE_MS) return undefined;
    return `the stream ${stream} has assigned sequence ${deliveredSequence} again; its latest messages may be missing`;
  }

  async #bucketLoss(requests: Requests, { revision, lastChange }: Known): Promise<string | undefined> {
    if (revision === 0) return undefined;
    const { bucket, keyPrefix = "" } = this.#options;
    const loss = `the bucket ${bucket} went back from revision ${revision}; the latest declarations may be missing`;
    const stream = new StreamRequests(requests, `KV_${bucket}`);
    const { lastSequence, mayHaveDeposedLeader } = await stream.state();
    if (lastSequence < revision) return loss;
    // Leases soon raise the revision again, so the latest record is checked too.
    if (lastChange === undefined) return undefined;
    const stored = await stream.nextAbove(`$KV.${bucket}.${keyPrefix}${lastChange.key}`, 0);
    // The marker of a deletion expires.
    const isIntact = stored === undefined ? lastChange.value === undefined : stored >= lastChange.revision;
    if (isIntact) return undefined;
    if (mayHaveDeposedLeader === true) throw new Error(`a deposed leader of the bucket ${bucket} may have answered`);
    return loss;
  }

  #lostTail(from: number, to: number): string {
    return `the stream ${this.#options.stream} went back from sequence ${from} to ${to}; messages above ${to} may be missing`;
  }
}
