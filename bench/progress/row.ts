// The rows of the benchmark of progress.
import { openSite, type Settings, type Site } from "../../e2e/harness/sites/distant.ts";

export interface Figure {
  /** What was counted, with its unit. */
  readonly name: string;
  readonly value: number;
  /** The highest acceptable value, if there is one. */
  readonly bound?: number;
}

export interface Row {
  readonly name: string;
  measure(): Promise<Figure[]>;
}

/** Runs a measurement on gateways of its own. */
export async function onSite(settings: Settings, measure: (site: Site) => Promise<Figure[]>): Promise<Figure[]> {
  const steps: (() => Promise<void>)[] = [];
  try {
    return await measure(await openSite(settings, (step) => steps.push(step)));
  } finally {
    for (const step of steps.toReversed()) await step();
  }
}
