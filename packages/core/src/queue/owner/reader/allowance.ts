/**
 * Keeps a gateway's crash from flagging a whole backlog as redelivered. No consumer remembers the deliveries, so each checkpoint states
 * how many further messages its owner may take, and the next owner flags only those.
 *
 * While the stream refuses checkpoints, the owners take the messages up to `Fleet.unbounded` instead, and a crash flags them all.
 */

import { dropHeadLimit } from "../../../policies/effective.ts";
import type { Checkpoint } from "../../../ports/checkpoint.ts";
import type { Level } from "../../state/view.ts";
import type { CheckpointWriter } from "../checkpoint-writer.ts";
import type { OwnerParts } from "../parts.ts";

const MIN_AHEAD = 256;
/** Part of the format: it also stands for a checkpoint that the trim has removed. */
const MAX_AHEAD = 32_768;
/** A checkpoint allows so many times the messages that were taken since the one before. */
const GROWTH_FACTOR = 8;

export class Allowance {
  readonly #parts: OwnerParts;
  readonly #level: Level;
  readonly #writer: CheckpointWriter;
  /** The messages taken so far, and at the latest checkpoint. */
  #taken = 0;
  #takenBefore = 0;
  /** The limit in the latest checkpoint that was sent, and in the latest that was stored. */
  #announced = 0;
  #limit = 0;
  #unbounded = 0;
  /** The allowance of the stored checkpoint, which a crash would flag again. It holds until this owner sends a checkpoint. */
  #inherited = 0;
  /** A crashed owner may have delivered so many of the messages above one sequence, up to another. */
  #doubt: { count: number; readonly above: number; readonly upTo: number } | undefined;
  #renewal: "never" | "running" | "done" | "failed" = "never";

  constructor(parts: OwnerParts, level: Level, writer: CheckpointWriter) {
    this.#parts = parts;
    this.#level = level;
    this.#writer = writer;
  }

  /** `suspect`: the stream's end at the latest crash of a gateway. */
  inherit(stored: Checkpoint | undefined, suspect: number): void {
    const { seenUpTo, ahead = Number.POSITIVE_INFINITY } = stored ?? { seenUpTo: 0, ahead: MAX_AHEAD };
    const { state, topology } = this.#parts;
    const { unbounded = 0 } = topology.fleet();
    const above = Math.max(seenUpTo, unbounded);
    if (!this.#writer.hasWritten) this.#inherited = Math.min(ahead, MIN_AHEAD);
    // A limit counts messages before they are taken, and must know by then which ones may be repeats.
    const isWhole = !Number.isFinite(ahead) || (ahead > 0 && dropHeadLimit(state.policy) !== undefined);
    this.#level.suspect(isWhole ? suspect : Math.min(suspect, above));
    if (!isWhole && suspect > Math.max(above, this.#level.position))
      this.#doubt = { count: ahead, above, upTo: suspect };
  }

  /** Asks for more in time. `backlog`: how many messages the queue may have from that one on. */
  allows(sequence: number, backlog: number): boolean {
    if (sequence <= this.#unbounded) return true;
    if (backlog <= this.#inherited) this.#adopt();
    else this.#inherited = 0;
    const isLow = (this.#limit - this.#taken) * 2 <= this.#announced - this.#takenBefore;
    if (isLow && this.#renewal !== "running" && this.#renewal !== "failed") void this.#renew();
    return this.#taken < this.#limit;
  }

  /** Precedes the message's arrival. */
  take(sequence: number, isInside: boolean): void {
    if (sequence > this.#unbounded) this.#taken++;
    const doubt = this.#doubt;
    if (doubt === undefined || sequence <= doubt.above) return;
    if (doubt.count === 0 || sequence > doubt.upTo) this.#doubt = undefined;
    else this.#level.suspect(sequence);
    if (isInside) doubt.count--;
  }

  /** The owner has passed messages without counting them, which the next owner would count. */
  spend(): void {
    this.#inherited = 0;
    this.#taken = Math.max(this.#taken, this.#announced);
    this.#takenBefore = this.#taken;
  }

  tick(): void {
    if (this.#renewal === "failed") this.#renewal = "done";
  }

  /** For a checkpoint that is sent in this tick. */
  announce(): { readonly ahead: number; stored(): void } {
    const doubtful = this.#doubt?.count ?? 0;
    this.#inherited = 0;
    if (this.#parts.hasEnded()) return { ahead: doubtful, stored: () => undefined };
    const wanted = Math.min(MAX_AHEAD, Math.max(MIN_AHEAD, (this.#taken - this.#takenBefore) * GROWTH_FACTOR));
    const limit = Math.max(this.#announced, this.#taken + (this.#renewal === "never" ? 0 : wanted));
    this.#announced = limit;
    this.#takenBefore = this.#taken;
    return {
      ahead: this.#level.ready.length + this.#dying + Math.max(limit - this.#taken, doubtful),
      stored: () => {
        this.#limit = Math.max(this.#limit, limit);
      },
    };
  }

  /** Counts the messages whose dead letters are not stored. They are unsettled, so the next owner counts them against the allowance. */
  get #dying(): number {
    const { ledger } = this.#parts.state;
    return ledger.dying === 0 ? 0 : ledger.entriesOf(this.#level).filter(({ death }) => death !== undefined).length;
  }

  /**
   * Spares a short queue's first delivery the wait for a checkpoint, which thousands of queues would write at once after a failure.
   * The checkpoint follows in its turn, because the stored one may allow far more.
   */
  #adopt(): void {
    this.#announced = this.#inherited;
    this.#limit = this.#inherited;
    this.#inherited = 0;
    this.#renewal = "done";
    this.#level.progress.changes++;
  }

  async #renew(): Promise<void> {
    this.#renewal = "running";
    // Not between two arrivals.
    await undefined;
    let isRenewed = this.#parts.isActive() && (await this.#writer.write(false));
    if (!isRenewed && this.#writer.isRefused) {
      const before = this.#unbounded;
      this.#unbounded = await this.#parts.peers.recordUnbounded().catch(() => before);
      isRenewed = this.#unbounded > before;
    }
    this.#renewal = isRenewed ? "done" : "failed";
    this.#parts.changed();
  }
}
