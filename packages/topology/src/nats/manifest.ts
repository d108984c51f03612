/**
 * The manifest makes deletions final. It lists the entries that had a value at one revision of the bucket.
 *
 * nats-server writes no tombstone for a value that a newer one has replaced. When it rebuilds its index after a crash,
 * such a value returns unless its key still has a newer entry. So a deletion's marker stays until a manifest covers it
 * (`sweep.ts`), and readers ignore every older value that the manifest does not list.
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import type { Entry } from "../bucket.ts";
import { decodeRecord, encodeRecord } from "../records.ts";

export const MANIFEST_KEY = "manifest";

export class Manifest {
  /** The revision of the manifest's own entry; 0 if the bucket has none. */
  readonly revision: number;
  /** When it was written, in milliseconds since the epoch. */
  readonly writtenAt: number = 0;
  readonly #upTo: number = 0;
  readonly #live: Set<number> = new Set();

  /**
   * A manifest that is absent or unreadable hides nothing. Neither does one in a copy of the bucket with lower
   * revisions.
   */
  constructor({ value, revision }: Pick<Entry, "value" | "revision">) {
    this.revision = revision;
    const { upTo, at, live } = (value && decodeRecord(value)) ?? {};
    const steps = decodeSteps(live);
    if (typeof upTo !== "number" || upTo >= revision || steps === undefined) return;
    this.writtenAt = Number(at);
    this.#upTo = upTo;
    let sum = 0;
    for (const step of steps) {
      sum += step;
      this.#live.add(sum);
    }
  }

  /** Whether the value with this revision had been deleted or replaced before the manifest was written. */
  hides(revision: number): boolean {
    return revision <= this.#upTo && !this.#live.has(revision);
  }
}

/** The revisions are stored as compressed differences, which takes about one byte for each record. */
export function encodeManifest(upTo: number, revisions: readonly number[], at: number): Uint8Array {
  const steps = revisions.toSorted((a, b) => a - b).map((revision, index, all) => revision - (all[index - 1] ?? 0));
  return encodeRecord({ upTo, at, live: deflateRawSync(JSON.stringify(steps)).toString("base64") });
}

function decodeSteps(encoded: unknown): readonly number[] | undefined {
  try {
    const steps: unknown = JSON.parse(inflateRawSync(Buffer.from(String(encoded), "base64")).toString());
    return Array.isArray(steps) && steps.every(Number.isSafeInteger) ? steps : undefined;
  } catch {
    return undefined;
  }
}
