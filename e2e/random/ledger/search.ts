// Runs lists of steps side by side, and shrinks those that break a law.
import { forEachConcurrently } from "@amqp/util";
import { type Failure, run } from "./run.ts";
import type { Site } from "./site.ts";
import type { Step } from "./steps.ts";

/** A run mostly waits for its shovels. */
const CONCURRENCY = 12;
const MAX_SHRUNK = 2;

/** Resolves to a report for each named list of steps that breaks a law. */
export async function search(site: Site, cases: ReadonlyMap<string, readonly Step[]>): Promise<readonly string[]> {
  const failures: (readonly [name: string, failure: Failure])[] = [];
  await forEachConcurrently([...cases], CONCURRENCY, async ([name, steps]) => {
    const failure = await run(site, steps);
    if (failure !== undefined) failures.push([name, failure]);
  });
  const reports: string[] = [];
  for (const [name, failure] of failures) {
    const isShrunk = reports.length < Number(process.env.AMQP_LEDGER_SHRUNK ?? MAX_SHRUNK);
    const { law, steps } = isShrunk ? await shrink(site, failure) : failure;
    const lines = steps.map(({ action, body }) => `  ${action} ${JSON.stringify(body) ?? ""}`.trimEnd());
    reports.push([`${name}: ${law}`, ...lines].join("\n"));
  }
  return reports;
}

/** Leaves out ever shorter runs of steps, as long as the same law breaks. */
async function shrink(site: Site, failure: Failure): Promise<Failure> {
  const kindOf = ({ law }: Failure) => law.split(" ", 2).join(" ");
  let smallest = failure;
  for (let size = Math.ceil(failure.steps.length / 4); size > 0;) {
    const { steps } = smallest;
    const candidates = Array.from({ length: Math.ceil(steps.length / size) }, (_, index) =>
      steps.toSpliced(index * size, size),
    );
    const results = await Promise.all(candidates.map((candidate) => run(site, candidate)));
    const isAlike = (result: Failure | undefined) => result !== undefined && kindOf(result) === kindOf(failure);
    // The parts that can each be left out can usually be left out together.
    const needed = steps.filter((_, index) => !isAlike(results[Math.floor(index / size)]));
    const shorter = [await run(site, needed), ...results].find(
      (result) => isAlike(result) && (result?.steps.length ?? 0) < steps.length,
    );
    smallest = shorter ?? smallest;
    if (shorter === undefined || size > 1) size >>= 1;
  }
  return smallest;
}
