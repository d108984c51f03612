// How long operations wait beside traffic that never ends. An operation may wait for work that was accepted before it,
// and for a fixed number of further rounds. The unit of a wait is the messages that the traffic completes meanwhile.
import type { Site } from "../../e2e/harness/sites/distant.ts";
import { BACKGROUNDS, type Background, PREFETCH, QUEUES } from "../../e2e/queues/faults/endless-traffic/backgrounds.ts";
import { OPERATIONS, type Operation } from "../../e2e/queues/faults/endless-traffic/operations.ts";
import { preparerOn, ROWS, runsOf, startBackground } from "../../e2e/queues/faults/endless-traffic/table.ts";
import { median } from "../row.ts";
import { type Figure, onSite, type Row } from "./row.ts";

/** The publishes that a gateway has in flight at most. */
const WINDOW_MESSAGES = 4_000;
/** How often a background may turn its backlog over while an operation waits for that backlog. */
const BACKLOG_TURNS = 3;
/** A flood publishes about three messages for each one that is removed, and a new owner begins a request again. */
const FLOOD_TURNS = 20;
/** An operation that has waited for this multiple of its bound counts as stalled, and ends its row. */
const STALL_FACTOR = 10;

function limitOf({ rounds, awaitsBacklog }: Operation, background: Background, accepted: number): number {
  const { backlog, outstanding = 0, fallsBehind } = background;
  const perRound = WINDOW_MESSAGES + QUEUES.length * outstanding;
  const forBacklog = fallsBehind ? FLOOD_TURNS * accepted : BACKLOG_TURNS * QUEUES.length * backlog;
  return rounds * perRound + (awaitsBacklog ? forBacklog : 0);
}

async function measureWaits(site: Site, background: Background, names: readonly string[]): Promise<Figure[]> {
  const meter = await startBackground(site, background);
  const prepare = preparerOn(site);
  const prepareMeasured = async (operation: Operation) => {
    const run = await prepare(operation);
    return async (): Promise<{ readonly value: number; readonly bound: number }> => {
      const before = meter.total;
      const bound = limitOf(operation, background, before);
      const stalled = meter.after(STALL_FACTOR * bound).then(() => Number.POSITIVE_INFINITY);
      return { value: await Promise.race([run().then(() => meter.total - before), stalled]), bound };
    };
  };
  const figures: Figure[] = [];
  for (const name of names) {
    const operation = OPERATIONS[name] as Operation;
    const { noSlowerThan } = operation;
    const measure = await prepareMeasured(operation);
    const measureOther =
      noSlowerThan === undefined ? undefined : await prepareMeasured(OPERATIONS[noSlowerThan] as Operation);
    let longest = { value: -1, bound: 0 };
    const excess: number[] = [];
    for (let run = 0; run < runsOf(operation) && Number.isFinite(longest.value); run++) {
      // The compared operation runs at the same time, so both meet the same bursts of the background.
      const [other, wait] = await Promise.all([measureOther?.(), measure()]);
      if (wait.value > longest.value) longest = wait;
      if (other !== undefined) excess.push(wait.value - other.value);
    }
    figures.push({ name: `${name}, messages during the longest wait`, ...longest });
    if (!Number.isFinite(longest.value)) break;
    // A worker settles its prefetch at once, so two equal waits can differ by that much.
    if (noSlowerThan !== undefined)
      figures.push({ name: `${name}, median messages beyond ${noSlowerThan}`, value: median(excess), bound: PREFETCH });
  }
  return figures;
}

export const WAITS: readonly Row[] = ROWS.map(([name, { settings, background, operations }]) => ({
  name,
  measure: () => onSite(settings, (site) => measureWaits(site, BACKGROUNDS[background], operations)),
}));
