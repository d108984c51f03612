/**
 * Connects one level of the state to its JetStream consumer: one pull for what the state demands, and a takeover
 * whenever the consumer may have delivered a message that did not arrive.
 */

import { TaskStatus } from "@amqp/jetstream/util";
import {
  type ConsumerState,
  isUnanswered,
  JetStreamUnavailable,
  type Pull,
  type PulledMessage,
  type Settlement,
} from "../../../ports/jetstream.ts";
import type { Range } from "../../../ports/records/checkpoint.ts";
import { storageOf } from "../../../ports/records/queue-storage.ts";
import { shownName } from "../../../ports/records/shown-name.ts";
import { ConsumerMissing } from "../../../storage/consumer-state.ts";
import { pause } from "../../clock.ts";
import type { Entry, Level } from "../../state/view.ts";
import { CheckpointWriter } from "../checkpoint-writer.ts";
import { loadEvicted } from "../evicted.ts";
import { Membership } from "../membership.ts";
import type { LevelStorage, QueueParts } from "../storage.ts";
import type { StreamEnd } from "../stream-end.ts";
import { ConsumerCount } from "./consumer-count.ts";
import { NakWindow } from "./nak-window.ts";
import { PendingCount } from "./pending-count.ts";
import { Replay } from "./replay.ts";
import { sendDeferred, Takeover } from "./takeover.ts";

const RETRY_DELAY_MS = 250;
/** How long a message that JetStream has delivered may be on its way. */
const TRANSIT_MS = 500;
/**
 * A quiet consumer's sequence is compared after so many ticks: first when the pulls of the previous owner have expired.
 */
const FIRST_AUDIT_TICKS = 3;
const AUDIT_INTERVAL_TICKS = 30;

const COUNTED_MESSAGES = 64;
/** Fewer messages are pulled faster than the leader moves a consumer. */
const SKIP_MIN_MESSAGES = 10_000;
/** They go into the queue's record, which has room for a hundred. */
const MAX_SETTLED_RANGES = 50;

export interface OwnerSteps {
  /**
   * Resolves when the gateways have reported their deliveries; with `isRequeueing`, when absent ones have lost theirs
   * too.
   */
  awaitHeldReports(options: { isRequeueing: boolean }): Promise<void>;
  /** Gets the consumer's state as the previous owner left it. */
  inherit(level: Level, state: ConsumerState): void;
}

export class ConsumerStorage implements LevelStorage {
  readonly level: Level;
  readonly usesReader: boolean = false;
  readonly isDormant: boolean = false;
  readonly pendingCount: PendingCount;
  readonly membership: Membership;
  readonly checkpoints: CheckpointWriter;
  /** The consumer sequence of the latest delivery; undefined before the first takeover. */
  #deliverySequence: number | undefined;
  /** Rises with each reason for a takeover. */
  faults: number = 0;
  arrivals: number = 0;
  /** It has read the state that the previous owner left. */
  hasInherited: boolean = false;
  /** When `Level.pending` was announced, by the monotonic clock. */
  pendingAt: number = Number.NEGATIVE_INFINITY;
  /** The time since which the consumer has been missing, by the monotonic clock. */
  missingSince: number | undefined;
  advancedAt: number = Number.NEGATIVE_INFINITY;
  /** The most steps of any attempt since the last complete takeover. */
  #mostSteps = 0;
  readonly #parts: QueueParts;
  readonly #steps: OwnerSteps;
  readonly #replay: Replay;
  readonly #count: ConsumerCount;
  readonly #status: TaskStatus;
  readonly #naks: NakWindow = new NakWindow();
  #pull: Pull | undefined;
  #outstanding = 0;
  #isSyncing: boolean = false;
  #needsRepair: boolean = false;

  #isAuditDue: boolean = false;
  #quietTicks = 0;
  /** The quiet tick of the latest audit, or of the next one once it has a turn. */
  #auditAt = 0;
  /** The settlements that were sent, and up to which of them JetStream has processed them. */
  #sent = 0;
  #proved = 0;

  constructor(parts: QueueParts, level: Level, steps: OwnerSteps) {
    this.level = level;
    this.#parts = parts;
    this.#steps = steps;
    this.pendingCount = new PendingCount(level.name, parts.jetstream, parts.topology);
    this.membership = new Membership(parts, level);
    this.checkpoints = new CheckpointWriter(parts, level);
    this.#replay = new Replay(parts, level, this.checkpoints);
    this.#count = new ConsumerCount(parts, this);
    const fields = { queue: shownName(level.name) };
    this.#status = new TaskStatus({ name: "recovery", failure: "recovering a queue failed", fields, log: parts.log });
  }

