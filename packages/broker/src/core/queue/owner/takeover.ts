/**
 * The only recovery: brings a level's entries in line with its JetStream consumer. It runs for a new owner, after a reconnect or an
 * election, and after a gap in the consumer sequence.
 *
 * JetStream tells how many messages are unacknowledged, but not which. So the owner naks the range in which they lie and pulls, until
 * it has as many entries. A purge of the stream or a pull of the previous owner may take the naks away; then the count differs, and
 * the round is repeated. That is safe because nobody else delivers from this consumer.
 */
import { antichain } from "@amqp/translator";
import { type ConsumerState, JetStreamUnavailable, type PulledMessage } from "../../ports/jetstream.ts";
import { shownName } from "../../ports/shown-name.ts";
import { ConsumerMissing, readConsumerState } from "../../storage/consumer-state.ts";
import { Fetch } from "../../storage/fetch.ts";
import { anyAbove, intervalsOf } from "../../storage/stream-search.ts";
import { readCommitted } from "../../storage/transaction.ts";
import { pause } from "../clock.ts";
import type { Entry, Level } from "../state/entities.ts";
import type { OwnerParts } from "./parts.ts";
import { recoveryRanges } from "./recovery-ranges.ts";

const FETCH_MESSAGES = 1_000;
/** Naks after which JetStream's answer is awaited. */
const NAK_BATCH = 5_000;
/** A rebuilt consumer delivers the whole history again, which must not be read into memory. */
const MAX_FORGOTTEN_ENTRIES = 10_000;
const MAX_ROUNDS = 12;
/** After so many rounds without a missing message, JetStream counts messages that it cannot deliver, as after damage to its files. */
const MAX_EMPTY_ROUNDS = 8;
/** These of the empty rounds nak the whole span: no search finds a message that was deleted, and only its nak clears it. */
const WHOLE_SPAN_ROUNDS: readonly number[] = [1, 4];
const ROUND_PAUSE_MS = 10;
const SLOW_SEARCH_MS = 1_000;

export interface TakeoverSteps {
  /** Throws if the takeover has to begin again. */
  check(): void;
  /** Gets the first state, before any message has been pulled. */
  began(state: ConsumerState): void;
  /** Resolves when the messages that no gateway has reported may be requeued. */
  mayRequeue(): Promise<void>;
  arrived(message: PulledMessage): void;
}

