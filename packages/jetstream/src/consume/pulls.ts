/** Opens the pulls and cursors of one connection, and tells them what happens to it. */

import { Lifetime } from "@amqp/util";
import type { StreamRequests } from "../stream/stream-requests.ts";
import { createInboxFor } from "../util/inbox.ts";
import { LOCAL_SERVER_TURNS } from "./backlog-turns.ts";
import type { Delivery } from "./delivery.ts";
import { type BriefPull, type Cursor, type DeliverySink, NatsPull, type Source } from "./pull.ts";
import { MessageSizes, PullBudget, type PullContext, type PullsOptions } from "./pull-request.ts";

/** Octets of a message's subject, ack subject and headers beyond its payload. */
const MESSAGE_SLACK_BYTES: number = 16 * 1024;

const BUDGET_REDUCTION = 4;
const MIN_BUDGET_SCALE: number = 1 / 256;
const BUDGET_RESTORE_MS = 600_000;
/** A single disconnect, as in a rolling restart, reduces nothing. */
const REPEATED_DISCONNECT_MS = 30_000;

/** The pulls of one connection, on any streams. They share a budget of bytes. */
export class Pulls<Message extends Delivery> {
  /** The server's id, if the connection was lost while pulls could have exceeded its `max_pending`. */
  #overrunServer: string | undefined;
  #reducedAt = 0;
  #disconnectedAt: number = Number.NEGATIVE_INFINITY;
  readonly #context: PullContext;
  readonly #pulls: Set<NatsPull> = new Set();
  readonly #byConsumer: Map<string, Set<NatsPull>> = new Map();
  /** Kept between a consumer's pulls, until {@link forget}. */
  readonly #sizes: Map<string, MessageSizes> = new Map();
  readonly #lifetime: Lifetime = new Lifetime();
  readonly #unfollow: () => void;

  constructor(options: PullsOptions<Message>) {
    const base = createInboxFor(options.connection.client);
    let generation = 0;
    this.#context = {
      ...options,
      turns: options.storeDir === undefined ? undefined : LOCAL_SERVER_TURNS,
      budget: new PullBudget(options.connection.maxPayload + MESSAGE_SLACK_BYTES),
      inbox: () => `${base}.${++generation}`,
      sizes: (consumer) => this.#sizesOf(consumer),
      forget: (consumer) => this.#sizes.delete(consumer),
    };
    this.#lifetime.every(1_000, () => {
      const now = performance.now();
      for (const pull of this.#pulls) pull.overdue(now);
      if (now - this.#reducedAt > BUDGET_RESTORE_MS) this.#context.budget.scale = 1;
    });
    this.#unfollow = options.connection.follow({ down: () => this.#down(), up: () => this.#up() });
  }

  /** `isBrief`: for a pull that may end at any moment, see {@link BriefPull.expire}. */
  open(stream: StreamRequests, name: string, sink: DeliverySink<Message>, isBrief = false): BriefPull {
    const isDeleted = async (): Promise<boolean> => (await stream.consumers.info(name)) === undefined;
    const subject = stream.consumers.pullSubject(name);
    return this.#open({ name, subject, stream, takesAcks: true, isDeleted }, sink, { isBrief });
  }

  /**
   * Reads the messages that match the filters (an antichain) above a sequence.
   * @param isReplaced its reader replaces a cursor that does not answer, which is quicker than asking whether it is
   * gone
   */
  async openCursor(
    stream: StreamRequests,
    filters: readonly string[],
    above: number,
    isReplaced = false,
    withBodies = true,
  ): Promise<Cursor<Message>> {
    const name = await stream.consumers.createCursor(filters, above, withBodies);
    const subject = stream.consumers.pullSubject(name);
    const source = { name, subject, stream, takesAcks: false, isDeleted: async () => false };
    return {
      openPull: (sink) => (isReplaced ? this.#open(source, sink, { isBrief: false }) : this.open(stream, name, sink)),
      close: () => {
        this.forget(stream, name);
        stream.consumers.discard(name);
      },
    };
  }

  #open(source: Source, sink: DeliverySink<Message>, { isBrief }: { isBrief: boolean }): NatsPull {
    const consumer = source.subject;
    const siblings = this.#byConsumer.getOrInsertComputed(consumer, () => new Set());
    const closed = (ended: NatsPull): void => {
      this.#pulls.delete(ended);
      siblings.delete(ended);
      if (siblings.size === 0) this.#byConsumer.delete(consumer);
      this.#context.budget.pulls = this.#pulls.size;
    };
    const pull = new NatsPull(this.#context, source, sink, closed, isBrief);
    this.#pulls.add(pull);
    siblings.add(pull);
    this.#context.budget.pulls = this.#pulls.size;
    return pull;
  }

  /** The consumer was deleted, or is not used here any more: ends its pulls, and forgets its message sizes. */
  forget(stream: StreamRequests, name: string): void {
    const consumer = stream.consumers.pullSubject(name);
    this.#sizes.delete(consumer);
    for (const pull of [...(this.#byConsumer.get(consumer) ?? [])]) pull.deleted();
  }

  #down(): void {
    const { budget, connection } = this.#context;
    const isRepeated = performance.now() - this.#disconnectedAt < REPEATED_DISCONNECT_MS;
    this.#disconnectedAt = performance.now();
    // A server's max_pending is at least its max_payload.
    this.#overrunServer = isRepeated && budget.granted > connection.maxPayload ? connection.serverId : undefined;
    for (const pull of [...this.#pulls]) pull.down();
  }

  /**
   * A server neither reveals its `max_pending` nor says why it disconnects. If it is still running, that may be the
   * reason.
   */
  #up(): void {
    const { budget, connection, log } = this.#context;
    if (this.#overrunServer !== undefined && (connection.isClustered || this.#overrunServer === connection.serverId)) {
      budget.scale = Math.max(MIN_BUDGET_SCALE, budget.scale / BUDGET_REDUCTION);
      this.#reducedAt = performance.now();
      log.info(
        {},
        "pulling less at a time after a disconnect: if NATS logs a slow consumer, set its max_pending to 64MB",
      );
    }
    for (const pull of [...this.#pulls]) pull.up();
  }

  #sizesOf(consumer: string): MessageSizes {
    return this.#sizes.getOrInsertComputed(consumer, () => new MessageSizes());
  }

  async close(): Promise<void> {
    this.#lifetime.end();
    this.#unfollow();
    await Promise.all([...this.#pulls].map((pull) => pull.drain()));
  }
}
