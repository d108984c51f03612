/**
 * `npm run release` builds the standalone tarball of the last commit into release/. It works in a copy, so the clone
 * stays as it is. `--packages` adds the npm packages and a bill of materials. `--publish` also publishes the packages,
 * and can be repeated. `npm run release -- codec` builds only the tarballs of that package and its dependencies.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { output, root, step } from "./child.mjs";
import { checkReleasable, publish } from "./publish.mjs";
import { assemble } from "./standalone.mjs";
import { BUILT, packageFolders, SHIPPED } from "./workspace.mjs";

const clone = fileURLToPath(root);
const destination = join(clone, "release");
const packages = join(destination, "packages");

/**
 * @param {{env: NodeJS.ProcessEnv, args: string[]}} options
 * @returns {Promise<number>} the exit code
 */
export async function release({ env, args }) {
  const { values, positionals: names } = parseArgs({
    args,
    allowPositionals: true,
    options: { packages: { type: "boolean" }, publish: { type: "boolean" } },
  });
  const known = packageFolders().map((folder) => basename(fileURLToPath(folder)));
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`unknown package ${unknown}: use ${known.join(", ")}`);
  if (names.length > 0 && (values.packages || values.publish))
    throw new Error("--packages and --publish apply to all packages: omit the package names");
  if (values.publish) await checkReleasable(clone, env);
  const copy = mkdtempSync(join(tmpdir(), "amqp-release-"));
  /** @type {(what: string, command: string, ...rest: string[]) => Promise<void>} */
  const quietly = (what, command, ...rest) => step(what, command, rest, env, { cwd: copy, quiet: true });
  /** @param {...string} rest */
  const git = (...rest) => output("git", rest, { env });
  await git("worktree", "add", "--quiet", "--detach", copy, "HEAD");
  try {
    await quietly("installing the build tools", "pnpm", ...BUILT, "install", "--frozen-lockfile", "--prefer-offline");
    const selected = names.map((name) => `--filter=@amqp/${name}`);
    await quietly("building", "pnpm", "exec", "turbo", "run", "build", ...selected, "--no-update-notifier");
    rmSync(destination, { recursive: true, force: true });
    mkdirSync(destination);
    if (names.length > 0) {
      const needed = names.map((name) => `--filter-prod=@amqp/${name}...`);
      await quietly("packing", "pnpm", ...needed, "exec", "pnpm", "pack", "--pack-destination", destination);
      for (const name of readdirSync(destination)) console.log(join("release", name));
      writeOverrides(destination);
      return 0;
    }
    await output("npm", ["pack", "--pack-destination", destination], { cwd: assemble(copy), env });
    console.log(join("release", ...readdirSync(destination)));
    if (!values.packages && !values.publish) return 0;
    if (env.GITHUB_REPOSITORY) nameRepository(copy, `${env.GITHUB_SERVER_URL}/${env.GITHUB_REPOSITORY}`);
    await quietly("packing", "pnpm", ...SHIPPED, "exec", "pnpm", "pack", "--pack-destination", packages);
    await writeBill(JSON.parse(readFileSync(join(copy, "package.json"), "utf8")).version, env);
    if (values.publish) console.log(`published ${await publish(copy, env)}`);
    return 0;
  } finally {
    await git("worktree", "remove", "--force", copy);
  }
}

/**
 * Writes `overrides.yaml` beside the tarballs. Without it, pnpm seeks a tarball's dependencies in the registry.
 * @param {string} folder the user copies it into a project as `vendor`
 */
export function writeOverrides(folder) {
  const lines = readdirSync(folder).map(
    (file) => `  "${file.replace(/^amqp-(.+?)-\d+\..*/, "@amqp/$1")}": file:vendor/${file}\n`,
  );
  writeFileSync(join(folder, "overrides.yaml"), `overrides:\n${lines.join("")}`);
}

/**
 * npm accepts provenance only for a package that names the repository of the workflow.
 * @param {string} copy
 * @param {string} url
 */
function nameRepository(copy, url) {
  for (const folder of packageFolders()) {
    const directory = relative(clone, fileURLToPath(folder));
    const file = join(copy, directory, "package.json");
    const repository = { type: "git", url: `git+${url}.git`, directory };
    const manifest = { ...JSON.parse(readFileSync(file, "utf8")), repository, homepage: `${url}#readme` };
    writeFileSync(file, JSON.stringify(manifest, undefined, 2));
  }
}

/**
 * CycloneDX, of an installation of all packages.
 * @param {string} version
 * @param {NodeJS.ProcessEnv} env
 */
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
