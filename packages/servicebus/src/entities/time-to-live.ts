// A lowered DefaultMessageTimeToLive applies only to later messages, because Azure fixes a message's expiry when it is
// enqueued. Stored messages cannot change, so the entity's record remembers the longer times.

import { type EntityDescription, readOptions } from "../descriptions/description.ts";

/** The messages that were enqueued up to `until` may live so long. Without `duration` they do not expire. */
export interface LongerLife {
  readonly duration?: number | undefined;
  readonly until: number;
}

/** An entity with its longer lives, of which the oldest is the first and the longest. */
export interface LivesOf extends EntityDescription {
  readonly longerLives?: readonly LongerLife[] | undefined;
}

/** Bounds the record. Beyond it the two oldest are joined, so that some messages expire later, and none earlier. */
const MAX_LONGER_LIVES = 16;

const durationOf = ({ duration }: LongerLife): number => duration ?? Number.POSITIVE_INFINITY;

/** The longer lives of an entity that changes at `now`. */
export function longerLivesAfter(before: LivesOf, after: EntityDescription, now: number): LivesOf["longerLives"] {
  const { timeToLive } = readOptions(before);
  if (readOptions(after).timeToLive >= timeToLive) return before.longerLives;
  const lives = (before.longerLives ?? []).filter((each) => durationOf(each) > timeToLive);
  lives.push({ duration: Number.isFinite(timeToLive) ? timeToLive : undefined, until: now });
  const [first, second, ...rest] = lives;
  return lives.length > MAX_LONGER_LIVES && second ? [{ ...first, until: second.until }, ...rest] : lives;
}

/** Returns the entity's time to live for a message that was enqueued at a time. */
export function timeToLiveIn(entity: LivesOf): (enqueuedAt: number) => number {
  const { timeToLive } = readOptions(entity);
  const { longerLives = [] } = entity;
  return (enqueuedAt) => {
    const longer = longerLives.find(({ until }) => enqueuedAt <= until);
    return longer === undefined ? timeToLive : Math.max(timeToLive, durationOf(longer));
  };
}
