/**
 * Calling the topology leader: in this process, or by RPC on another gateway.
 *
 * The client finds the leader, repeats the call if another one took over, and resolves when the local cache shows the
 * result. Every operation may be repeated after an unknown outcome.
 */

import { setMaxListeners } from "node:events";
import type { Topology } from "@amqp/topology";
import { Deadline, Lifetime } from "@amqp/util";
import { ELECTION_TIMEOUT_MS, isUnavailable, JetStreamUnavailable } from "../ports/jetstream.ts";
import type { GatewayGroup } from "./gateway-group.ts";
import type { CallAttempts } from "./late-calls.ts";
import { type LeaderElection, NotLeading } from "./leader-election.ts";
import type { Details } from "./questions.ts";
import { type GatewayRpc, type LeaderOperations, NoSuchGateway, RemoteError, RpcTimeout } from "./rpc.ts";

/** The longest wait for one answer of a live leader. */
const CALL_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 50;
const MAX_SEARCH_MS = 500;

/** There is no leader in time, or JetStream does not answer it. Other gateways know it by its `name`. */
class NoLeader extends JetStreamUnavailable {
  override readonly name: string = "NoLeader";
}

/** Errors by which a leader reports that JetStream does not answer it: their names are part of the RPC format. */
const UNAVAILABLE_ERRORS: ReadonlySet<string> = new Set([
  "BusError",
  "BucketSilent",
  "BusAway",
  "ApiError",
  "NoLeader",
]);
/** The errors after which the call is repeated. */
const RETRIED_ERRORS: ReadonlySet<string> = new Set(["BusError", "BucketSilent", "BusAway"]);

type Operation = keyof LeaderOperations;
type Question<V extends Operation> = Parameters<LeaderOperations[V]>[0];
type Answer<V extends Operation> = Awaited<ReturnType<LeaderOperations[V]>>;

/** The leader's result, and the revision from which on it is visible. */
interface Answered<V extends Operation> {
  readonly value: Answer<V>;
  readonly revision: number;
}

export interface LeaderClientParts {
  readonly topology: Topology;
  readonly election: LeaderElection;
  readonly gateways: GatewayGroup;
  readonly rpc: GatewayRpc;
  readonly operations: LeaderOperations;
  /** How long a call waits while no gateway leads. */
  readonly timeoutMs: number;

  /** True once NATS has lost data: no leader will answer this gateway again. */
  isRolledBack(): boolean;
}

interface CallOptions {
  /** See `Client.signal`. */
  readonly signal?: AbortSignal | undefined;
  /** Asked after each attempt that no leader has answered. */
  readonly shouldRetry?: () => boolean;
}

export class LeaderClient {
  readonly #parts: LeaderClientParts;
  readonly #lifetime: Lifetime = new Lifetime();
  #search: Promise<boolean> | undefined;

  constructor(parts: LeaderClientParts) {
    this.#parts = parts;
  }

  /** Runs the operation on the leader; resolves when the local cache shows the result. */
  async call<V extends Operation>(
    operation: V,
    question: Question<V>,
    { signal, shouldRetry }: CallOptions = {},
  ): Promise<Answer<V>> {
    const { topology, gateways, timeoutMs, isRolledBack } = this.#parts;
    const attempts = gateways.stamps.begin();

    // One failure can cause two elections in a row: that of the bucket or the cluster, and then that of a new consumer.
    const whole = new Deadline(timeoutMs + ELECTION_TIMEOUT_MS);
    let leaderless = new Deadline(timeoutMs);
    try {
      for (;;) {
        if (this.#lifetime.hasEnded) throw new NoLeader("this gateway has stopped");
        if (isRolledBack()) throw new NoLeader("NATS has lost data");
        signal?.throwIfAborted();
        const answered = await this.#try(operation, question, attempts, signal);
        if (typeof answered === "object") {
          await topology.applied(answered.revision);
          // JSON has no undefined.
          return answered.value ?? (undefined as Answer<V>);
        }
        attempts.abandon();
        if (signal?.aborted === true) this.#cancel(attempts);
        signal?.throwIfAborted();
        if (shouldRetry?.() === false) throw new NoLeader(this.#noLeaderReason({ isLed: false }));
        this.#search ??= this.#findLeader().finally(() => {
          this.#search = undefined;
        });
        const isLed = await this.#search;

        if (isLed || answered === "deposed") {
          leaderless.cancel();
          leaderless = new Deadline(timeoutMs);
        }
        if (leaderless.hasExpired || whole.hasExpired) throw new NoLeader(this.#noLeaderReason({ isLed }));
      }
    } finally {
      leaderless.cancel();
      whole.cancel();
    }
  }

  /** Ends the calls that wait for another gateway. */
  close(): void {
    this.#lifetime.end();
  }

  /**
   * The leader may have the call, and still be waiting to begin it. The stamp also makes it refuse an attempt that
   * comes late.
   */
  #cancel(attempts: CallAttempts): void {
    const { topology, gateways, rpc } = this.#parts;
    const leader = topology.leader();
    if (leader !== undefined && leader !== gateways.self)
      void rpc
        .call(leader, "cancel", null satisfies Details<"cancel">, MAX_SEARCH_MS, attempts.stamp())
        .catch(() => undefined);
  }

