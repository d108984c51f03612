/**
 * Matches names against users' regular expressions, one request at a time. An expression can run until its time limit
 * and blocks the process meanwhile, so a pause in proportion follows each one.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { allMatches } from "@amqp/core";

export interface Pattern {
  readonly source: string;
  readonly flags: string;
}

/** Matching takes at most a fifth of the time. */
const PAUSE_RATIO = 4;

/** Further requests are refused, since they would wait too long. */
const MAX_WAITING_REQUESTS = 20;

let last: Promise<unknown> = Promise.resolve();
let waiting = 0;

/** The names that each pattern matches; undefined for an invalid pattern. Resolves to undefined after a timeout. */
export async function matchNames(
  patterns: readonly Pattern[],
  names: readonly string[],
): Promise<readonly (ReadonlySet<string> | undefined)[] | undefined> {
  if (waiting >= MAX_WAITING_REQUESTS) return undefined;
  waiting++;
  const found = last.then(() => run(patterns, names));
  last = found.catch(() => undefined).then(() => waiting--);
  return await found;
}

async function run(
  patterns: readonly Pattern[],
  names: readonly string[],
): Promise<readonly (ReadonlySet<string> | undefined)[] | undefined> {
  const found: (ReadonlySet<string> | undefined)[] = [];
  for (const pattern of patterns.map(compile)) {
    const start = performance.now();
    const matched = pattern && allMatches(pattern, names);
    await sleep((performance.now() - start) * PAUSE_RATIO);
    if (pattern !== undefined && matched === undefined) return undefined;
    found.push(matched && new Set(matched));
  }
  return found;
}

function compile({ source, flags }: Pattern): RegExp | undefined {
  try {
    return new RegExp(source, flags);
  } catch {
    return undefined;
  }
}
