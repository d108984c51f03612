// The links of this replica that keep a JMS entity: the link that created a temporary queue or topic, and the consumers of a
// subscription. A temporary entity is deleted with its last keeper on any replica, or by idle.ts if that replica has died.
import { KeyedMutex } from "../../util/keyed-mutex.ts";

export class Keepers {
  /** Orders the creation and deletion of entities on this replica. */
  readonly changes: KeyedMutex = new KeyedMutex();
  readonly #links: Map<string, Set<object>> = new Map();

  add(path: string, link: object): void {
    this.#links.set(path, (this.#links.get(path) ?? new Set()).add(link));
  }

  delete(path: string, link: object): void {
    const links = this.#links.get(path);
    if (links?.delete(link) === true && links.size === 0) this.#links.delete(path);
  }

  has(path: string, except?: object): boolean {
    return [...(this.#links.get(path) ?? [])].some((link) => link !== except);
  }
}
