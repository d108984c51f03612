/**
 * Tracks whether this virtual host can serve, and notifies its front ends.
 *
 * Publishers are blocked while JetStream is disconnected, has no leader, or the stream is full. Connections are closed
 * when JetStream, or this gateway's lease, stays away for longer than AMQP_NATS_TIMEOUT.
 *
 *   healthy ⇄ failing → (longer than the timeout) → closed → (all is well again) → healthy
 *
 * `JetStreamListeners` shares one JetStream between the virtual hosts on it.
 */
import type { Log } from "../logger.ts";
import type { ConsumerState, Held, JetStreamListener } from "../ports/jetstream.ts";
import { type FrontEnd, STREAM_FULL } from "../ports/virtual-host.ts";

/** The virtual host's reactions to changes of JetStream's state. */
export interface HealthListener extends Omit<JetStreamListener, "full" | "writable" | "leaderless"> {
  /** The timeout is about to close the connections. */
  timedOut(): void;
  /** Connections are accepted again after a timeout. */
  serving(): void;
}

/** The failures that keep clients from being served, with the reason that clients receive if one lasts. */
const FAILURES = {
  jetstream: "JetStream is unavailable for too long; connect again when it is back",
  lease: "this gateway cannot renew its lease in JetStream; connect again",
} as const;
type Failure = keyof typeof FAILURES;

/** Longer than a reconnect to a running NATS server takes. */
const RECONNECT_GRACE_MS = 2_000;

export class Health implements JetStreamListener {
  readonly #frontEnds: Set<FrontEnd> = new Set<FrontEnd>();
  readonly #log: Log;
  readonly #timeout: number;
  readonly #failures: Set<Failure> = new Set<Failure>();
  #listener: HealthListener | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** When JetStream was disconnected, by the monotonic clock; never while it is connected. */
  #disconnected: number = Number.POSITIVE_INFINITY;
  #isClosed: boolean = false;

  #isFull = false;
  #isLeaderless = false;

  /** `timeout`: milliseconds for which JetStream may be disconnected before connections are closed. */
  constructor(log: Log, timeout: number) {
    this.#log = log;
    this.#timeout = timeout;
  }

  attach(listener: HealthListener): void {
    this.#listener = listener;
  }

  /** The virtual host is closed. */
  detach(): void {
    this.#listener = undefined;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  join(frontEnd: FrontEnd): void {
    this.#frontEnds.add(frontEnd);
    const reason = this.#reason();
    if (reason !== undefined) frontEnd.blocked(reason);
  }

  leave(frontEnd: FrontEnd): void {
    this.#frontEnds.delete(frontEnd);
  }

  /** Makes a login's health follow its gateway's. Returns a function that stops following. */
  follow(shared: Health): () => void {
    const frontEnd: FrontEnd = {
      blocked: () => undefined,
      writable: () => this.writable(),
      closing: (reason) => this.closing(reason),
      serving: () => undefined,
    };
    shared.join(frontEnd);
    return () => shared.leave(frontEnd);
  }