export class Takeover {
  /** How many messages JetStream counts as unacknowledged, and did not deliver. */
  undeliverable: number = 0;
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
  async run(): Promise<ConsumerState> {
    const { clock, state: queue } = this.#parts;
    const maxEntries = queue.ledger.entries.size + MAX_FORGOTTEN_ENTRIES;
    let state = await this.#readState();
    this.#steps.began(state);
    let [isVerified, hasProgressed] = [false, true];
    let [failures, emptyRounds, fewest] = [0, 0, Number.POSITIVE_INFINITY];
    while (failures < MAX_ROUNDS) {
      if (state.ackPending > 0) state = await this.#acknowledgeAgain(state);
      const isBehind = queue.ledger.entries.size < maxEntries && (await this.#hasForgotten(state));
      const missing = state.ackPending - this.#known(state).size;
      if (!isBehind && missing < fewest) [fewest, emptyRounds, hasProgressed] = [missing, 0, true];
      const isComplete = !isBehind && missing <= 0;
      if (emptyRounds >= MAX_EMPTY_ROUNDS || (isComplete && (isVerified || !this.#isDoubtful(state, missing)))) {
        this.undeliverable = Math.max(0, missing);
        await this.#removeSettled();
        return state;
      }
      if (!hasProgressed && !isComplete && ++failures > 1) await pause(clock, ROUND_PAUSE_MS * failures ** 2);
      const before = state;
      this.#expectedSequence = state.deliveredSequence;
      if (isBehind) await this.#fetch(this.#highest - state.delivered, Number.POSITIVE_INFINITY);
      else
        await this.#recover(
          state,
          isComplete ? state.ackPending : missing,
          !isComplete && WHOLE_SPAN_ROUNDS.includes(emptyRounds),
        );
      isVerified ||= isComplete;
      state = await this.#readState();
      hasProgressed = isBehind && state.delivered > before.delivered;
      // A round says nothing if the pull of a previous owner took a message.
      emptyRounds = !isBehind && state.deliveredSequence === this.#expectedSequence ? emptyRounds + 1 : 0;
    }
    throw new JetStreamUnavailable(`JetStream does not deliver the unacknowledged messages of ${this.#level.name}`);
  }

  get #highest(): number {
    return Math.max(this.#level.position, this.#level.highestDelivered);
  }

  /** A late acknowledgement of the previous owner lowers JetStream's count, and can so hide a message that has not arrived. */
  #isDoubtful({ ackPending, ackFloor, delivered }: ConsumerState, missing: number): boolean {
    const isAbsent = ({ ackSubject, sequence }: Entry): boolean =>
      ackSubject === undefined && sequence > ackFloor && sequence <= delivered;
    return ackPending > 0 && (missing < 0 || this.#parts.state.ledger.entriesOf(this.#level).some(isAbsent));
  }

  async #readState(): Promise<ConsumerState> {
    const state = await readConsumerState(this.#parts, this.#level.name);
    this.#steps.check();
    if (state === undefined)
      throw new ConsumerMissing(`the consumer of the queue ${shownName(this.#level.name)} is gone`);
    return state;
  }

  /** JetStream ignores the acknowledgements that it has already. */
  async #acknowledgeAgain({ ackFloor, delivered }: ConsumerState): Promise<ConsumerState> {
    const { jetstream, acks } = this.#parts;
    const { name } = this.#level;
    do {
      this.#steps.check();
      sendDeferred(this.#parts, this.#level);
      for (const sequence of new Set(acks.all))
        if (sequence > ackFloor && sequence <= delivered) {
          jetstream.ackOrphan(name, sequence, 1);
          this.#acknowledged.add(sequence);
        }
    } while (!(await jetstream.settled(name)));
    return await this.#readState();
  }

  /** A server that was killed does not know its latest deliveries, and ignores their acknowledgements until it has made them again. */
  async #hasForgotten({ delivered, filters }: ConsumerState): Promise<boolean> {
    return this.#highest > delivered && (await anyAbove(this.#parts.jetstream, filters, delivered, this.#highest));
  }

  /** The sequences that the state certainly counts as unacknowledged. */
  #known({ delivered }: ConsumerState): ReadonlySet<number> {
    const level = this.#level;
    const known = new Set<number>();
    const add = ({ ackSubject, sequence }: Entry): void => {
      const isCounted = ackSubject !== undefined && sequence <= delivered && !this.#acknowledged.has(sequence);
      if (isCounted) known.add(sequence);
    };
    for (const entry of this.#parts.state.ledger.entriesOf(level)) add(entry);
    for (const { entry } of level.deferred) add(entry);
    return known;
  }

  async #recover(state: ConsumerState, missing: number, isWhole: boolean): Promise<void> {
    const { jetstream, topology, clock } = this.#parts;
    const { name } = this.#level;
    const slowAt = clock.elapsed() + SLOW_SEARCH_MS;
    const queue = topology.queue(name);
    const bound = queue === undefined ? [] : intervalsOf(topology, queue).flatMap(({ filters }) => filters);
    const ranges = isWhole
      ? [{ above: state.ackFloor, until: state.delivered }]
      : await recoveryRanges(jetstream, state, antichain([...state.filters, ...bound]), () => clock.elapsed() > slowAt);
    await this.#steps.mayRequeue();
    const known = this.#known(state);
    let sent = 0;
    for (const { above, until } of ranges) {
      for (let sequence = above + 1; sequence <= until; sequence++) {
        this.#steps.check();
        if (known.has(sequence)) continue;
        // JetStream ignores a consumer sequence up to its ack floor, which a purge can raise to the latest delivery.
        jetstream.nakOrphan(name, sequence, state.deliveredSequence + 1);
        if (++sent % NAK_BATCH === 0) await jetstream.settled(name);
      }
    }
    await jetstream.settled(name);
    for (let left = missing; left > 0; ) {
      const messages = await this.#fetch(left, state.delivered);
      if (messages === undefined) return;
      left -= messages.filter(({ sequence }) => !known.has(sequence)).length;
    }
  }

  /** Undefined if JetStream has no more messages up to that sequence. */
  async #fetch(count: number, upTo: number): Promise<readonly PulledMessage[] | undefined> {
    this.#steps.check();
    const arrived = (message: PulledMessage): void => {
      this.#expectedSequence++;
      this.#steps.arrived(message);
    };
    const fetch = new Fetch((sink) => this.#parts.jetstream.openPull(this.#level.name, sink), arrived);
    const { messages, reason } = await fetch.request(Math.max(1, Math.min(count, FETCH_MESSAGES)));
    for (const message of messages) arrived(message);
    await fetch.close();
    if (reason === "lost" || reason === "gone") this.#expectedSequence = Number.NaN;
    return reason === undefined && messages.every(({ sequence }) => sequence <= upTo) ? messages : undefined;
  }

  /** Reported messages that JetStream did not deliver were settled before, and so were those that a transaction has recorded. */
  async #removeSettled(): Promise<void> {
    const { jetstream, topology, state } = this.#parts;
    const level = this.#level;
    const committed = level.ready.length === 0 ? undefined : await readCommitted(jetstream, topology.root, level.name);
    this.#steps.check();
    for (const entry of state.ledger.entriesOf(level)) {
      const isCommitted = entry.isReady && committed?.has(entry.sequence) === true;
      if (entry.ackSubject !== undefined && !isCommitted) continue;
      state.ledger.withdraw(entry);
      if (isCommitted || entry.death !== undefined) state.ledger.remove(entry, "ack");
      else state.ledger.forget(entry);
    }
  }
}

export function sendDeferred({ jetstream }: OwnerParts, level: Level): void {
  for (const { entry, how } of level.deferred.splice(0))
    if (entry.ackSubject === undefined) jetstream.ackOrphan(level.name, entry.sequence, 1);
    else jetstream.settle(entry.ackSubject, how);
}
