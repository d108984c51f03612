/**
 * `npm run check`: everything CI refuses besides failing tests. Format, lint and the import rules (biome), types (tests
 * included), what the packages export (api-reports.mjs) and the licences of their dependencies (licenses.mjs). Every
 * check runs even when an earlier one failed, so that one run names all there is to do.
 */
import { step } from "./child.mjs";
import { turbo } from "./workspace.mjs";

/** @typedef {(what: string, command: string, ...args: string[]) => Promise<void>} Pass runs one check */

/**
 * @param {NodeJS.ProcessEnv} env
 * @param {...(pass: Pass) => Promise<void>} groups the checks to run side by side: `lint`, `types`, `reports`
 * @returns {Promise<number>} the exit code: 0 when every check passed
 */
export async function check(env, ...groups) {
  /** @type {string[]} */
  const failed = [];
  /** @type {Pass} */
  const pass = async (what, command, ...args) => {
    try {
      await step(what, command, args, env, { quiet: true });
      console.log(`check: ${what}: passed`);
    } catch (error) {
      failed.push(what);
      console.error(`check: ${error instanceof Error ? error.message : error}`);
    }
  };
  await Promise.all(groups.map((group) => group(pass)));
  console.log(failed.length === 0 ? "check: all passed" : `check: failed: ${failed.join(", ")}`);
  return failed.length === 0 ? 0 : 1;
}

/** @param {Pass} pass */
export async function lint(pass) {
  await pass("biome", "pnpm", "exec", "biome", "check", "--error-on-warnings", ".");
  await pass("import rules", "node", "scripts/lint-imports.mjs", "apps", "packages", "bench", "e2e", "scripts");
  await pass("casts in tests", "node", "scripts/lint-casts.mjs");
}

/** @param {Pass} pass */
export async function types(pass) {
  // The build has checked the packages' sources.
  await pass("types", "pnpm", ...turbo("typecheck:tests", "typecheck:page"), "--continue");
}

/** @param {Pass} pass */
export async function reports(pass) {
  await pass("exports", "node", "scripts/api-reports.mjs", "--check");
  await pass("licences", "node", "scripts/licenses.mjs");
}
