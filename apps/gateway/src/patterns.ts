/**
 * Matches names against users' regular expressions. An expression can run forever, and only another thread can be stopped, so
 * they run in a worker, one request at a time, and block neither clients nor this process's leases.
 */
import { Worker } from "node:worker_threads";

export interface Pattern {
  readonly source: string;
  readonly flags: string;
}

/** The time limit for matching all patterns of a request against all names. */
const MATCH_TIMEOUT_MS = 500;

const WORKER_SOURCE = `
  const { parentPort, workerData: { patterns, names } } = require("node:worker_threads");
  parentPort.postMessage(patterns.map(({ source, flags }) => {
    try {
      const pattern = new RegExp(source, flags);
      return names.filter((name) => pattern.test(name));
    } catch {
      return undefined;
    }
  }));
`;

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
  const worker = new Worker(WORKER_SOURCE, { eval: true, workerData: { patterns, names } });
  let timer: NodeJS.Timeout | undefined;
  try {
    return await new Promise((resolve, reject) => {
      worker.once("online", () => {
        timer = setTimeout(resolve, MATCH_TIMEOUT_MS, undefined);
      });
      worker.once("error", reject);
      worker.once("message", (matched: readonly (readonly string[] | undefined)[]) =>
        resolve(matched.map((each) => each && new Set(each))),
      );
    });
  } finally {
    clearTimeout(timer);
    await worker.terminate();
  }
}
