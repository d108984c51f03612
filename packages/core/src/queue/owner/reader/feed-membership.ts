/** A level's membership, answered by its feed instead of a search. */
import type { Feed } from "../../../reader/feed.ts";
import type { Level } from "../../state/view.ts";
import { Membership } from "../membership.ts";
import type { OwnerParts } from "../parts.ts";

export class FeedMembership extends Membership {
  readonly #parts: OwnerParts;
  readonly #feed: Feed;
  /** The feed's position at the previous check for stalls. */
  #checkedAt = -1;

  constructor(parts: OwnerParts, level: Level, feed: Feed) {
    super(parts, level);
    this.#parts = parts;
    this.#feed = feed;
  }

  /** Also true if a message was taken meanwhile. */
  override async hasUnread(end: number): Promise<boolean> {
    const feed = this.#feed;
    const { added, sequences } = feed;
    await this.#parts.sorter.reach(feed, end, () => sequences.length > 0 || feed.added > added);
    return !this.#parts.sorter.facts.isEmpty(feed.takenUpTo, end);
  }

  /** A reader that stands still before the stream's end stalls all of its queues. */
  override async seemsUnread(end: number): Promise<boolean> {
    const { position, sequences } = this.#feed;
    const { facts } = this.#parts.sorter;
    const hasMoved = position !== this.#checkedAt;
    this.#checkedAt = position;
    if (sequences.length > 0) return true;
    if (hasMoved || facts.isEmpty(position, end)) return false;
    await facts.search(position, end);
    return position === this.#feed.position && !facts.isEmpty(position, end);
  }
}
