// Namespaces that keys have for themselves, so that test runs which go on at the same time do not meet. One begins with the entities
// of the file, when it is used first; from then on it has those that its clients make.
import { inNamespace, namespaceOf, pathOf } from "./addresses.ts";
import type { EntityFile } from "./file.ts";
import type { EntityRecords } from "./records.ts";

export class Namespaces {
  readonly #records: EntityRecords;
  readonly #file: EntityFile | undefined;
  readonly #opened: Map<string, Promise<void>> = new Map<string, Promise<void>>();

  constructor(records: EntityRecords, file: EntityFile | undefined) {
    this.#records = records;
    this.#file = file;
  }

  /** Before anything is done in it. */
  async open(namespace: string): Promise<void> {
    if (namespace === "") return;
    const opening = this.#opened.get(namespace) ?? this.#fill(namespace);
    this.#opened.set(namespace, opening);
    try {
      await opening;
    } catch (error) {
      this.#opened.delete(namespace);
      throw error;
    }
  }

  has(namespace: string): boolean {
    return this.#records.all.some(({ path }) => namespaceOf(pathOf(path)) === namespace);
  }

  async #fill(namespace: string): Promise<void> {
    if (this.has(namespace)) return;
    const now = Date.now();
    const entities = this.#file?.entities ?? [];
    // What another gateway has made meanwhile is the same.
    await this.#records.writeAll(
      entities.map((entity) => ({
        ...entity,
        path: inNamespace(namespace, entity.path),
        createdAt: now,
        updatedAt: now,
      })),
    );
  }
}