  /** Has every front end close its connections and accept no others. */
  closing(reason: string): void {
    for (const frontEnd of [...this.#frontEnds]) frontEnd.closing(reason);
  }

  /** Whether JetStream has been disconnected for longer than a reconnect takes. */
  get isAway(): boolean {
    return performance.now() - this.#disconnected > RECONNECT_GRACE_MS;
  }

  disconnected(): void {
    this.#disconnected = performance.now();
    this.#log.warn({}, "JetStream is unavailable; publishers are blocked");
    this.#fail("jetstream");
    this.#listener?.disconnected();
    this.#reportBlocked();
  }

  reconnected(restarted: boolean): void {
    this.#disconnected = Number.POSITIVE_INFINITY;
    this.#log.info({ restarted }, "JetStream is available again");
    this.#recovered("jetstream");
    this.#listener?.reconnected(restarted);
    this.#reportBlocked();
  }

  consumerLeaderChanged(queue: string): void {
    this.#listener?.consumerLeaderChanged(queue);
  }

  consumerUpdated(state: ConsumerState): void {
    this.#listener?.consumerUpdated(state);
  }

  streamUpdated(queueId: number): void {
    this.#listener?.streamUpdated(queueId);
  }

  consumersMissing(queues: readonly string[]): void {
    this.#listener?.consumersMissing(queues);
  }

  async held(queue: string): Promise<Held | undefined> {
    return await this.#listener?.held(queue);
  }

  mayWrite(): boolean {
    return this.#listener?.mayWrite() ?? true;
  }

  /** This gateway has no lease: nothing may be delivered or acknowledged until {@link leaseHeld}. */
  leaseLost(): void {
    this.#fail("lease");
  }

  leaseHeld(): void {
    this.#recovered("lease");
  }

  full(full: boolean): void {
    if (this.#isFull === full) return;
    this.#isFull = full;
    // The stream has logged which limit it has reached.
    if (full) this.#log.warn({}, "the stream is full; publishes are refused until there is room");
    else this.#log.info({}, "the stream has room again");
    this.#reportBlocked();
  }

  /** The stream has no leader: publishes are held, and the latest deliveries may be lost with it. */
  leaderless(isLeaderless: boolean): void {
    if (this.#isLeaderless === isLeaderless) return;
    this.#isLeaderless = isLeaderless;
    if (isLeaderless) this.#log.warn({}, "the stream has no leader; publishes are held until it has one");
    else {
      this.#log.info({}, "the stream has a leader again");
      this.#listener?.reconnected(/* restarted */ true);
    }
    this.#reportBlocked();
  }

  writable(): void {
    for (const frontEnd of this.#frontEnds) frontEnd.writable();
  }

  #fail(failure: Failure): void {
    this.#failures.add(failure);
    if (!this.#isClosed) this.#timer ??= setTimeout(() => this.#closeAfterTimeout(), this.#timeout).unref();
  }

  #recovered(failure: Failure): void {
    this.#failures.delete(failure);
    if (this.#failures.size > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (!this.#isClosed) return;
    this.#isClosed = false;
    this.#listener?.serving();
    for (const frontEnd of this.#frontEnds) frontEnd.serving();
  }

  #closeAfterTimeout(): void {
    this.#timer = undefined;
    this.#isClosed = true;

    const reason = FAILURES[this.#failures.has("jetstream") ? "jetstream" : "lease"];
    this.#log.error({ seconds: this.#timeout / 1000, reason }, "closing the connections (AMQP_NATS_TIMEOUT)");
    this.#listener?.timedOut();
    this.closing(reason);
  }

  #reportBlocked(): void {
    const reason = this.#reason();
    for (const frontEnd of this.#frontEnds) frontEnd.blocked(reason);
  }

  #reason(): string | undefined {
    if (this.#failures.has("jetstream")) return "JetStream is unavailable";
    if (this.#isLeaderless) return "the stream has no leader";
    return this.#isFull ? STREAM_FULL : undefined;
  }
}

/** The `Health` of a virtual host follows every event, and a NATS account only the connection. */
type Follower = Pick<JetStreamListener, "disconnected" | "reconnected"> & Partial<JetStreamListener>;

export class JetStreamListeners implements JetStreamListener {
  /** Each listener with the prefix of its queues in consumer names. */
  readonly #joined: Map<Follower, string> = new Map();
  #isAway: boolean = false;
  #isFull: boolean = false;
  #isLeaderless: boolean = false;

  /** `prefix`: the tenant's prefix of consumer names; empty without a tenant. */
  join(listener: Follower, prefix = ""): void {
    this.#joined.set(listener, prefix);
    if (this.#isAway) listener.disconnected();
    if (this.#isFull) listener.full?.(/* full */ true);
    if (this.#isLeaderless) listener.leaderless?.(/* stalled */ true);
  }

  leave(listener: Follower): void {
    this.#joined.delete(listener);
  }

  get #listeners(): Iterable<Follower> {
    return this.#joined.keys();
  }

  /**
   * Notifies the virtual host that the consumer belongs to. One without a tenant ignores consumers that are not its
   * queues.
   */
  consumerLeaderChanged(consumer: string): void {
    for (const [listener, prefix] of this.#joined)
      if (consumer.startsWith(prefix)) listener.consumerLeaderChanged?.(consumer.slice(prefix.length));
  }

  /** Notifies the virtual host that the consumer belongs to. */
  consumerUpdated(state: ConsumerState): void {
    for (const [listener, prefix] of this.#joined)
      if (state.queue.startsWith(prefix))
        listener.consumerUpdated?.({ ...state, queue: state.queue.slice(prefix.length) });
  }

  streamUpdated(queueId: number): void {
    for (const listener of this.#listeners) listener.streamUpdated?.(queueId);
  }

  /** Tells each virtual host which of its own queues lack their consumers. */
  consumersMissing(names: readonly string[]): void {
    for (const [listener, prefix] of this.#joined) {
      const own = names.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
      if (own.length > 0) listener.consumersMissing?.(own);
    }
  }

  /** Asks the virtual host that the consumer belongs to. */
  async held(consumer: string): Promise<Held | undefined> {
    const asked = [...this.#joined].filter(([, prefix]) => consumer.startsWith(prefix));
    const answers = await Promise.all(
      asked.map(([listener, prefix]) => listener.held?.(consumer.slice(prefix.length))),
    );
    return answers.find((answer) => answer !== undefined);
  }

  disconnected(): void {
    this.#isAway = true;
    for (const listener of this.#listeners) listener.disconnected();
  }

  reconnected(restarted: boolean): void {
    this.#isAway = false;
    for (const listener of this.#listeners) listener.reconnected(restarted);
  }

  full(full: boolean): void {
    this.#isFull = full;
    for (const listener of this.#listeners) listener.full?.(full);
  }

  writable(): void {
    for (const listener of this.#listeners) listener.writable?.();
  }

  mayWrite(): boolean {
    for (const listener of this.#listeners) if (listener.mayWrite?.() === false) return false;
    return true;
  }

  leaderless(isLeaderless: boolean): void {
    this.#isLeaderless = isLeaderless;
    for (const listener of this.#listeners) listener.leaderless?.(isLeaderless);
  }
}
