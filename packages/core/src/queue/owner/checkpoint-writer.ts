/**
 * Keeps the stored checkpoint of one level up to date. A refused checkpoint never stops the queue: it can only cause
 * repeats.
 */
import { TaskStatus } from "@amqp/jetstream/util";
import { JetStreamUnavailable, type PublishOutcome } from "../../ports/jetstream.ts";
import { shownName } from "../../ports/records/shown-name.ts";
import { checkpointSubject, encodeCheckpoint } from "../../storage/checkpoints.ts";
import { pause } from "../clock.ts";
import type { Level } from "../state/view.ts";
import type { OwnerParts } from "./parts.ts";

const RETRY_DELAY_MS = 1_000;
/** So many unsettled messages, or bytes, cost as much as one small checkpoint. */
const COST_UNIT = 1_000;

/** Called before each write for a level without a consumer. See `reader/allowance.ts`. */
type Announce = () => { readonly ahead: number; stored(): void } | undefined;

export class CheckpointWriter {
  readonly #parts: OwnerParts;
  readonly #level: Level;
  readonly #announce: Announce | undefined;
  #status: TaskStatus | undefined;
  /** The latest write, until it is stored or its retry is due. */
  #latest: { readonly changes: number; readonly isStored: Promise<boolean> } | undefined;
  #bytes = 0;
  #outcome: PublishOutcome | "cut short" = "stored";
  #isDue: boolean = false;

  constructor(parts: OwnerParts, level: Level, announce?: Announce) {
    this.#announce = announce;
    this.#parts = parts;
    this.#level = level;
  }

  /** Must be called after each step of the queue's state. */
  changed(): void {
    const { epoch, changes, stored } = this.#level.progress;
    if (this.#isDue || this.#latest !== undefined || changes === stored.changes || epoch === undefined) return;
    if (this.#parts.hasEnded()) return;
    this.#isDue = true;
    this.#parts.checkpoints.add(() => {
      this.#isDue = false;
      if (!this.#parts.isActive() || !this.#level.isSynced) return 0;
      void this.settled();
      return 1 + (this.#parts.state.unsettled.entries.size + this.#bytes) / COST_UNIT;
    });
  }

  /** Resolves to whether the stream has the settlements until now. */
  async settled(): Promise<boolean> {
    const { changes, stored } = this.#level.progress;
    if (changes === stored.changes) return true;
    return await (this.#latest?.changes === changes ? this.#latest.isStored : this.write({ isSynced: false }));
  }

  /**
   * Secures the checkpoint for an answer that vouches for the settlements until now: waits through an outage. False if
   * NATS has no room for them.
   */
  async secure(): Promise<boolean> {
    const { clock, jetstream } = this.#parts;
    const deadline = clock.elapsed() + jetstream.outageTimeoutMs;
    while (!(await this.settled())) {
      if (this.isRefused && this.#parts.isActive()) return await this.#storeInRecord();
      if (clock.elapsed() > deadline)
        throw new JetStreamUnavailable(`the checkpoint of the queue ${shownName(this.#level.name)} was not stored`);
      await pause(clock, RETRY_DELAY_MS / 4);
      await this.#parts.serving();
    }
    return true;
  }

  get hasWritten(): boolean {
    return this.#bytes > 0;
  }

  get isRefused(): boolean {
    return this.#outcome !== "stored" && this.#outcome !== "unknown";
  }

  /** The bucket usually has room when the stream has none. */
  async #storeInRecord(): Promise<boolean> {
    const { name: queue, progress } = this.#level;
    if (!this.#parts.state.verify()) return false;
    this.#parts.state.checkpoint(this.#level);
    const {
      epoch,
      changes,
      checkpoint: { settled, seenUpTo },
    } = progress;
    if (epoch === undefined) return true;
    const isStored = await this.#parts.peers.recordSettled({ queue, epoch, settled, seenUpTo });
    if (isStored && epoch === progress.epoch) progress.wasStored(changes, seenUpTo);
    return isStored;
  }

  /**
   * Precedes the first pull from a consumer that has forgotten deliveries, after which the next owner could not tell
   * that.
   */
  async flagged(delivered: number): Promise<void> {
    const { flaggedUpTo, highestDelivered, progress } = this.#level;
    if (Math.max(flaggedUpTo, highestDelivered) > Math.max(delivered, progress.stored.seenUpTo))
      await this.write({ isSynced: false });
  }

  /** The last write of an owner that has ended. It also replaces a former owner's checkpoint that arrived late. */
  async close(): Promise<void> {
    if (this.hasWritten || this.#level.progress.isUnstored) await this.write({ isSynced: true });
    if (this.#level.progress.isUnstored && this.isRefused) await this.#storeInRecord();
  }

  /** `isSynced`: it waits for the disk, where the gateway syncs the store. */
  write({ isSynced }: { isSynced: boolean }): Promise<boolean> {
    const { jetstream, topology, state, clock, peers } = this.#parts;
    const { name, progress } = this.#level;
    const { epoch, changes } = progress;
    if (epoch === undefined) return Promise.resolve(true);
    if (!jetstream.isConnected || !peers.holdsLease || !state.verify()) return Promise.resolve(false);
    const announced = this.#announce?.();
    state.checkpoint(this.#level);
    const { seenUpTo } = progress.checkpoint;
    let isCut = false;
    const payload = encodeCheckpoint(
      { ...progress.checkpoint, ahead: announced?.ahead },
      epoch,
      clock.now(),
      jetstream.maxPayload,
      () => {
        isCut = true;
      },
    );
    this.#bytes = payload.length;
    const isStored = jetstream.record(checkpointSubject(topology.root, name), payload, isSynced).then((answer) => {
      const outcome = isCut && answer === "stored" ? "cut short" : answer;
      if (outcome === "stored") announced?.stored();
      if (outcome === "stored" && epoch === progress.epoch) progress.wasStored(changes, seenUpTo);
      this.#outcome = outcome;
      void this.#ended(isStored, outcome);
      return outcome === "stored";
    });
    this.#latest = { changes, isStored };
    return isStored;
  }

  async #ended(write: Promise<boolean>, outcome: string): Promise<void> {
    if (outcome === "stored") this.#status?.succeeded();
    else {
      const failure = "a queue's checkpoint was not stored, so a restart of NATS may repeat its messages";
      const fields = { queue: shownName(this.#level.name) };
      this.#status ??= new TaskStatus({ name: "checkpoint", failure, fields, log: this.#parts.log });
      this.#status.failed(`the stream's answer was '${outcome}'`);
      await pause(this.#parts.clock, RETRY_DELAY_MS);
    }
    if (this.#latest?.isStored !== write) return;
    this.#latest = undefined;
    this.changed();
  }
}