  /**
   * Resolves to true when a leader answers, or to false after a while. All waiting calls share one search, since there
   * may be one for each queue.
   */
  async #findLeader(): Promise<boolean> {
    const { topology, election, gateways, isRolledBack } = this.#parts;
    const end = performance.now() + MAX_SEARCH_MS;
    while (performance.now() < end && !isRolledBack()) {
      if (!(await this.#lifetime.sleep(POLL_INTERVAL_MS))) break;
      await election.campaign();
      const leader = topology.leader();
      if (election.isLeader) return true;
      if (leader === undefined || leader === gateways.self) continue;
      // Only a leader answers this, and no queue has an empty name.
      if ((await gateways.ask(leader, "lead.used", { queue: "" }, MAX_SEARCH_MS)) !== undefined) return true;
    }
    return false;
  }

  /** A call from another gateway. Throws {@link NotLeading} if this one does not lead. */
  async serve(operation: string, question: unknown, signal?: AbortSignal): Promise<Answered<Operation>> {
    const { topology, election, operations } = this.#parts;
    if (!election.isLeader) throw new NotLeading("another gateway is the topology leader");
    const work = operations[operation as Operation] as (
      question: unknown,
      signal?: AbortSignal,
    ) => Promise<Answer<Operation>>;
    const value = await work.call(operations, question, signal);
    return { value, revision: topology.revision };
  }

  /** Why there is no answer, for the log and the operator. */
  #noLeaderReason({ isLed }: { isLed: boolean }): string {
    if (isLed) return "JetStream does not answer the topology leader";
    const { topology, gateways } = this.#parts;
    const leader = topology.leader();
    if (leader === undefined) return "no gateway is the topology leader";
    if (leader === gateways.self) return "this gateway could not take over the topology in time";
    return `gateway ${leader} holds the topology leader's lease, and does not answer`;
  }

  /** A leader that was stopped or cut off never answers: wait only as long as it holds its lease. */
  async #whileLeading<T>(
    leader: string,
    answer: Promise<T>,
    signal: AbortSignal | undefined,
  ): Promise<T | "deposed" | "nobody"> {
    const { topology, gateways, isRolledBack } = this.#parts;
    const { reconnects } = gateways;
    using waiting = new Lifetime();
    // Each of a connection's channels may be waiting.
    if (signal !== undefined) setMaxListeners(0, signal);
    const deposed = new Promise<"deposed" | "nobody">((resolve) => {
      // The cancellation must reach the leader before the client's next command does, through another gateway.
      signal?.addEventListener("abort", () => resolve("nobody"), { signal: waiting.signal });
      waiting.every(POLL_INTERVAL_MS, () => {
        if (topology.leader() !== leader || isRolledBack() || this.#lifetime.hasEnded) resolve("deposed");
        else if (reconnects !== gateways.reconnects) resolve("nobody");
      });
    });
    return await Promise.race([answer, deposed]);
  }

  /** If there is no answer, the caller finds the leader and repeats the call. */
  async #try<V extends Operation>(
    operation: V,
    question: Question<V>,
    attempts: CallAttempts,
    signal: AbortSignal | undefined,
  ): Promise<Answered<V> | "deposed" | "nobody"> {
    const { topology, election, gateways, rpc } = this.#parts;
    const led = election.isLeader;
    try {
      if (led) return (await this.serve(operation, question, signal)) as Answered<V>;
      const leader = topology.leader();
      if (leader === undefined || leader === gateways.self) return "nobody";
      const asked = rpc.call(leader, `lead.${operation}`, question, CALL_TIMEOUT_MS, attempts.stamp());
      return await this.#whileLeading(leader, asked as Promise<Answered<V>>, signal);
    } catch (error) {
      if (error instanceof NotLeading || (error instanceof RemoteError && error.code === "NotLeading"))
        return "deposed";
      if (error instanceof NoSuchGateway || error instanceof RpcTimeout) return "nobody";
      // The NATS servers may be electing a leader of their own.
      if (isRetried(error)) return led && !election.isLeader ? "deposed" : "nobody";
      if (error instanceof RemoteError && UNAVAILABLE_ERRORS.has(error.code))
        throw new NoLeader(error.message, { cause: error });
      throw error;
    }
  }
}

/** Errors are compared by name, because only the name of another gateway's error is known. */
function isRetried(error: unknown): boolean {
  if (error instanceof RemoteError) return RETRIED_ERRORS.has(error.code);
  return error instanceof Error && RETRIED_ERRORS.has(error.name) && isUnavailable(error);
}
