// This replica's links to one entity. They are detached when it is deleted or disabled, and show whether it is in use.
import { errorOf, type Link } from "@amqp/engine10";
import type { Right } from "../auth/sas.ts";

export class EntityLinks {
  readonly #links: Map<Link, Right> = new Map<Link, Right>();
  /** Detached links are pruned when the map reaches this size. */
  #limit = 16;
  /** The entity was used since the last call of {@link usedAt}. */
  #wasUsed: boolean = false;
  #usedAt: number | undefined;

  /** @param right what its client does with the entity */
  add(link: Link, right: Right): void {
    this.#links.set(link, right);
    this.#wasUsed = true;
    if (this.#links.size < this.#limit) return;
    this.#prune();
    this.#limit = Math.max(16, 2 * this.#links.size);
  }

  /** The entity was used without a link: by forwarding, or over HTTP. */
  touch(): void {
    this.#wasUsed = true;
  }

  /** When the entity was last used, as precisely as this method is polled; undefined for never. */
  usedAt(now: number): number | undefined {
    this.#prune();
    if (this.#wasUsed || this.#links.size > 0) this.#usedAt = now;
    this.#wasUsed = false;
    return this.#usedAt;
  }

  /** Detaches the links that use `right`, or all links if it is omitted. */
  end(condition: string, text: string, right?: Right): void {
    for (const [link, own] of this.#links) {
      if (right === undefined || own === right) link.detach(errorOf(condition, text));
    }
    this.#prune();
  }

  #prune(): void {
    for (const link of this.#links.keys()) if (link.detached) this.#links.delete(link);
  }
}
