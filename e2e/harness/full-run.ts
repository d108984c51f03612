// `.ci/run` has 35 minutes on two cores, so it runs a sample of the most expensive tests. AMQP_FULL=1 runs all of them, as
// `npm run test:all` and the nightly job do.
import { spawnSync } from "node:child_process";

export const isFullRun: boolean = process.env.AMQP_FULL === "1";

// Child processes inherit it, so a commit during a run changes nothing.
process.env.AMQP_SAMPLE ||= String(commitNumber());
if (!/^\d{1,15}$/.test(process.env.AMQP_SAMPLE)) throw new Error("AMQP_SAMPLE must be a whole number");

/** Selects this run's sample. It comes from the commit, so that all variants run over time. */
export const SAMPLE: number = Number(process.env.AMQP_SAMPLE);

/** The variants of an expensive test: all in a full run, and otherwise `count` consecutive ones from a start that `SAMPLE` selects. */
export function sample<T>(variants: readonly T[], count: number): readonly T[] {
  return isFullRun ? variants : variants.filter((_, index) => (index + SAMPLE) % variants.length < count);
}

/** Zero outside a git checkout. */
function commitNumber(): number {
  const { status, stdout } = spawnSync("git", ["rev-parse", "HEAD"], { encoding: "utf8" });
  return status === 0 ? Number.parseInt(stdout.slice(0, 6), 16) : 0;
}
