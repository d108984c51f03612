/** The parts of a gateway that its queues need. */

import type { Handover, Topology } from "@amqp/topology";
import type { Slices } from "@amqp/util";
import type { Grant, Ownership, RefusedCheckpoint } from "../gateways/rpc.ts";
import type { Log } from "../logger.ts";
import type { Tracer } from "../monitoring/tracer.ts";
import type { JetStream } from "../ports/jetstream.ts";
import type { Delivery, PropertyCodec } from "../ports/message.ts";
import type { Profile } from "../ports/profile.ts";
import type { Range } from "../ports/records/checkpoint.ts";
import type { DiscardRecorder } from "../ports/reporting/discards.ts";
import type { Retry } from "../ports/virtual-host.ts";
import type { StreamReader } from "../reader/stream-reader.ts";
import type { HeaderScan } from "../storage/header-scan.ts";
import type { CheckpointPace } from "./checkpoint-pace.ts";
import type { Clock } from "./clock.ts";
import type { DeadLetterPublisher } from "./owner/dead-letter-publisher.ts";
import type { RecoveryBudget } from "./recovery-budget.ts";
import type { RenewalPace } from "./renewal-pace.ts";
import type { StepPace } from "./step-pace.ts";

export interface QueueContext {
  readonly jetstream: JetStream;
  readonly headerScan: HeaderScan;
  readonly renewals: RenewalPace;
  readonly streamReader: StreamReader;
  readonly topology: Topology;
  readonly peers: Peers;
  readonly clock: Clock;
  /** All virtual hosts of the gateway share this budget, the two paces and the slices. */
  readonly recoveries: RecoveryBudget;
  readonly checkpoints: CheckpointPace;
  readonly steps: StepPace;
  readonly slices: Slices;
  readonly log: Log;
  readonly discards: DiscardRecorder;
  readonly codec: PropertyCodec;
  readonly tracer?: Tracer | undefined;
  readonly deadLetters: Pick<DeadLetterPublisher, "send">;
  /** Stores a delayed copy of the delivery for its queue, and settles it. */
  readonly retryLater: (delivery: Delivery, retry: Retry) => Promise<void>;
  readonly profile: Profile;
}

/** This gateway among the others, and the topology leader. */
export interface Peers {
  /** Stays the same when {@link self} changes. */
  readonly origin: string;
  /** This gateway's present id. */
  readonly self: string;
  /** Whether the gateway holds its lease in this tick, by this process's own clock. */
  readonly holdsLease: boolean;
  /** The other gateways with a lease. */
  readonly others: readonly string[];
  /** The current id of the gateway that had this id; undefined if it has no lease. */
  presentId(id: string): string | undefined;
  /** After all leases lapsed: resolves when each gateway has returned, or had the time to. */
  untilReturned(): Promise<void>;
  /** The size limit of a frame. */
  readonly maxPayload: number;
  /** Without a guarantee of delivery. */
  send(gateway: string, frame: Uint8Array): void;
  /** Asks who owns the queue. The caller does if nobody did. */
  own(claim: Ownership): Promise<Grant>;
  /** Passes an owned queue to another gateway. */
  handOver(claim: Ownership, to: string): Promise<void>;
  /**
   * Has a gateway join the queue's owner. Resolves to false if it has nothing to report; undefined without an answer.
   */
  summon(gateway: string, queue: string): Promise<boolean | undefined>;
  /**
   * To be called before messages are requeued that no live gateway holds. A gateway whose lease lapsed may hold them,
   * and learns from the bucket that it has lost them. False if a live gateway has not `reported` its deliveries.
   */
  disown(reported: (gateway: string) => boolean): Promise<boolean>;
  /** Stores these for the queues' next owners. */
  bequeath(handovers: readonly Handover[]): Promise<void>;
  /** A gateway that crashed may have delivered the messages up to this sequence. */
  suspectUpTo(): Promise<number>;
  /** This gateway stops without having stored all checkpoints, which counts as a crash. */
  recordCrash(): Promise<void>;
  /** Raises `Fleet.unbounded` to the stream's end, and resolves to that. */
  recordUnbounded(): Promise<number>;
  /** Has the leader rebuild the consumer if it is damaged. */
  repair(queue: string): Promise<void>;
  /** See `LeaderOperations.redeliver`. False if no leader has done it. */
  redeliver(queue: string, attempt: number): Promise<boolean>;
  /** See `LeaderOperations.recordSettled`. Never rejects. */
  recordSettled(checkpoint: RefusedCheckpoint): Promise<boolean>;
  /** See `LeaderOperations.skip`. */
  skip(queue: string, above: number, upTo: number, settled: readonly Range[]): Promise<number>;
}
