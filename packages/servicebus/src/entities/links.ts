// This gateway's links to one entity. They are detached when it is deleted or disabled, and show whether it is in use.

import { type ErrorInput, errorOf, type Link } from "@amqp/engine10";
import { afterSteps, toNatsTime } from "@amqp/jetstream/util";
import type { Right } from "../descriptions/authorization-rules.ts";

/**
 * The handler of a link that has deliveries to answer before the gateway detaches it, or that ends the link in its own
 * way.
 */
export interface Revocable {
  revoke?(error: ErrorInput): void;
}

/** Ends a link with an error, through its handler. */
export function revoke(link: Link, error: ErrorInput): void {
  (link.context as Revocable | undefined)?.revoke?.(error);
  link.detach(error);
}

export class EntityLinks {
  /** The latest {@link touch}, by the monotonic clock and by NATS's. */
  #accessedAt: number | undefined;
  #accessedTime = 0;
  readonly #links: Map<Link, Right | undefined> = new Map();
  /** Detached links are pruned when the map reaches this size. */
  #limit = 16;
  /** The latest use since the last call of {@link usedAt}, by the monotonic clock. */
  #touchedAt: number | undefined;
  #usedAt: number | undefined;

  /** The latest {@link touch}, in milliseconds since the epoch; 0 for never. */
  get accessedAt(): number {
    return this.#accessedAt === undefined ? 0 : afterSteps(this.#accessedTime, toNatsTime(this.#accessedAt));
  }

  /** @param right what its client does with the entity; undefined if only a deletion ends the link */
  add(link: Link, right: Right | undefined): void {
    this.#links.set(link, right);
    this.touch();
    if (this.#links.size < this.#limit) return;
    this.#prune();
    this.#limit = Math.max(16, 2 * this.#links.size);
  }

  /** The entity was used, or a link has ended. */
  touch(at: number = performance.now()): void {
    this.#touchedAt = Math.max(at, this.#touchedAt ?? 0);
    this.#accessedAt = Math.max(at, this.#accessedAt ?? 0);
    this.#accessedTime = toNatsTime(this.#accessedAt);
  }

  /** When the entity was last used; undefined for never. An attached link counts as use. */
  usedAt(now: number): number | undefined {
    this.#prune();
    if (this.#links.size > 0) this.#usedAt = now;
    else if (this.#touchedAt !== undefined)
      this.#usedAt = Math.max(this.#usedAt ?? 0, now - Math.floor(performance.now() - this.#touchedAt));
    this.#touchedAt = undefined;
    return this.#usedAt;
  }

  /** Detaches the links that use `right`, or all links if it is omitted. */
  end(condition: string, text: string, right?: Right): void {
    for (const [link, own] of this.#links) {
      if (right !== undefined && own !== right) continue;
      revoke(link, errorOf(condition, text));
    }
    this.#prune();
  }

  #prune(): void {
    for (const link of this.#links.keys()) if (link.detached) this.#links.delete(link);
  }
}
