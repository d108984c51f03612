/**
 * Keeps a gateway's crash from flagging a whole backlog as redelivered. No consumer remembers the deliveries, so each
 * checkpoint states how many further messages its owner may take, and the next owner flags only those.
 *
 * While the stream refuses checkpoints, the owners take the messages up to `Fleet.unbounded` instead, and a crash flags
 * them all.
 */

import { dropHeadLimit } from "../../../policies/effective.ts";
import type { Checkpoint } from "../../../ports/records/checkpoint.ts";
import type { Level } from "../../state/view.ts";
import type { CheckpointWriter } from "../checkpoint-writer.ts";
import type { OwnerParts } from "../parts.ts";

/** The smallest allowance. A larger one makes a burst wait for fewer checkpoints, and a crash flag more messages. */
const MIN_AHEAD = 256;
/**
 * The largest allowance. It is part of the stored format: an owner assumes it if the trim has removed the checkpoint.
 */
const MAX_AHEAD = 32_768;
/** A checkpoint allows this multiple of the messages taken since the previous one. It trades as `MIN_AHEAD` does. */
const GROWTH_FACTOR = 8;

/**
 * The counters of an allowance, in messages since this owner began. The simulation checks how they relate:
 *
 * - `takenAtCheckpoint <= taken` and `storedLimit <= sentLimit`, and none of the four ever decreases.
 * - `allows` permits a counted message only while `taken < storedLimit`. A takeover and `spend` may pass that limit.
 * - Each checkpoint of a running owner allows at least `sentLimit - taken`, so it revokes nothing of an earlier one.
 * - `storedLimit` rises only when a checkpoint is stored, or when `inherited` is adopted.
 * - `inherited` is positive only while both limits are 0.
 */
export interface AllowanceCounters {
  /** The messages that the owner has taken from its feed, except those up to `unboundedUpTo`. */
  readonly taken: number;
  /** The value of `taken` at the latest checkpoint or `spend`. The difference measures the queue's rate. */
  readonly takenAtCheckpoint: number;
  /** The limit for `taken` in the latest checkpoint that was sent. */
  readonly sentLimit: number;
  /** The highest limit that the stream has stored. */
  readonly storedLimit: number;
  /** The part of the previous owner's allowance that this owner may adopt, until it sends a checkpoint of its own. */
  readonly inherited: number;
  /** A stream sequence. Messages up to it need no allowance: see `Fleet.unbounded`. */
  readonly unboundedUpTo: number;
}

export class Allowance {
  readonly #parts: OwnerParts;
  readonly #level: Level;
  readonly #writer: CheckpointWriter;
  // See `AllowanceCounters`.
  #taken = 0;
  #takenAtCheckpoint = 0;
  #sentLimit = 0;
  #storedLimit = 0;
  #unboundedUpTo = 0;
  #inherited = 0;
  /** The messages still to flag: a crashed owner may have delivered the next `count` between `above` and `upTo`. */
  #doubt: { count: number; readonly above: number; readonly upTo: number } | undefined;
  #renewal: "never" | "running" | "done" | "failed" = "never";

  constructor(parts: OwnerParts, level: Level, writer: CheckpointWriter) {
    this.#parts = parts;
    this.#level = level;
    this.#writer = writer;
  }

  get counters(): AllowanceCounters {
    return {
      taken: this.#taken,
      takenAtCheckpoint: this.#takenAtCheckpoint,
      sentLimit: this.#sentLimit,
      storedLimit: this.#storedLimit,
      inherited: this.#inherited,
      unboundedUpTo: this.#unboundedUpTo,
    };
  }

