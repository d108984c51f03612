/** Runs a shovel for calls: opens its ends, reopens them after a failure, and keeps its state. */

import { setTimeout as sleep } from "node:timers/promises";
import type { LocalEndpoint } from "../endpoint.ts";
import type { Fault } from "../failures.ts";
import type { PumpStatus } from "../pump.ts";
import { CallContent } from "./content.ts";
import type { CallDefinition } from "./definition.ts";
import { type NatsAccess, NatsEnd } from "./nats.ts";
import type { CallSession, Calls } from "./session.ts";
import { hasWildcard } from "./subjects.ts";
import { CallsToService } from "./to-service.ts";
import { CallsToWorker } from "./to-worker.ts";

/** How long a stop waits for the answers to pending calls. */
const STOP_TIMEOUT_MS = 2_000;
const STOP_POLL_MS = 20;
/**
 * The shovel counts as blocked for this long after its destination last failed. A request without a service is retried
 * sooner.
 */
const BLOCKED_MS = 3_000;

const EVENTS_REMEDY = 'to carry one-way events, delete the shovel, and create it again with "nats-mode": "events"';
const ONLY_EVENTS: Fault = {
  reason: "it carries calls, but none of its messages had a reply address",
  remedy: EVENTS_REMEDY,
};

export interface CallShovelOptions {
  readonly definition: CallDefinition;
  readonly nats: NatsAccess;
  readonly natsHeaders: readonly string[];
  openAmqp(): Promise<LocalEndpoint>;
  /** Called when the state changes, or the reason why the shovel is terminated. */
  changed(status: PumpStatus): void;
}

export class CallShovel {
  /** Resolves to false when both ends are closed: unlike a pump, it is never done. Never rejects. */
  readonly ended: Promise<boolean>;
  readonly #options: CallShovelOptions;
  readonly #stopping: AbortController = new AbortController();
  #state: Pick<PumpStatus, "state" | "reason" | "since"> = { state: "starting", since: Date.now() };
  #counts: { forwarded: number; failed: number; lastError?: string } = { forwarded: 0, failed: 0 };
  /** The kinds of message that have found no answer. */
  readonly #unanswered: Set<"call" | "event"> = new Set();
  #calls: Calls | undefined;
  #amqp: LocalEndpoint | undefined;
  #endSession: () => void = () => undefined;
  #unblock: NodeJS.Timeout | undefined;

  constructor(options: CallShovelOptions) {
    this.#options = options;
    this.ended = this.#run();
  }

  get status(): PumpStatus {
    const seesOnlyEvents =
      this.#counts.forwarded === 0 && this.#unanswered.has("event") && !this.#unanswered.has("call");
    const warning = seesOnlyEvents ? ONLY_EVENTS : undefined;
    const reason = this.#state.state === "running" ? this.#amqp?.trouble : undefined;
    const state = reason === undefined ? this.#state : { ...this.#state, state: "blocked" as const, reason };
    return { ...state, ...this.#counts, warning, pending: this.#calls?.pending ?? 0 };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#endSession();
    await this.ended;
  }

  async #run(): Promise<boolean> {
    const { signal } = this.#stopping;
    const { reconnectDelayMs } = this.#options.definition;
    while (!signal.aborted) {
      await this.#session().catch((error: Error) => this.#enter("terminated", error.message));
      if (reconnectDelayMs === 0) break;
      await sleep(reconnectDelayMs, undefined, { signal }).catch(() => undefined);
    }
    return false;
  }

  /** Lasts until the shovel is stopped, and rejects if an end fails before. */
  async #session(): Promise<void> {
    const { definition, natsHeaders, openAmqp } = this.#options;
    const { promise: ended, resolve: end } = Promise.withResolvers<Error | undefined>();
    this.#endSession = () => end(undefined);
    const unlessEnded = <T>(work: Promise<T>): Promise<T | undefined> =>
      Promise.race([work, ended.then((error) => error && Promise.reject(error))]);
    let amqp: LocalEndpoint | undefined;
    let nats: NatsEnd | undefined;
    try {
      amqp = await openAmqp();
      this.#amqp = amqp;
      nats = await this.#openNats(end);
      const session = { ...this.#reports(), definition, nats, amqp, content: new CallContent(natsHeaders), lost: end };
      this.#calls = definition.natsEnd === "src" ? new CallsToWorker(session) : new CallsToService(session);
      await unlessEnded(this.#prepare(amqp));
      if (!this.#stopping.signal.aborted) await unlessEnded(this.#calls.start());
      this.#enter("running");
      const error = await ended;
      if (error !== undefined) throw error;
    } finally {
      await this.#finishCalls();
      // The requests return to their queue first, so that the end of the connection cannot reject them.
      await amqp?.close().catch(() => undefined);
      await nats?.close();
    }
  }

  async #openNats(lost: (error: Error) => void): Promise<NatsEnd> {
    const { subject, natsEnd } = this.#options.definition;
    const isChosenByClient = (denied: string): boolean =>
      natsEnd === "dest" && hasWildcard(subject) && denied.startsWith(subject.slice(0, -1));
    return new NatsEnd(await this.#options.nats.connect(), lost, (denied) => !isChosenByClient(denied));
  }

  async #prepare(amqp: LocalEndpoint): Promise<void> {
    const { definition } = this.#options;
    const { queue, queueArguments, exchange } = definition.amqp;
    // The gateway's login may lack the right to ask.
    const [stream] = await amqp.management.inspector.nats.streamsOn(definition.subject).catch(() => []);
    if (stream !== undefined)
      throw new Error(
        `the stream ${stream} stores ${definition.subject}, and would answer each call: use another subject, or "nats-mode": "events"`,
      );
    if (queue !== undefined) await amqp.ensureQueue(queue, queueArguments);
    if (queue !== undefined) amqp.watch({ kind: "queue", name: queue });
    else if (exchange) amqp.watch({ kind: "exchange", name: exchange });
  }

  async #finishCalls(): Promise<void> {
    const calls = this.#calls;
    if (calls === undefined) return;
    await calls.stopTaking();
    const deadline = performance.now() + STOP_TIMEOUT_MS;
    while (calls.pending > 0 && performance.now() < deadline) await sleep(STOP_POLL_MS);
    calls.close?.();
    this.#calls = undefined;
    clearTimeout(this.#unblock);
  }

  #reports(): Pick<CallSession, "answered" | "unanswered" | "failed" | "blocked"> {
    return {
      answered: () => void this.#counts.forwarded++,
      unanswered: ({ hasReplyAddress }) => void this.#unanswered.add(hasReplyAddress ? "call" : "event"),
      failed: (reason) => {
        this.#counts.failed++;
        this.#counts.lastError = reason;
      },
      blocked: (reason) => {
        if (this.#state.state === "running") this.#enter("blocked", reason);
        if (this.#state.state !== "blocked") return;
        this.#state = { ...this.#state, reason };
        clearTimeout(this.#unblock);
        this.#unblock = setTimeout(() => this.#state.state === "blocked" && this.#enter("running"), BLOCKED_MS).unref();
      },
    };
  }

  #enter(state: PumpStatus["state"], reason?: string): void {
    if (this.#stopping.signal.aborted || (state === this.#state.state && reason === this.#state.reason)) return;
    this.#state = { state, reason, since: Date.now() };
    this.#options.changed(this.status);
  }
}
