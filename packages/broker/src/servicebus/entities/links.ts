// The links that clients have to one entity here: they end when it is deleted or disabled, and tell whether it is used.
import { errorOf, type Link } from "@amqp/engine10";
import type { Right } from "../auth/sas.ts";

export class EntityLinks {
  readonly #links: Map<Link, Right> = new Map<Link, Right>();
  /** At which size those that are detached are forgotten. */
  #limit = 16;
  /** Somebody has used the entity since it was asked last. */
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

  /** When the entity was used last, as far as that was asked often enough; undefined for never. */
  usedAt(now: number): number | undefined {
    this.#prune();
    if (this.#wasUsed || this.#links.size > 0) this.#usedAt = now;
    this.#wasUsed = false;
    return this.#usedAt;
  }

  /** Detaches those of a right; all without one. */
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
