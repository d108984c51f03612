/**
 * What get, purge and count share: the parts of the queue, waiting until JetStream and the lease are available, and for a
 * consumer that lags.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Topology } from "@amqp/topology";
import {
  type ConsumerState,
  ELECTION_TIMEOUT_MS,
  type JetStream,
  JetStreamUnavailable,
  type StreamReader,
} from "../ports/jetstream.ts";
import { anyAbove, anyWithin, intervalsOf, segmentsAbove } from "../storage/stream-search.ts";
import type { Dispatcher, QueueOptions } from "./dispatcher.ts";
import type { EmptyMark } from "./empty-mark.ts";
import type { GivenBack } from "./given-back.ts";
import type { PendingCount } from "./pending-count.ts";
import type { SharedPull } from "./pull.ts";
import type { ReadAhead } from "./read-ahead.ts";
import type { RedeliveredFlag } from "./redelivered.ts";
import type { RequeueOrder } from "./requeue-order.ts";
import type { Settlements } from "./settlements.ts";
import type { UnackedDeliveries } from "./unacked.ts";

export interface QueueParts {
  readonly name: string;
  readonly jetstream: JetStream;
  readonly topology: Topology;
  readonly options: QueueOptions;
  readonly unacked: UnackedDeliveries;
  readonly settlements: Settlements;
  readonly redelivered: RedeliveredFlag;
  readonly sharedPull: SharedPull;
  readonly dispatcher: Dispatcher;
  readonly requeueOrder: RequeueOrder;
  readonly pendingCount: PendingCount;
  readonly emptyMark: EmptyMark;
  readonly readAhead: ReadAhead;
  readonly givenBack: GivenBack;
}

export class Mutex {
  #last: Promise<unknown> = Promise.resolve();

  /** Runs `work` after everything before it; a failure stops no one behind it. */
  run<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return result;
  }
}

/** Before messages are requeued: whichever replica delivers them next must know whether the last delivery counts, and their amendments. */
export function tellDiscounts({ name, redelivered, options }: QueueParts): Promise<void> | undefined {
  const untold = redelivered.takeUntold();
  if (options.isAlone()) return undefined;
  const shared = options.amendments.shared(name);
  return untold.length === 0 ? shared : options.discountElsewhere(name, untold).then(() => shared);
}

/**
 * Whether the stream has a message of the queue, up to `until`, that its consumer has not delivered. One that no binding holds does
 * not count: a consumer that waited passed it before the binding was made, and delivers it late or never.
 */
export async function hasUndelivered(
  { jetstream, topology, name }: Pick<QueueParts, "jetstream" | "topology" | "name">,
  { filters, delivered }: Pick<ConsumerState, "filters" | "delivered">,
  until: number | undefined,
): Promise<boolean> {
  if (!(await anyAbove(jetstream, filters, delivered, until))) return false;
  await topology.sync();
  const queue = topology.queue(name);
  if (queue === undefined) return false;
  return anyWithin(jetstream, segmentsAbove(delivered, intervalsOf(topology, queue)), until);
}

const PAUSE = 50;
/** How often an operation is repeated after an election of NATS servers, a restart, or a lapsed lease. */
export const ATTEMPTS = 4;

export function isAvailable({ jetstream, options }: QueueParts): boolean {
  return jetstream.isConnected && options.holdsLease();
}

/**
 * Resolves when this process may read the queue: connected, with its lease, and `ready`. Throws {@link
 * JetStreamUnavailable} if that takes too long.
 */
export async function untilAvailable(parts: QueueParts, ready: () => boolean = () => true): Promise<void> {
  const serves = (): boolean => isAvailable(parts) && ready();
  for (const end = performance.now() + ELECTION_TIMEOUT_MS; !serves(); await sleep(PAUSE)) {
    if (performance.now() > end)
      throw new JetStreamUnavailable(
        `queue '${parts.name}' cannot be read: JetStream is unavailable, or this replica has no lease`,
      );
  }
}

/**
 * A single server's consumer is milliseconds behind. On a cluster, what only the last leader knew to be confirmed is
 * applied after the next election.
 */
const LONGEST = ELECTION_TIMEOUT_MS;
const LONGEST_PAUSE = 250;
/** A search that took longer included an election of the consumer's own: its new leader gets as much time again. */
const LONG_LOOK = 1_000;

export class ConsumerLag {
  readonly #stream: StreamReader;
  readonly #longest: number;
  /** The last sequence that counts. */
  #until: number | undefined;
  #end = 0;
  #last = 0;
  #pause = 1;
  /** When the consumer was last found behind. */
  #said = 0;
  #hasTimedOut: boolean = false;

  /** `until`: the last sequence that counts; by default the stream's when first asked. */
  constructor(stream: StreamReader, until?: number, longest: number = LONGEST) {
    this.#stream = stream;
    this.#until = until;
    this.#longest = longest;
  }

  /**
   * True, after a pause, if `holdsAny(until)` finds a message up to `until` that the consumer has not: try again. False
   * if there is none, or after longer than any consumer is behind.
   */
  async isBehind(holdsAny: (until: number | undefined) => Promise<boolean>): Promise<boolean> {
    if (!(await holdsAny(this.#until))) return false;
    const now = performance.now();
    if (this.#end === 0) {
      this.#end = now + this.#longest;
      this.#last = this.#end + this.#longest;
    } else if (now - this.#said > LONG_LOOK) this.#end = Math.min(now + this.#longest, this.#last);
    this.#until ??= await this.#stream.lastSequence();
    this.#hasTimedOut = now >= this.#end;
    if (this.#hasTimedOut) return false;
    await sleep(this.#pause);
    this.#pause = Math.min(this.#pause * 2, LONGEST_PAUSE);
    this.#said = performance.now();
    return true;
  }

  /** As {@link isBehind}, for a caller that would otherwise report an empty queue: rejects if the consumer never catches up. */
  async isBehindOrFail(queue: string, holdsAny: (until: number | undefined) => Promise<boolean>): Promise<boolean> {
    const isBehind = await this.isBehind(holdsAny);
    if (this.#hasTimedOut)
      throw new JetStreamUnavailable(`queue '${queue}' cannot be read: its consumer lags behind the stream`);
    return isBehind;
  }
}
