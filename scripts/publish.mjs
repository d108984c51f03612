/**
 * Publishes the packages of a built checkout to npm. After a failure, another run publishes the packages that are
 * missing.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { output, run, StepError } from "./child.mjs";
import { SHIPPED } from "./workspace.mjs";

/** @param {string} folder */
const versionIn = (folder) => JSON.parse(readFileSync(join(folder, "package.json"), "utf8")).version;

/**
 * Throws unless the checkout's last commit can be published under its version.
 * @param {string} cwd
 * @param {NodeJS.ProcessEnv} env
 */
export async function checkReleasable(cwd, env) {
  /** @param {...string} args */
  const git = async (...args) => (await output("git", args, { cwd, env })).trim();
  const tag = `v${versionIn(cwd)}`;
  if ((await git("status", "--porcelain")) !== "") throw new Error("commit your changes first");
  if (readdirSync(join(cwd, ".changeset")).some((name) => name.endsWith(".md")))
    throw new Error("apply the changesets first, with npm run release:version");
  if (env.GITHUB_REF_TYPE === "tag" && env.GITHUB_REF_NAME !== tag)
    throw new Error(`the tag is ${env.GITHUB_REF_NAME}, but the version in package.json needs ${tag}`);
  if ((await git("tag", "--list", tag, "--points-at", "HEAD")) !== (await git("tag", "--list", tag)))
    throw new Error(`${tag} is the tag of another commit: raise the version`);
}

/**
 * Publishes with pnpm, because npm would leave `workspace:` and `publishConfig.exports` as they are. Then tags the
 * commit.
 * @param {string} cwd
 * @param {NodeJS.ProcessEnv} env
 * @returns {Promise<string>} the git tag
 */
export async function publish(cwd, env) {
  const version = versionIn(cwd);
  const channel = /-([a-z]+)/.exec(version)?.[1] ?? "latest";
  // npm needs the terminal to ask for a one-time password.
  const code = await run("pnpm", [...SHIPPED, "publish", "--tag", channel, "--no-git-checks"], {
    cwd,
    env: { pnpm_config_loglevel: "warn", ...env },
  });
  if (code !== 0) throw new StepError("publishing failed; run the same command again to publish the rest", code);
  const tag = `v${version}`;
  if ((await output("git", ["tag", "--list", tag], { cwd, env })) === "")
    await output("git", ["tag", tag], { cwd, env });
  return tag;
}
