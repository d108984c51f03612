// Finds the keys that queues and topics have in their authorization rules.
import { isDeepStrictEqual } from "node:util";
import { namespaceOf, pathOf, topLevelOf, withoutNamespace } from "../descriptions/addresses.ts";
import type { EntityRecord } from "../entities/records.ts";
import type { EntityKey } from "./sas.ts";

export class EntityKeys {
  /** The keys, by entity, then by namespace: a token does not name its namespace, so only the signature can tell. */
  readonly #keys: Map<string, Map<string, readonly EntityKey[]>> = new Map();
  /** Called after the keys of an entity have changed. */
  readonly listeners: Set<() => void> = new Set();

  /** Takes an entity's keys from its record. Must be called when a record has changed. */
  update(path: string, record: EntityRecord | undefined): void {
    const namespace = namespaceOf(path);
    const entity = withoutNamespace(path);
    const keys = (record?.authorizationRules ?? []).flatMap(({ name, rights, primaryKey, secondaryKey }) =>
      [primaryKey, secondaryKey].map((key) => ({ name, key, rights, namespace, entity })),
    );
    const byNamespace = this.#keys.get(entity) ?? new Map<string, readonly EntityKey[]>();
    if (isDeepStrictEqual(byNamespace.get(namespace) ?? [], keys)) return;
    if (keys.length > 0) byNamespace.set(namespace, keys);
    else byNamespace.delete(namespace);
    if (byNamespace.size > 0) this.#keys.set(entity, byNamespace);
    else this.#keys.delete(entity);
    for (const listener of this.listeners) listener();
  }

  get all(): readonly EntityKey[] {
    return [...this.#keys.values()].flatMap((byNamespace) => [...byNamespace.values()].flat());
  }

  /** @param path as a client writes it */
  of(path: string): readonly EntityKey[] {
    return [...(this.#keys.get(topLevelOf(pathOf(path)))?.values() ?? [])].flat();
  }
}