  /**
   * Begins a takeover. `mayBeDamaged`: a NATS server has restarted, so the leader checks the consumer before it
   * delivers.
   */
  resync(mayBeDamaged: boolean = false): void {
    this.#parts.state.takeoverNeeded(this.level);
    this.faults++;
    // The leader watches the server of a consumer in memory itself.
    this.#needsRepair ||= mayBeDamaged && storageOf(this.#parts.topology.queue(this.level.name))?.server === undefined;
    if (!this.#isSyncing) void this.#sync();
  }

  /** Pulls the messages that the state demands. To be called after each step in which the queue is served. */
  request(): void {
    const { state, jetstream } = this.#parts;
    const { level } = this;
    loadEvicted(this.#parts, this);
    this.#naks.release(this.#nakIfReady);
    const count = state.startPull(level, this.#outstanding);
    if (count === 0) return;
    this.#outstanding += count;
    if (this.#pull === undefined) {
      const pull: Pull = jetstream.openPull(level.name, {
        message: (message) => this.#pulled(message),
        maxWaitMs: () => this.#parts.renewals.maxWaitMs(() => this.#parts.topology.filters(level.name)),
        ended: (missing, why) => {
          if (pull !== this.#pull) return;
          this.#outstanding -= missing;
          if (why === "lost" || why === "gone") this.resync();
          else this.#parts.changed();
        },
      });
      this.#pull = pull;
    }
    this.#pull.request(count, /* wait */ true);
  }

  readonly #nakIfReady = (sequence: number): void => {
    const entry = this.#parts.state.unsettled.entries.get(sequence);
    if (entry?.isReady === true) this.settle(entry, "nak");
  };

  settle({ ackSubject, sequence }: Entry, how: Settlement): void {
    if (ackSubject === undefined) return;
    if (how !== "nak") this.#naks.remove(sequence);
    else if (!this.#naks.admit(sequence)) return;
    this.#sent++;
    // The next takeover repeats an acknowledgement that cannot be sent.
    if (this.#parts.isActive()) this.#send(ackSubject, how);
    else if (this.level.isSynced) this.resync();
  }

  #send(ackSubject: string, how: Settlement): void {
    const { jetstream, slices } = this.#parts;
    jetstream.settle(ackSubject, how);
    // Otherwise the pulls of other queues would wait behind a flood of settlements.
    slices.pace(this.#probe);
  }

  readonly #probe = (): Promise<boolean> => this.#parts.jetstream.settled(this.level.name);

  /** The stream also reports a read error as a missing message. A takeover brings the message again if it exists. */
  unreadable(entry: Entry): void {
    this.#parts.state.unreadable(entry);
    this.resync();
  }

  bindingChanged(): void {
    this.pendingCount.forget();
    this.membership.forget();
  }

  count(end: StreamEnd, isQuick: boolean): Promise<number | "expired"> {
    return this.#count.read(end, isQuick);
  }

  knownCount(): number | undefined {
    return this.#count.announced();
  }

  /** Reports nothing, because only a level without a consumer has a report. */
  report(): undefined {
    return undefined;
  }

  async estimate(): Promise<number> {
    return ((await this.#parts.jetstream.consumerState(this.level.name))?.pending ?? 0) + this.level.ready.length;
  }

  /** The leader moves the consumer: see `leader/skip.ts`. */
  async skip(upTo: number, deadline: number): Promise<number> {
    const { jetstream, state, peers } = this.#parts;
    const { level } = this;
    if (upTo - level.position < SKIP_MIN_MESSAGES) return 0;
    const [consumer, stream] = await Promise.all([jetstream.consumerState(level.name), jetstream.streamState()]);
    const { pending = 0 } = consumer ?? {};
    // The skip is tested only with servers that also purge exactly.
    if (!stream.canPurge || pending < SKIP_MIN_MESSAGES) return 0;
    return await this.#parts.whilePaused(async () => {
      await this.pause();
      state.purgeArrived(level, upTo, this.#parts.clock.now());
      try {
        await jetstream.settled(level.name);
        if (this.#parts.clock.elapsed() > deadline) return 0;
        const repeats = level.repeatsAbove(level.position);
        const skipped = await peers.skip(level.name, level.position, upTo, this.#settledRanges());
        if (skipped > 0) state.skipped(level, upTo);
        return Math.max(0, skipped - repeats);
      } finally {
        this.resync();
      }
    });
  }

  #settledRanges(): readonly Range[] {
    const { level } = this;
    if (!level.isSynced) return [];
    const unsettled = this.#parts.state.unsettled.sequencesOf(level);
    return [...unsettled.filter((sequence) => sequence <= level.position).sort((a, b) => a - b), level.position + 1]
      .map((sequence, index, all): Range => [all[index - 1] ?? 0, sequence - 1])
      .filter(([above, until]) => above < until)
      .slice(0, MAX_SETTLED_RANGES);
  }

  get mark(): number | undefined {
    return this.#deliverySequence;
  }

  async finalMark(wasReading: boolean): ReturnType<LevelStorage["finalMark"]> {
    const { jetstream } = this.#parts;
    const [state, isPrompt] = await Promise.all([
      // No client has seen a message that the end of the pull has cut off.
      wasReading ? jetstream.consumerState(this.level.name) : undefined,
      this.#proved >= this.#sent || jetstream.settled(this.level.name),
    ]);
    const mark = state?.deliveredSequence ?? this.mark;
    return isPrompt ? { mark, isCutOff: mark !== this.mark } : undefined;
  }

  /** Resolves when JetStream has processed the settlements until now. */
  async settled(): Promise<void> {
    const sent = this.#sent;
    while (this.#proved < sent) {
      const { faults } = this;
      const isPrompt = await this.#parts.jetstream.settled(this.level.name);
      if (isPrompt && faults === this.faults && this.level.isSynced) this.#proved = Math.max(this.#proved, sent);
      else if (!isPrompt) this.resync();
      await this.#parts.serving();
    }
  }

  /**
   * Resolves to the state once every delivery that it counts has arrived. Otherwise to undefined: a takeover has begun.
   */
  async confirm(read: () => Promise<ConsumerState | undefined>): Promise<ConsumerState | undefined> {
    const { faults, mark: before = 0 } = this;
    const state = await read();
    const isOver = (): boolean =>
      faults !== this.faults || (this.#deliverySequence ?? 0) >= (state?.deliveredSequence ?? 0);
    // A timer alone cannot tell a lost delivery from a busy process. This answer comes behind the deliveries.
    if (!(await this.#parts.conditions.until(isOver, TRANSIT_MS))) await this.#parts.jetstream.settled(this.level.name);
    if (faults !== this.faults || !this.level.isSynced) return undefined;
    if (isOver() && state !== undefined && state.deliveredSequence >= before) return state;
    this.resync();
    return undefined;
  }

  /** Finds a lost delivery that no later one reveals, and an unacknowledged message that a takeover has missed. */
  async audit(): Promise<void> {
    const { level } = this;
    const { jetstream, state } = this.#parts;
    if (!level.isSynced) return;
    const sent = this.#sent;
    const read = (): Promise<ConsumerState | undefined> =>
      this.settled().then(() => jetstream.consumerState(level.name));
    const { ackPending = 0 } = (await this.confirm(read).catch(() => undefined)) ?? {};
    if (ackPending === 0 || sent !== this.#sent) return;
    if (ackPending > state.unsettled.entriesOf(level).length + level.consumer.undeliverable) this.resync();
  }

  tick(): void {
    // After a lease that seemed lapsed and was not.
    if (!this.level.isSynced && !this.#isSyncing) void this.#sync();
    if (this.#pull === undefined) return;
    const ticks = this.#quietTicks++;
    if (ticks === FIRST_AUDIT_TICKS) this.#auditAt = ticks;
    else if (ticks === this.#auditAt + AUDIT_INTERVAL_TICKS)
      this.#auditAt = ticks + this.#parts.recoveries.routineDelay();
    if (ticks >= FIRST_AUDIT_TICKS && ticks === this.#auditAt && !this.#isAuditDue) {
      this.#isAuditDue = true;
      void this.#parts.recoveries.runWhenIdle(async () => {
        this.#isAuditDue = false;
        if (this.#parts.isActive()) await this.audit();
      });
    }
    // An unused pull holds subscriptions and a share of the pull budget.
    if (this.#quietTicks > FIRST_AUDIT_TICKS + 1 && this.#outstanding === 0) void this.pause();
  }

  /** Resolves when nothing more can arrive, to whether there was a pull. */
  async pause(): Promise<boolean> {
    const pull = this.#pull;
    this.#pull = undefined;
    this.#outstanding = 0;
    this.#quietTicks = 0;
    await pull?.drain().catch(() => undefined);
    return pull !== undefined;
  }

  #pulled(message: PulledMessage): void {
    const { level } = this;
    if (this.#parts.hasEnded()) return;
    if (this.#outstanding > 0) this.#outstanding--;
    this.#quietTicks = 0;
    this.#parts.renewals.arrived(message.sequence);
    if (level.isSynced && message.deliverySequence !== (this.#deliverySequence ?? 0) + 1) this.resync();
    if (this.#replay.defers(message)) {
      this.resync();
      return;
    }
    if (level.isSynced) this.#deliverySequence = message.deliverySequence;
    this.pendingCount.arrived(message);
    this.#arrived(message);
    // Reading the clock takes time. For a single level the count matters only near the end of a request.
    const isCounted = this.#outstanding < COUNTED_MESSAGES || this.#parts.state.levels.length > 1;
    if (isCounted) this.pendingAt = this.#parts.clock.elapsed();
    level.announced(isCounted ? message.pending : 0, { isWatching: this.#outstanding > 0 });
  }

  #arrived(message: PulledMessage): void {
    if (this.#parts.hasEnded()) return;
    this.arrivals++;
    this.#naks.remove(message.sequence);
    const entry = this.#parts.state.arrived(this.level, message, this.membership.holds(message));
    if (entry?.isUndecided === true) this.membership.decide(entry, message.subject);
    this.#parts.changed();
  }

  async #sync(): Promise<void> {
    const { level } = this;
    this.#isSyncing = true;
    // Yields first, so that the sync does not run inside the arrival that revealed a gap.
    await undefined;
    await this.pause();
    // A reconnect calls `resync` again.
    while (!level.isSynced && this.#parts.isActive()) {
      let { faults } = this;
      let isRepaired = false;
      try {
        if (level.progress.isUnreplicated && this.#needsRepair)
          isRepaired = await this.#parts.recoveries.runRebuild(() => this.#repair());
        await this.#parts.recoveries.run(async () => {
          if (!level.progress.isUnreplicated) await this.#repair();
          // One takeover covers all reasons that arose while it waited.
          ({ faults } = this);
          await this.#takeOver(faults, isRepaired);
        });
        this.#status.succeeded();
      } catch (error) {
        if (faults !== this.faults || !this.#parts.isActive()) continue;
        if (error instanceof ConsumerMissing && level.progress.isUnreplicated && !isRepaired) {
          // The loss of a consumer in memory is no failure.
          this.#needsRepair = true;
          continue;
        }
        if (error instanceof ConsumerMissing || (this.#needsRepair && !isUnanswered(error))) {
          this.missingSince ??= this.#parts.clock.elapsed();
          this.#needsRepair = true;
        }
        this.#status.failed(error);
        await pause(this.#parts.clock, RETRY_DELAY_MS);
      }
      this.#parts.changed();
    }
    this.#isSyncing = false;
  }

  /** Resolves to whether the leader has checked the consumer. */
  async #repair(): Promise<boolean> {
    if (!this.#needsRepair || !this.#parts.isActive()) return false;
    this.#needsRepair = false;
    await this.#parts.peers.repair(this.level.name).catch((error: unknown) => {
      this.#needsRepair = true;
      throw error;
    });
    return true;
  }

  async #takeOver(faults: number, isRepaired: boolean): Promise<void> {
    const { level } = this;
    let steps = 0;
    const check = (): void => {
      if (faults !== this.faults || !this.#parts.isActive())
        throw new JetStreamUnavailable("a takeover was interrupted");
      if (++steps <= this.#mostSteps) return;
      this.#mostSteps = steps;
      this.advancedAt = this.#parts.clock.elapsed();
    };
    check();
    // A server has restarted while this takeover waited for its turn.
    if (this.#needsRepair && level.progress.isUnreplicated) return;
    const isFirst = this.#deliverySequence === undefined;
    if (isFirst) await this.#steps.awaitHeldReports({ isRequeueing: false });
    const prepareReplay = this.#replay.begin(isRepaired, check);
    const takeover = new Takeover(this.#parts, level, {
      check,
      began: async (first) => {
        await prepareReplay(first);
        this.missingSince = undefined;
        if (!this.hasInherited) this.#steps.inherit(level, first);
        this.hasInherited = true;
      },
      mayRequeue: async () => (isFirst ? await this.#steps.awaitHeldReports({ isRequeueing: true }) : undefined),
      arrived: (message) => this.#arrived(message),
      findRepeats: (position) => this.membership.findRepeats(position),
    });
    const state = await takeover.run();
    check();
    if (state.undeliverable > 0)
      this.#parts.log.warn(
        { queue: shownName(level.name), messages: state.undeliverable },
        "JetStream counts unacknowledged messages that it does not deliver; the queue continues without them",
      );
    this.pendingCount.forget();
    this.membership.forget();
    this.#deliverySequence = state.deliveredSequence;
    this.#proved = this.#sent;
    this.#mostSteps = 0;
    this.#parts.state.takeoverCompleted(level, state);
    this.#naks.prune((sequence) => this.#parts.state.unsettled.entries.has(sequence));
    this.#sent += level.deferred.length;
    sendDeferred(this.#parts, level);
  }
}
