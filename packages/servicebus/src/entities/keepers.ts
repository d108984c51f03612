// The links of this gateway that keep a JMS entity: the link that created a temporary queue or topic, and the consumers
// of a subscription. A temporary entity is deleted with its last keeper on any gateway, or by idle.ts if that gateway
// has died.
import { KeyedMutex } from "@amqp/util";

export class Keepers {
  /** Orders the creation and deletion of entities on this gateway. */
  readonly changes: KeyedMutex = new KeyedMutex();
  /** The links by path, each with its connection. */
  readonly #links: Map<string, Map<object, object>> = new Map();

  add(path: string, link: object, connection: object): void {
    this.#links.getOrInsertComputed(path, () => new Map()).set(link, connection);
  }

  delete(path: string, link: object): void {
    const links = this.#links.get(path);
    if (links?.delete(link) === true && links.size === 0) this.#links.delete(path);
  }

  isKeptBy(path: string, connection: object): boolean {
    return [...(this.#links.get(path)?.values() ?? [])].includes(connection);
  }

  has(path: string, except?: object): boolean {
    return [...(this.#links.get(path)?.keys() ?? [])].some((link) => link !== except);
  }
}
