/** Finds the feeds whose bindings match a message. A feed's filters are read when the next message needs them. */
import { FilterIndex } from "@amqp/translator";
import type { StoredMessage } from "../ports/jetstream.ts";
import type { Feed } from "./feed.ts";

export class FeedIndex {
  readonly #index: FilterIndex<Feed> = new FilterIndex();
  /** The feeds whose filters in the index are out of date. */
  readonly #outdated: Set<Feed> = new Set();
  /** Caches the latest lookup. */
  #matched: { readonly subject: string; readonly feeds: ReadonlySet<Feed> } | undefined;

  /** The feed is new, or its bindings have changed. */
  update(feed: Feed): void {
    this.#outdated.add(feed);
  }

  remove(feed: Feed): void {
    this.#outdated.delete(feed);
    this.#setFilters(feed, []);
  }

  matching({ subject }: StoredMessage): ReadonlySet<Feed> {
    if (this.#outdated.size > 0) {
      for (const feed of this.#outdated) this.#setFilters(feed, feed.owner.topology.filters(feed.owner.name));
      this.#outdated.clear();
    }
    if (this.#matched?.subject !== subject) this.#matched = { subject, feeds: this.#index.collect(subject, new Set()) };
    return this.#matched.feeds;
  }

  #setFilters(feed: Feed, filters: readonly string[]): void {
    for (const filter of feed.filters) this.#index.remove(filter, feed);
    for (const filter of filters) this.#index.add(filter, feed);
    feed.filters = filters;
    this.#matched = undefined;
  }
}
