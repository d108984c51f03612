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

  /**
   * Whether the feed may have an untaken message up to `end`. Can also be true if the owner took one during the call.
   */
  override async hasUnread(end: number): Promise<boolean> {
    const feed = this.#feed;
    const { added, sequences } = feed;
    await this.#parts.streamReader.reach(feed, end, () => sequences.length > 0 || feed.added > added);
    return !this.#parts.streamReader.facts.isEmpty(feed.takenUpTo, end);
  }

  /**
   * Whether the feed has messages, or stands still before the stream's end. A stuck reader thus shows as a stall of its
   * queues.
   */
  override async seemsUnread(end: number): Promise<boolean> {
    const { position, sequences } = this.#feed;
    const { facts } = this.#parts.streamReader;
    const hasMoved = position !== this.#checkedAt;
    this.#checkedAt = position;
    if (sequences.length > 0) return true;
    if (hasMoved || facts.isEmpty(position, end)) return false;
    await facts.search(position, end);
    return position === this.#feed.position && !facts.isEmpty(position, end);
  }
}