  /**
   * Derives the messages to flag from the previous owner's checkpoint. `suspect`: the stream's end at a gateway's
   * latest crash.
   */
  inherit(stored: Checkpoint | undefined, suspect: number): void {
    const { seenUpTo, ahead = Number.POSITIVE_INFINITY } = stored ?? { seenUpTo: 0, ahead: MAX_AHEAD };
    const { state, topology } = this.#parts;
    const { unbounded = 0 } = topology.fleet();
    const above = Math.max(seenUpTo, unbounded);
    if (!this.#writer.hasWritten) this.#inherited = Math.min(ahead, MIN_AHEAD);
    // `drop-head` counts messages before they are taken, so it needs all possible repeats flagged now.
    const flagsAll = !Number.isFinite(ahead) || (ahead > 0 && dropHeadLimit(state.policy) !== undefined);
    this.#level.suspect(flagsAll ? suspect : Math.min(suspect, above));
    if (!flagsAll && suspect > Math.max(above, this.#level.position))
      this.#doubt = { count: ahead, above, upTo: suspect };
  }

  /**
   * Whether the owner may take this message now. Starts a checkpoint when half of the allowance is used. `backlog` is
   * an upper bound for the queue's messages from this one on.
   */
  allows(sequence: number, backlog: number): boolean {
    if (sequence <= this.#unboundedUpTo) return true;
    if (backlog <= this.#inherited) this.#adopt();
    else this.#inherited = 0;
    const isHalfUsed = (this.#storedLimit - this.#taken) * 2 <= this.#sentLimit - this.#takenAtCheckpoint;
    if (isHalfUsed && this.#renewal !== "running" && this.#renewal !== "failed") void this.#renew();
    return this.#taken < this.#storedLimit;
  }

  /**
   * Counts a message and flags it if it is in doubt, before the state gets it. `isInside`: a binding of the queue holds
   * it.
   */
  take(sequence: number, isInside: boolean): void {
    if (sequence > this.#unboundedUpTo) this.#taken++;
    const doubt = this.#doubt;
    if (doubt === undefined || sequence <= doubt.above) return;
    if (doubt.count === 0 || sequence > doubt.upTo) this.#doubt = undefined;
    else this.#level.suspect(sequence);
    if (isInside) doubt.count--;
  }

  /** Uses up the allowance, after the owner has skipped messages that the next owner would count against it. */
  spend(): void {
    this.#inherited = 0;
    this.#taken = Math.max(this.#taken, this.#sentLimit);
    this.#takenAtCheckpoint = this.#taken;
  }

  /** Permits another attempt after a failed renewal. */
  tick(): void {
    if (this.#renewal === "failed") this.#renewal = "done";
  }

  /** Returns the allowance for a checkpoint that is sent at once. The writer calls `stored` when the stream has it. */
  announce(): { readonly ahead: number; stored(): void } {
    const doubtful = this.#doubt?.count ?? 0;
    this.#inherited = 0;
    if (this.#parts.hasEnded()) return { ahead: doubtful, stored: () => undefined };
    const wanted = Math.min(MAX_AHEAD, Math.max(MIN_AHEAD, (this.#taken - this.#takenAtCheckpoint) * GROWTH_FACTOR));
    const limit = Math.max(this.#sentLimit, this.#taken + (this.#renewal === "never" ? 0 : wanted));
    this.#sentLimit = limit;
    this.#takenAtCheckpoint = this.#taken;
    return {
      ahead: this.#level.ready.length + this.#dying + Math.max(limit - this.#taken, doubtful),
      stored: () => {
        this.#storedLimit = Math.max(this.#storedLimit, limit);
      },
    };
  }

  /**
   * Counts the messages whose dead letters are not stored. They are unsettled, so the next owner counts them against
   * the allowance.
   */
  get #dying(): number {
    const { unsettled } = this.#parts.state;
    return unsettled.dying === 0
      ? 0
      : unsettled.entriesOf(this.#level).filter(({ death }) => death !== undefined).length;
  }

  /**
   * Uses the inherited allowance, so that a short queue delivers without waiting for a checkpoint. After a failure,
   * thousands of queues would otherwise write one at once. A routine checkpoint follows, because the stored one may
   * allow far more.
   */
  #adopt(): void {
    this.#sentLimit = this.#inherited;
    this.#storedLimit = this.#inherited;
    this.#inherited = 0;
    this.#renewal = "done";
    this.#level.progress.changes++;
  }

  async #renew(): Promise<void> {
    this.#renewal = "running";
    // Lets the caller finish its batch of messages before the checkpoint is taken.
    await undefined;
    let isRenewed = this.#parts.isActive() && (await this.#writer.write({ isSynced: false }));
    if (!isRenewed && this.#writer.isRefused) {
      const before = this.#unboundedUpTo;
      this.#unboundedUpTo = await this.#parts.peers.recordUnbounded().catch(() => before);
      isRenewed = this.#unboundedUpTo > before;
    }
    this.#renewal = isRenewed ? "done" : "failed";
    this.#parts.changed();
  }
}
