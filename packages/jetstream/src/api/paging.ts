/**
 * Reads a list that JetStream pages by offset, without missing an entry.
 *
 * The server sorts the list again for each page, so a deletion between two requests shifts an entry across the seam.
 * Pages therefore overlap, and a page counts only if it contains an entry of an earlier one.
 */
import { JetStreamError } from "./errors.ts";
import type { Requests } from "./requests.ts";

export interface Page<T> {
  readonly entries: readonly (readonly [name: string, value: T])[];
  /** The length of the whole list when this page was read. */
  readonly total: number;
}

/** The fraction of a page that the next one repeats. */
const OVERLAP_RATIO = 1 / 16;
const MAX_BROKEN_SEAMS = 20;

/**
 * Resolves to every entry that existed throughout the call. Entries created or deleted during the call may be included.
 */
export async function readAllPages<T>(readPage: (offset: number) => Promise<Page<T>>): Promise<Map<string, T>> {
  const all = new Map<string, T>();
  let offset = 0;
  let brokenSeams = 0;
  while (brokenSeams < MAX_BROKEN_SEAMS) {
    const { entries, total } = await readPage(offset);
    if (offset > 0 && !entries.some(([name]) => all.has(name))) {
      brokenSeams++;
      offset = Math.floor(offset / 2);
      continue;
    }
    for (const [name, value] of entries) all.set(name, value);
    if (offset + entries.length >= total) return all;
    if (entries.length < 2) break;
    offset += Math.floor(entries.length * (1 - OVERLAP_RATIO));
  }
  throw new JetStreamError("a paged list changed too fast to be read completely", { code: 0, timeout: true });
}

/** A list of names, which the answers to that verb have in `field`. */
export async function readNames(
  requests: Requests,
  verb: string,
  field: "streams" | "consumers",
  query?: object,
): Promise<readonly string[]> {
  const names = await readAllPages(async (offset) => {
    const page = await requests.read<{ total: number } & Record<typeof field, string[] | null>>(verb, {
      ...query,
      offset,
    });
    return { entries: (page[field] ?? []).map((name) => [name, true] as const), total: page.total };
  });
  return [...names.keys()];
}
