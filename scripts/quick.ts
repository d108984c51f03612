/** Selects the slow test files of `.ci/run --quick`. */
import type { Cost, Costs } from "./costs.ts";

/** The slow tests' share of 20 minutes: 330 seconds of two cores, and of six workers. */
export const BUDGET: Cost = [2 * 330, 6 * 330];
/** A file below both costs always runs. A file that only waits still occupies a worker. */
const CHEAP: Cost = [10, 30];
/** A longer file does not fill the budget, because it could run alone at the end. */
const MAX_FILL_DURATION_SECONDS = 120;
/** A file that has not been measured counts as a little above the average. */
const ASSUMED_COST: Cost = [20, 60];

export interface Candidates {
  readonly files: readonly string[];
  readonly costs: Costs;
  readonly changed: readonly string[];
  /** A file whose path contains one of these tests the changed code. */
  readonly filters: readonly string[];
  /** Rotates the files that compete for the budget, so that all get their turn. */
  readonly sample: number;
}

/**
 * Returns all changed and cheap files. The rest of the budget goes to the filters' files, then to unmeasured ones, then
 * to any.
 */
export function selectFiles({ files, costs, changed, filters, sample }: Candidates, budget: Cost = BUDGET): string[] {
  const costOf = (file: string): Cost => costs[file] ?? ASSUMED_COST;
  const isCheap = ([cpu, duration]: Cost): boolean => cpu < CHEAP[0] && duration < CHEAP[1];
  const isRequired = (file: string): boolean => changed.includes(file) || isCheap(costOf(file));
  const start = sample % files.length;
  const rotated = [...files.slice(start), ...files.slice(0, start)];
  const ordered = new Set([
    ...files.filter(isRequired),
    ...rotated.filter((file) => filters.some((filter) => file.includes(filter))),
    ...rotated.filter((file) => costs[file] === undefined),
    ...rotated,
  ]);
  const selected: string[] = [];
  let [cpuLeft, durationLeft] = budget;
  for (const file of ordered) {
    const [cpu, duration] = costOf(file);
    const fits = cpu <= cpuLeft && duration <= Math.min(durationLeft, MAX_FILL_DURATION_SECONDS);
    if (!fits && !isRequired(file)) continue;
    selected.push(file);
    cpuLeft -= cpu;
    durationLeft -= duration;
  }
  return selected;
}

/** Looks the changed files up in the table "Slow tests for a change" in the text of docs/contributors/testing.md. */
export function filtersFor(changed: readonly string[], page: string): string[] {
  const section = page.split(/^#+ /m).find((each) => each.startsWith("Slow tests for a change"));
  if (section === undefined) throw new Error('testing.md lacks the section "Slow tests for a change"');
  const paths = changed.map((file) => file.replace(/^(?:packages|apps)\/([^/]+)\/(?:src\/)?/, "$1/"));
  const isChanged = (folder: string): boolean => paths.some((path) => path.startsWith(`${folder}/`));
  return [...section.matchAll(/^\| `(.+)` +\| `(.+)` +\|$/gm)].flatMap(([, folders = "", filters = ""]) =>
    folders.split("`, `").some(isChanged) ? filters.split(" ") : [],
  );
}
