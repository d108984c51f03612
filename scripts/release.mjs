/**
 * `npm run release`: builds the tarballs of the last commit, with that commit's version, in a copy. Nothing is published and the
 * repository stays as it is; release/ then has the standalone tarball, the packages that would be published, and a bill of
 * materials.
 *
 * `npm run release -- --publish` does the same here: it also tags the commit and publishes the packages.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { output, root, step } from "./child.mjs";
import { assemble } from "./standalone.mjs";
import { BUILT, SHIPPED } from "./workspace.mjs";

const destination = fileURLToPath(new URL("release/", root));
const packages = join(destination, "packages");

/** @returns {Promise<number>} the exit code */
export async function release({ env, args }) {
  const isPublishing = args.includes("--publish");
  const here = fileURLToPath(root);
  if (isPublishing) {
    if ((await output("git", ["status", "--porcelain"], { env })) !== "") throw new Error("commit your changes first");
    if (readdirSync(join(here, ".changeset")).some((name) => name.endsWith(".md")))
      throw new Error("move the changesets into CHANGELOG.md first, as CONTRIBUTING.md describes");
    await make(here, env);
    const version = versionIn(here);
    await step("tagging", "git", ["tag", `v${version}`], env);
    await publish(here, env);
    console.log(`published ${version}: push the commit and its tag`);
    return 0;
  }
  const copy = mkdtempSync(join(tmpdir(), "amqp-release-"));
  try {
    await step("copying the last commit", "git", ["worktree", "add", "--quiet", "--detach", copy, "HEAD"], env);
    await make(copy, env);
    await publish(copy, env, "--dry-run");
    console.log(`${versionIn(copy)} is ready in release/; npm run release -- --publish publishes it`);
  } finally {
    await step("removing the copy", "git", ["worktree", "remove", "--force", copy], env, { quiet: true });
    rmSync(copy, { recursive: true, force: true });
  }
  return 0;
}

/** A build, and the tarballs with what they bring along. */
async function make(folder, env) {
  const pnpm = (what, ...args) => step(what, "pnpm", args, env, { cwd: folder, quiet: true });
  await pnpm("installing", ...BUILT, "install", "--frozen-lockfile", "--prefer-offline");
  await pnpm("building", "exec", "turbo", "run", "build", "--no-update-notifier");
  rmSync(destination, { recursive: true, force: true });
  mkdirSync(packages, { recursive: true });
  await pnpm("packing", ...SHIPPED, "exec", "pnpm", "pack", "--pack-destination", packages);
  await output("npm", ["pack", "--pack-destination", destination], { cwd: assemble(folder), env });
  await writeBill(versionIn(folder), env);
}

/** CycloneDX, of an installation of all packages. */
async function writeBill(version, env) {
  const installed = mkdtempSync(join(tmpdir(), "amqp-bill-"));
  try {
    writeFileSync(join(installed, "package.json"), JSON.stringify({ name: "amqp", version, private: true }));
    const tarballs = readdirSync(packages).map((name) => join(packages, name));
    const install = ["install", "--ignore-scripts", "--no-audit", "--no-fund", ...tarballs];
    await step("installing the tarballs", "npm", install, env, { cwd: installed, quiet: true });
    const bill = await output("npm", ["sbom", "--sbom-format", "cyclonedx"], { cwd: installed, env });
    writeFileSync(join(destination, "sbom.cdx.json"), bill);
  } finally {
    rmSync(installed, { recursive: true, force: true });
  }
}

/** By pnpm, since npm publishes `workspace:` and `publishConfig.exports` as they are. What is there already is left out. */
async function publish(folder, env, ...options) {
  const state = join(folder, ".changeset/pre.json");
  const { mode, tag } = existsSync(state) ? JSON.parse(readFileSync(state, "utf8")) : {};
  const args = ["--tag", mode === "pre" ? tag : "latest", "--no-git-checks", ...options];
  await step("publishing", "pnpm", [...SHIPPED, "publish", ...args], env, { cwd: folder });
}

/** All packages have the same. */
function versionIn(folder) {
  return JSON.parse(readFileSync(join(folder, "apps/gateway/package.json"), "utf8")).version;
}
