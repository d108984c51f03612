/**
 * Brings a level without a consumer into step with its checkpoint, the records of transactions, and what the gateways
 * hold. NATS has no state of the level that it could lose, so every takeover after the first one only adds what the
 * gateways have reported.
 */
import { TaskStatus } from "@amqp/jetstream/util";
import { JetStreamUnavailable, type PulledMessage } from "../../../ports/jetstream.ts";
import { settledUpTo } from "../../../ports/records/checkpoint.ts";
import { shownName } from "../../../ports/records/shown-name.ts";
import type { Feed } from "../../../reader/feed.ts";
import { toPulled } from "../../../reader/recent.ts";
import { readCheckpoint } from "../../../storage/checkpoints.ts";
import { pause } from "../../clock.ts";
import type { Level } from "../../state/view.ts";
import type { OwnerParts } from "../parts.ts";
import type { Allowance } from "./allowance.ts";

/** A shorter delay resumes a queue sooner after an outage, and sends more failing requests during it. */
const RETRY_DELAY_MS = 250;

/** See `ReaderStorage`. */
export interface Recovering {
  readonly level: Level;
  readonly feed: Feed;
  readonly allowance: Allowance | undefined;
  readonly faults: number;
  readonly isActive: boolean;
  /** The sequences of entries whose messages the stream did not return. */
  readonly unread: number[];
  hasInherited: boolean;
  awaitHeldReports(): Promise<void>;
  takeFirst(): boolean;
  arrived(message: PulledMessage): void;
  bindingChanged(): void;
}

/** Resolves when the level is synced, or its owner cannot act. */
export async function takeOver(parts: OwnerParts, storage: Recovering): Promise<void> {
  const { level } = storage;
  const fields = { queue: shownName(level.name) };
  const status = new TaskStatus({ name: "recovery", failure: "recovering a queue failed", fields, log: parts.log });
  while (!level.isSynced && storage.isActive) {
    try {
      await parts.recoveries.runReader(() => attempt(parts, storage));
      status.succeeded();
    } catch (error) {
      if (!storage.isActive) break;
      status.failed(error);
      await pause(parts.clock, RETRY_DELAY_MS);
    }
    parts.changed();
  }
}

async function attempt(parts: OwnerParts, storage: Recovering): Promise<void> {
  const { jetstream, topology, state, streamReader } = parts;
  const { level, feed, unread } = storage;
  if (!storage.hasInherited) await storage.awaitHeldReports();
  const { faults, hasInherited } = storage;
  requireActive(storage);
  // Only a message that a client has had can be part of a transaction.
  const mayBeCommitted =
    level.ready.length > 0 || (!hasInherited && (level.progress.epoch !== undefined || level.flaggedUpTo > 0));
  const committed = mayBeCommitted
    ? await streamReader.facts.committed.read(topology.root, level.name)
    : new Set<number>();
  if (!hasInherited) await inherit(parts, storage);
  for (let [sequence] = unread; sequence !== undefined; [sequence] = unread) {
    const message = await jetstream.readMessage(sequence);
    if (message === undefined) await streamReader.facts.deletedUpTo(sequence);
    requireActive(storage);
    if (message !== undefined) storage.arrived(toPulled(message));
    unread.shift();
  }
  learnSettled(storage, [...committed, ...parts.acks.all]);
  await takeReported(parts, storage);
  requireActive(storage);
  if (faults !== storage.faults) return;
  learnSettled(storage, parts.acks.all);
  state.takeoverCompleted(level, {
    delivered: level.position,
    pending: feed.sequences.length,
    undeliverable: 0,
    committed,
  });
  level.takeDeferred();
}

function requireActive({ isActive }: Recovering): void {
  if (!isActive) throw new JetStreamUnavailable("a takeover was interrupted");
}

async function inherit({ jetstream, topology, peers, streamReader }: OwnerParts, storage: Recovering): Promise<void> {
  const { level, feed, allowance } = storage;
  const { name, progress } = level;
  const stored = await readCheckpoint(jetstream, topology.root, { name, epoch: progress.epoch });
  // Reads the first sequence after the checkpoint: a lagging server may still have messages that were trimmed with
  // theirs.
  const [{ firstSequence }] = await Promise.all([streamReader.facts.read(), topology.sync()]);
  const suspect = allowance === undefined ? 0 : await peers.suspectUpTo();
  requireActive(storage);
  if (stored !== undefined) {
    progress.learn(stored);
    progress.wasStored(0, stored.seenUpTo);
  }
  feed.moveTo(Math.max(firstSequence - 1, topology.queue(name)?.from ?? 0, settledUpTo(progress.checkpoint)));
  level.passed(feed.position);
  level.inherited(progress.checkpoint.seenUpTo, { knowsCounts: true });
  allowance?.inherit(stored, suspect);
  storage.hasInherited = true;
  streamReader.add(feed);
}

/** Keeps the messages that were settled under an earlier owner out of the feed, and so out of every count. */
function learnSettled(storage: Recovering, sequences: readonly number[]): void {
  const { position, progress } = storage.level;
  if (progress.learnSettled(sequences.filter((sequence) => sequence > position))) storage.allowance?.spend();
  storage.bindingChanged();
}

/**
 * Takes the messages up to the last one that a gateway has reported, or that is dying. The previous owner had all of
 * them in memory.
 */
async function takeReported({ state, streamReader, conditions }: OwnerParts, storage: Recovering): Promise<void> {
  const { level, feed } = storage;
  let end = state.unsettled.entriesOf(level).reduce((max, { sequence }) => Math.max(max, sequence), 0);
  for (const [sequence, , name] of state.deaths) if (name === level.name) end = Math.max(end, sequence);
  const takeAll = (): boolean => {
    while (storage.isActive && (feed.sequences.first ?? end + 1) <= end) if (!storage.takeFirst()) return false;
    return true;
  };
  while (!streamReader.facts.isEmpty(feed.takenUpTo, end)) {
    await streamReader.reach(feed, end, () => feed.sequences.length > 0);
    await conditions.until(takeAll, RETRY_DELAY_MS);
    requireActive(storage);
  }
}
