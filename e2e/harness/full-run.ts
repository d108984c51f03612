// `.ci/run` has one hour on two cores, so it runs a sample of the most expensive tests. AMQP_FULL=1 runs all of them,
// as `npm run test:all` and the nightly job do.
import { spawnSync } from "node:child_process";

export const isFullRun: boolean = process.env.AMQP_FULL === "1";

// Child processes inherit it, so a commit during a run changes nothing.
process.env.AMQP_SAMPLE ||= String(commitNumber());
if (!/^\d{1,15}$/.test(process.env.AMQP_SAMPLE)) throw new Error("AMQP_SAMPLE must be a whole number");

/** Selects this run's sample. It comes from the commit, so that all variants run over time. */
export const SAMPLE: number = Number(process.env.AMQP_SAMPLE);

/**
 * The variants of an expensive test: all in a full run, and otherwise `count` consecutive ones from a start that
 * `SAMPLE` selects.
 */
export function sample<T>(variants: readonly T[], count: number): readonly T[] {
  return isFullRun ? variants : variants.filter((_, index) => (index + SAMPLE) % variants.length < count);
}

/**
 * Lets tests take turns. Each call of the returned function stands for one test, which is due in one of `period`
 * consecutive samples, and in a full run. No other test may depend on such a test.
 */
export function takeTurns(period: number): () => boolean {
  let turn = SAMPLE;
  return () => isFullRun || turn++ % period === 0;
}

/** The manifests, the scripts that build and pack, the deployment files, and their tests. */
const PACKAGING =
  /(^|\/)package\.json$|^\.?pnpm|^deploy\/|^scripts\/([^/]+$|test\/(install|packages)\.)|^e2e\/(clients\/recipes\/|.*\/image\.)/;

/** Like {@link takeTurns}, but every test is due after a change of the packaging. */
export function takePackagingTurns(period: number): () => boolean {
  return takeTurns(changedFiles().some((file) => PACKAGING.test(file)) ? 1 : period);
}

/**
 * Lists the uncommitted files, and those that have changed since the branch left AMQP_BASE, which is `main` by default.
 * A branch without commits of its own counts its last commit. The list is empty outside a git checkout.
 */
export function changedFiles(): string[] {
  const { AMQP_BASE: named } = process.env;
  const [fork] = git("merge-base", "HEAD", named || "main");
  if (named && fork === undefined) throw new Error(`AMQP_BASE: git knows no common commit with ${named}`);
  const hasCommits = fork !== undefined && fork !== git("rev-parse", "HEAD")[0];
  const [base = "HEAD"] = named || hasCommits ? [fork] : git("rev-parse", "--verify", "HEAD~");
  return [...git("diff", "--name-only", base), ...git("ls-files", "--others", "--exclude-standard")];
}

/** Returns the lines of git's output, and none if it fails. */
function git(...args: readonly string[]): string[] {
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8" });
  return status === 0 ? stdout.split("\n").filter((line) => line !== "") : [];
}

/** Zero outside a git checkout. */
function commitNumber(): number {
  const [commit = "0"] = git("rev-parse", "HEAD");
  return Number.parseInt(commit.slice(0, 6), 16);
}
