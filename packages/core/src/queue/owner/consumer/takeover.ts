import { type ConsumerState, Fetch, JetStreamUnavailable, type PulledMessage } from "../../../ports/jetstream.ts";
import { lastSettled } from "../../../ports/records/checkpoint.ts";
import { shownName } from "../../../ports/records/shown-name.ts";
import { ConsumerMissing, readConsumerState } from "../../../storage/consumer-state.ts";
import { anyAbove } from "../../../storage/stream-search.ts";
import { readCommitted } from "../../../storage/transaction.ts";
import { pause } from "../../clock.ts";
import type { Recovered } from "../../state/queue-state.ts";
import { NO_PROGRESS, nextStep, type Observed, type Step } from "../../state/takeover-steps.ts";
import type { Entry, Level } from "../../state/view.ts";
import type { OwnerParts } from "../parts.ts";

const FETCH_MESSAGES = 1_000;
/** Settlements after which JetStream's answer is awaited. */
const BATCH_SETTLEMENTS = 5_000;
/** A rebuilt consumer delivers the whole history again, which must not be read into memory. */
const MAX_FORGOTTEN_ENTRIES = 10_000;

export interface TakeoverSteps {
  /** Called before each step. Throws if the takeover has to begin again. */
  check(): void;
  /** Gets the first state, before any message has been pulled. */
  began(state: ConsumerState): Promise<void>;
  /** Resolves when the messages that no gateway has reported may be requeued. */
  mayRequeue(): Promise<void>;
  arrived(message: PulledMessage): void;
  findRepeats(position: number): Promise<readonly number[]>;
}

export class Takeover {
  readonly #parts: OwnerParts;
  readonly #level: Level;
  readonly #steps: TakeoverSteps;
  /** JetStream no longer counts these, although the owner may hear of their acknowledgements only later. */
  readonly #acknowledged: Set<number> = new Set();
  /** The consumer sequence, if every delivery of this round has arrived. */
  #expectedSequence = 0;

  constructor(parts: OwnerParts, level: Level, steps: TakeoverSteps) {
    this.#parts = parts;
    this.#level = level;
    this.#steps = steps;
  }

  /** Resolves to the state at which every unacknowledged message has an entry. */
  async run(): Promise<ConsumerState & Recovered> {
    const { clock, state: queue } = this.#parts;
    const maxEntries = queue.unsettled.entries.size + MAX_FORGOTTEN_ENTRIES;
    let state = await this.#readState();
    await this.#steps.began(state);
    let before = NO_PROGRESS;
    for (;;) {
      if (state.ackPending > 0) state = await this.#acknowledgeAgain(state);
      const observed = await this.#observe(state, maxEntries);
      const { step, progress } = nextStep(before, observed);
      before = progress;
      if (step.kind === "done") {
        const repeats = queue.unsettled.entries.size < maxEntries ? [] : await this.#steps.findRepeats(state.delivered);
        return {
          ...state,
          undeliverable: Math.max(0, observed.missing),
          repeats,
          committed: await this.#readCommitted(),
        };
      }
      if (!("pauseMs" in step))
        throw new JetStreamUnavailable(`JetStream does not deliver the unacknowledged messages of ${this.#level.name}`);
      if (step.pauseMs > 0) await pause(clock, step.pauseMs);
      this.#expectedSequence = state.deliveredSequence;
      if (step.kind === "catch-up") await this.#fetch(this.#highest - state.delivered, Number.POSITIVE_INFINITY);
      else await this.#requeue(state, step, progress.emptyRounds);
      state = await this.#readState();
    }
  }

