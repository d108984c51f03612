// Gives a key its own namespace, so that concurrent test runs do not interfere. On first use a namespace gets the entities of the
// file; afterwards it has those that its clients create.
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

  /** Must be called before the namespace is used. */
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
    // If another gateway has filled it meanwhile, its records are the same.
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
