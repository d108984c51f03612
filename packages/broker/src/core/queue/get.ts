/**
 * basic.get: taking one ready message without a subscription.
 *
 * It sees what was requeued just before, also if the stream is trimmed meanwhile, skips what is not in the queue, and serves the
 * waiting requests of one queue in order, with one fetch.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isTimeout, JetStreamUnavailable, type PulledMessage } from "../ports/jetstream.ts";
import { readConsumerState } from "../storage/consumer-state.ts";
import { type Batch, Fetch } from "../storage/fetch.ts";
import {
  ATTEMPTS,
  ConsumerLag,
  hasUndelivered,
  isAvailable,
  type Mutex,
  type QueueParts,
  tellDiscounts,
  untilAvailable,
} from "./operation.ts";
import type { UnackedDelivery } from "./unacked.ts";

/** How often it is tried again while other pulls may have the message. */
const LOOKS = 10;
/** Under overload a trim can fall into every recovery. After this time, a get takes the next message, even out of order. */
const ORDERING_TIMEOUT_MS = 15_000;

interface Caller {
  readonly resolve: (delivery: UnackedDelivery | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class GetRequests {
  readonly #parts: QueueParts;
  readonly #mutex: Mutex;
  #callers: Caller[] = [];
  #fetch: Fetch | undefined;
  readonly #isCertain: () => boolean;
  /** Requests from before may have been recovered by others meanwhile: the lease lapsed, or the connection was lost. */
  #invalidations = 0;
  /** The latest trim after which nothing of this queue is missing: see {@link Trims}. */
  #seenTrims = 0;

  /**
   * `isCertain`: whether the deliveries of all replicas before a restart of JetStream are known. Until then nothing is
   * fetched.
   */
  constructor(parts: QueueParts, mutex: Mutex, isCertain: () => boolean) {
    this.#parts = parts;
    this.#mutex = mutex;
    this.#isCertain = isCertain;
  }

  get(): Promise<UnackedDelivery | undefined> {
    return new Promise((resolve, reject) => {
      this.#callers.push({ resolve, reject });
      if (this.#callers.length === 1) void this.#begin(0);
    });
  }

  /** The lease lapsed or the connection was lost: what was fetched is not this process's any more. */
  invalidate(): void {
    this.#invalidations++;
  }

  /** Ends the fetch. Runs under the queue's mutex. */
  async close(): Promise<void> {
    const fetch = this.#fetch;
    this.#fetch = undefined;
    await fetch?.close().catch(() => undefined);
  }

  /**
   * Serves all waiting callers. `tries`: how often their fetch was lost; `forgottenAt`: since when JetStream has forgotten
   * what was requeued.
   */
  async #begin(tries: number, forgottenAt?: number): Promise<void> {
    const { name, options, requeueOrder, givenBack } = this.#parts;
    try {
      if (!isAvailable(this.#parts) || !this.#isCertain()) await untilAvailable(this.#parts, this.#isCertain);
      // What was lost in transit is requeued first, and fetched again.
      if (tries > 0) await options.recover(name);
      // A second recovery would void the result of the first, and the next fetch would begin another.
      else if (forgottenAt !== undefined) await (givenBack.restoring ?? options.recover(name));
      await this.#requeued();
      await requeueOrder.sorted();
      await this.#mutex.run(() => this.#serve(tries, forgottenAt));
    } catch (error) {
      const waiting = this.#callers;
      this.#callers = [];
      for (const caller of waiting) caller.reject(error);
    }
  }

  async #serve(tries: number, forgottenAt: number = performance.now()): Promise<void> {
    const callers = this.#callers;
    this.#callers = [];
    try {
      await this.#requeued();
      await this.#parts.settlements.written;
      const lag = new ConsumerLag(this.#parts.jetstream);
      const keepsOrder = performance.now() - forgottenAt < ORDERING_TIMEOUT_MS;
      let unsure = 0;
      while (callers.length > 0 && unsure < LOOKS) {
        const isForgotten = keepsOrder && this.#wasTrimmed && (await this.#hasForgotten());
        const answer = isForgotten ? "forgotten" : await this.#round(callers, lag, keepsOrder);
        if (answer === "forgotten") {
          // After the mutex is released, since recovery needs it.
          this.#callers.unshift(...callers);
          void this.#begin(tries, forgottenAt);
          return;
        }
        if (answer === "empty") break;
        if (answer === "unsure") await sleep(++unsure);
        if (answer === "lost")
          throw new JetStreamUnavailable(`queue '${this.#parts.name}' could not be read: JetStream lost the request`);
      }
      for (const caller of callers) caller.resolve(undefined);
    } catch (error) {
      await this.close();
      if (tries < ATTEMPTS && isTimeout(error)) {
        // After the mutex is released, since recovery needs it.
        this.#callers.unshift(...callers);
        void this.#begin(tries + 1);
      } else for (const caller of callers) caller.reject(error);
    }
  }

  /** Resolves when what was requeued is back in the queue; undefined if it is. */
  #requeued(): Promise<void> | undefined {
    const { sharedPull, settlements } = this.#parts;
    return sharedPull.isDraining ? sharedPull.drained().then(() => settlements.requeued()) : settlements.requeued();
  }

  get #wasTrimmed(): boolean {
    return this.#seenTrims !== this.#parts.options.trims.begun;
  }

  /** Whether messages may be missing that were requeued before the latest trim. */
  async #hasForgotten(fetched = 0): Promise<boolean> {
    const { name, jetstream, unacked, options } = this.#parts;
    await options.trims.over();
    this.#seenTrims = options.trims.begun;
    await this.#parts.settlements.settled();
    const state = await jetstream.consumerState(name);
    if (state === undefined || state.ackPending <= unacked.size + fetched) return false;
    return state.ackPending > unacked.size + fetched + (await options.unackedElsewhere(name)).size;
  }

  /** One fetch for all waiting callers. */
  async #round(
    callers: Caller[],
    lag: ConsumerLag,
    keepsOrder: boolean,
  ): Promise<"more" | "empty" | "unsure" | "lost" | "forgotten"> {
    const { name, jetstream, unacked, options, settlements, redelivered, readAhead, givenBack } = this.#parts;
    // A fetch that begins while disconnected could be answered before the restart is known, with messages that lack their flag.
    if (!this.#isCertain() || !jetstream.isConnected)
      throw new JetStreamUnavailable(`queue '${name}' cannot be read: JetStream was disconnected meanwhile`);
    const invalidations = this.#invalidations;
    if (this.#parts.emptyMark.isSet && (await this.#parts.emptyMark.holds())) return "empty";
    if (givenBack.restoring !== undefined && keepsOrder) return "forgotten";
    const ahead = readAhead.take(callers.length);
    if (ahead !== undefined) {
      if (ahead instanceof Promise) await ahead.then(() => this.#requeued());
      else for (const message of ahead) await this.#give(message, Date.now(), invalidations, callers);
      return "more";
    }
    this.#fetch ??= new Fetch(
      (sink) => jetstream.openPull(name, sink),
      (stray) => settlements.requeue(stray),
    );
    const asked = Date.now();
    // A single server that answers the pull has received the acknowledgements before it.
    const { messages, reason } = await (jetstream.isClustered
      ? this.#fetchSettled(this.#fetch, callers.length)
      : this.#fetch.request(callers.length));
    for (const message of messages) this.#parts.dispatcher.observe(message);
    const isChecked = this.#wasTrimmed && reason !== "lost" && (keepsOrder || messages.length === 0);
    const isOvertaking = keepsOrder && messages.some((message) => givenBack.isOvertaking(message));
    if (isOvertaking || (isChecked && (await this.#hasForgotten(messages.length).catch(() => true)))) {
      // Something older may have been forgotten just before: the recovery requeues these too, in order.
      for (const message of messages)
        if (!unacked.renew(message)) redelivered.returned(message.sequence, message.attempts);
      await tellDiscounts(this.#parts);
      await options.trims.over();
      this.#seenTrims = options.trims.begun;
      return "forgotten";
    }
    for (const message of messages) await this.#give(message, asked, invalidations, callers);
    if (reason === undefined) return "more";
    if (reason === "lost") return "lost";
    await settlements.settled();
    const state = await readConsumerState(this.#parts, name);
    if (state === undefined) return "empty";
    // The consumer may be behind the stream.
    if (await lag.isBehindOrFail(name, (until) => hasUndelivered(this.#parts, state, until))) return "more";
    this.#parts.emptyMark.set(state);
    if (readAhead.isActive) return "more";
    if (reason === "empty") return "empty";
    // Other pulls wait too, so an empty answer says little: is there a message that no client has?
    const unackedElsewhere = (await options.unackedElsewhere(name)).size;
    return state.ackPending > unacked.size + unackedElsewhere ? "unsure" : "empty";
  }

  /** A cluster drops acknowledgements while it elects a leader. Their proof shares the round trip of the pull. */
  async #fetchSettled(fetch: Fetch, count: number): Promise<Batch> {
    const { unacked, settlements } = this.#parts;
    const invalidations = this.#invalidations;
    const [batch, [proof]] = await Promise.all([fetch.request(count), Promise.allSettled([settlements.settled()])]);
    if (proof.status === "fulfilled") return batch;
    if (invalidations === this.#invalidations)
      for (const message of batch.messages) if (!unacked.renew(message)) settlements.requeue(message);
    throw proof.reason;
  }

  async #give(message: PulledMessage, asked: number, invalidations: number, callers: Caller[]): Promise<void> {
    const { unacked, options, settlements, dispatcher } = this.#parts;
    if (invalidations === this.#invalidations && unacked.renew(message)) return;
    const inside = dispatcher.bindingFilter.holds(message) || (await dispatcher.bindingFilter.decide(message));
    if (inside === undefined) {
      settlements.requeue(message);
      throw new JetStreamUnavailable(`queue '${this.#parts.name}' cannot be read: a binding of it is being undone`);
    }
    if (invalidations !== this.#invalidations || !options.holdsLease())
      throw new JetStreamUnavailable(
        `queue '${this.#parts.name}' cannot be read: the lease lapsed, or the connection was lost, meanwhile`,
      );
    const caller = callers[0];
    if (caller === undefined) {
      settlements.requeue(message);
      return;
    }
    if (inside && dispatcher.passes(message, asked)) return;
    const isDue = inside && dispatcher.isAccepted(message);
    const delivery = isDue ? dispatcher.toDelivery(message, true) : undefined;
    if (delivery === undefined) {
      settlements.ack(message);
      return;
    }
    dispatcher.traffic.countDelivery(delivery.redelivered);
    options.tracer?.delivered(dispatcher.visibleName, delivery);
    this.#parts.pendingCount.taken(message);
    callers.shift();
    caller.resolve(delivery);
  }
}