  get #highest(): number {
    const { position, highestDelivered, progress } = this.#level;
    return Math.max(position, highestDelivered, lastSettled(progress.checkpoint));
  }

  async #observe(state: ConsumerState, maxEntries: number): Promise<Observed> {
    const { unsettled } = this.#parts.state;
    const lacksDelivery = (above: number, upTo: number): boolean =>
      unsettled
        .entriesOf(this.#level)
        .some(({ ackSubject, sequence }) => ackSubject === undefined && sequence > above && sequence <= upTo);
    // Behind a checkpoint there is no history, and the previous owner had the messages up to a reported one in memory
    // too.
    const mustReach =
      this.#level.progress.isUnreplicated &&
      state.deliversAll !== true &&
      lacksDelivery(state.delivered, Number.POSITIVE_INFINITY);
    return {
      ...state,
      isBehind: (mustReach || unsettled.entries.size < maxEntries) && (await this.#hasForgotten(state)),
      missing: state.ackPending - this.#known(state).length,
      hasAbsent: lacksDelivery(state.ackFloor, state.delivered),
      wasUndisturbed: state.deliveredSequence === this.#expectedSequence,
    };
  }

  async #readState(): Promise<ConsumerState> {
    const state = await readConsumerState(this.#parts, this.#level.name);
    this.#steps.check();
    if (state === undefined)
      throw new ConsumerMissing(`the consumer of the queue ${shownName(this.#level.name)} is gone`);
    return state;
  }

  /** JetStream ignores the acknowledgements that it has already. */
  async #acknowledgeAgain(state: ConsumerState): Promise<ConsumerState> {
    const { jetstream } = this.#parts;
    const level = this.#level;
    const repeated = new Set<number>();
    let isPrompt: boolean;
    do {
      isPrompt = true;
      this.#steps.check();
      for (const _batch of this.#sendAcknowledgements(state, repeated)) {
        isPrompt = await jetstream.settled(level.name);
        if (!isPrompt) break;
        this.#steps.check();
      }
      if (!isPrompt) repeated.clear();
      // The settlements that remain deferred are sent all at once when the takeover ends.
    } while (!isPrompt || level.deferred.length > BATCH_SETTLEMENTS);
    return await this.#readState();
  }

  /**
   * Sends the deferred settlements, and the recent acknowledgements that are not yet in `repeated`. Yields after each
   * batch.
   */
  *#sendAcknowledgements({ ackFloor, delivered }: ConsumerState, repeated: Set<number>): Generator<void> {
    const { jetstream, acks } = this.#parts;
    const level = this.#level;
    while (level.deferred.length > BATCH_SETTLEMENTS) {
      sendDeferred(this.#parts, level, BATCH_SETTLEMENTS);
      yield;
    }
    sendDeferred(this.#parts, level);
    for (const sequence of [...acks.all]) {
      if (sequence <= ackFloor || sequence > delivered || repeated.has(sequence)) continue;
      jetstream.ackOrphan(level.name, sequence, 1);
      this.#acknowledged.add(sequence);
      repeated.add(sequence);
      if (repeated.size % BATCH_SETTLEMENTS === 0) yield;
    }
    yield;
  }

  /**
   * A server that was killed does not know its latest deliveries, and ignores their acknowledgements until it has made
   * them again.
   */
  async #hasForgotten({ delivered, filters }: ConsumerState): Promise<boolean> {
    return this.#highest > delivered && (await anyAbove(this.#parts.jetstream, filters, delivered, this.#highest));
  }

  /** The sequences that the state certainly counts as unacknowledged. */
  #known({ delivered }: ConsumerState): readonly number[] {
    const { unsettled } = this.#parts.state;
    const counted = (entries: readonly Entry[]): number[] =>
      entries
        .filter(({ ackSubject, sequence }) => ackSubject !== undefined && sequence <= delivered)
        .map(({ sequence }) => sequence)
        .filter((sequence) => !this.#acknowledged.has(sequence));
    const deferred = new Set(counted(this.#level.deferred.map(({ entry }) => entry)));
    return counted(unsettled.entriesOf(this.#level))
      .filter((sequence) => !deferred.has(sequence))
      .concat([...deferred]);
  }

  async #requeue(state: ConsumerState, { by, count }: Step & { kind: "requeue" }, attempt: number): Promise<void> {
    await this.#steps.mayRequeue();
    this.#steps.check();
    const known = new Set(this.#known(state));
    const hasExpired = by === "expiry" && (await this.#parts.peers.redeliver(this.#level.name, attempt));
    const target = known.size + count;
    if (!hasExpired) await this.#nakSpan(state, known, target);
    // An expiry brings the known messages again, too. Many of them must not stay listed: see nak-window.ts.
    let listed = hasExpired ? state.ackPending : target - known.size;
    while (known.size < target || listed > BATCH_SETTLEMENTS) {
      const fetched = await this.#fetch(Math.max(listed, target - known.size), state.delivered, known);
      if (fetched === undefined) return;
      listed -= fetched;
    }
  }

  /**
   * Naks the unknown sequences. While `known` is far from the size `target`, each batch is pulled at once, before a
   * purge can cancel its naks.
   */
  async #nakSpan(state: ConsumerState, known: Set<number>, target: number): Promise<void> {
    const { ackFloor, delivered, deliveredSequence } = state;
    const { jetstream } = this.#parts;
    const { name } = this.#level;
    for (let sequence = ackFloor + 1, sent = 0; sequence <= delivered; sequence++) {
      this.#steps.check();
      if (known.has(sequence)) continue;
      // JetStream ignores a consumer sequence up to its ack floor, which a purge can raise to the latest delivery.
      jetstream.nakOrphan(name, sequence, deliveredSequence + 1);
      if (++sent % BATCH_SETTLEMENTS !== 0) continue;
      await jetstream.settled(name);
      if (target - known.size > BATCH_SETTLEMENTS) await this.#fetchBatch(delivered, known);
    }
    await jetstream.settled(name);
  }

  async #fetchBatch(upTo: number, known: Set<number>): Promise<void> {
    let left = BATCH_SETTLEMENTS;
    while (left > 0) {
      const fetched = await this.#fetch(left, upTo, known);
      if (fetched === undefined) return;
      left -= fetched;
    }
  }

  /**
   * Pulls up to `count` messages, and adds those up to the sequence `upTo` to `known`. Returns their number, or
   * undefined if JetStream has no more of them.
   */
  async #fetch(count: number, upTo: number, known?: Set<number>): Promise<number | undefined> {
    this.#steps.check();
    const arrived = (message: PulledMessage): void => {
      this.#expectedSequence++;
      if (message.sequence <= upTo) known?.add(message.sequence);
      this.#steps.arrived(message);
    };
    const fetch = new Fetch<PulledMessage>((sink) => this.#parts.jetstream.openPull(this.#level.name, sink), arrived);
    const { messages, reason } = await fetch.request(Math.max(1, Math.min(count, FETCH_MESSAGES)));
    for (const message of messages) arrived(message);
    await fetch.close();
    if (reason === "lost" || reason === "gone") this.#expectedSequence = Number.NaN;
    return reason === undefined && messages.every(({ sequence }) => sequence <= upTo) ? messages.length : undefined;
  }

  async #readCommitted(): Promise<Recovered["committed"]> {
    const { jetstream, topology } = this.#parts;
    const { ready, name } = this.#level;
    return ready.length === 0 ? undefined : await readCommitted(jetstream, topology.root, name);
  }
}

export function sendDeferred({ jetstream }: OwnerParts, level: Level, most?: number): void {
  for (const { entry, how } of level.takeDeferred(most))
    if (entry.ackSubject === undefined) jetstream.ackOrphan(level.name, entry.sequence, 1);
    else jetstream.settle(entry.ackSubject, how);
}
