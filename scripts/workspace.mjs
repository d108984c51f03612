/** Installs the workspace's packages from the lockfile, and builds them in dependency order. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { root, step } from "./child.mjs";
import { fingerprint, stamp, stamped, unstamp } from "./stamp.mjs";

const stampFile = new URL("node_modules/.stamp", root);
const installedLockFile = new URL("node_modules/.pnpm/lock.yaml", root);
const buildStamp = new URL("node_modules/.build-stamp", root);
const bundleStamp = new URL("node_modules/.bundle-stamp", root);

/** pnpm's filter for the published packages. */
export const SHIPPED = ["--filter", "./packages/*", "--filter", "./apps/gateway"];
/** pnpm's filter for what a build needs. */
export const BUILT = ["--filter", "amqp", "--filter", "./apps/console", ...SHIPPED];
/** pnpm's options for what `npm start` needs: the gateway's dependencies, and the page's, which include the bundler. */
const RUNTIME = ["--prod", "--filter", "./apps/console", ...SHIPPED];
const TARBALLS = fileURLToPath(new URL("node_modules/.cache/tarballs", root));
const CONSOLE = new URL("apps/console/", root);

/** The folders of the packages that are published, as URLs. */
export function packageFolders() {
  return [...readdirSync(new URL("packages/", root)).map((name) => `packages/${name}/`), "apps/gateway/"]
    .map((path) => new URL(path, root))
    .filter((folder) => existsSync(new URL("package.json", folder)));
}

/**
 * The packages that promise no API of their own. The types that the broker and the gateway export from them are public.
 */
export const LAYERS = ["util", "core", "protocols", "servicebus", "embedded-nats", "admin"];

/**
 * `pnpm install` from the lockfile. Skipped while the lockfile, the manifests and the Node are those of the last
 * successful install and every node_modules folder still stands: a second of each warm start.
 * @param {NodeJS.ProcessEnv} env
 * @param {string[]} filter
 */
export async function installPackages(env, filter = []) {
  const tools = ["bench/", "e2e/", "e2e/harness/", "examples/"].map((path) => new URL(path, root));
  const members = [root, ...tools, CONSOLE, ...packageFolders()];
  const manifests = members.map((folder) => new URL("package.json", folder));
  const settings = ["pnpm-lock.yaml", "pnpm-workspace.yaml"].map((name) => new URL(name, root));
  const value = fingerprint([...settings, ...manifests], ...members, ...filter);
  const isRuntime = filter === RUNTIME;
  const expected = isRuntime ? [CONSOLE, new URL("apps/gateway/", root)] : members.filter(wantsModules);
  // pnpm links the test harness only when it installs something, so it must forget an installation that lacks the link.
  if (filter.length === 0 && !existsSync(new URL("node_modules/@amqp/harness", root))) {
    rmSync(installedLockFile, { force: true });
    unstamp(stampFile);
  }
  const isCurrent = stamped(stampFile, value) || isFullyInstalled();
  if (isCurrent && expected.every((folder) => existsSync(new URL("node_modules", folder)))) return;
  unstamp(stampFile);
  const how = ["--frozen-lockfile", "--prefer-offline", "--config.confirmModulesPurge=false", "--reporter=append-only"];
  const what = isRuntime ? "the gateway's dependencies" : "the dependencies and development tools";
  const args = [...filter, "install", ...how, "--loglevel=warn"];
  await step(`downloading ${what} from the npm registry`, "pnpm", args, env);
  stamp(stampFile, value);
}

/**
 * Whether pnpm has installed all of the lockfile, as a user's own `pnpm install` does. It keeps a copy with the
 * installed parts.
 */
function isFullyInstalled() {
  return (
    existsSync(installedLockFile) &&
    readFileSync(installedLockFile).equals(readFileSync(new URL("pnpm-lock.yaml", root)))
  );
}

/**
 * Installs what `npm start` needs. A clone that has the development tools keeps them.
 * @param {NodeJS.ProcessEnv} env
 */
export function installRuntime(env) {
  const hasTools = existsSync(new URL("node_modules/typescript", root));
  return installPackages(env, hasTools ? [] : RUNTIME);
}

/**
 * pnpm makes a node_modules for each member that depends on something, and for no other.
 * @param {URL} folder
 */
function wantsModules(folder) {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(new URL("package.json", folder), "utf8"));
  return dependencies !== undefined || devDependencies !== undefined;
}

/**
 * Builds the JavaScript and the type declarations of each package that changed, with turbo.
 * @param {NodeJS.ProcessEnv} env
 */
export function buildPackages(env) {
  return buildUnlessStamped([buildStamp], turbo("build"), env);
}

/**
 * Returns pnpm's arguments for these tasks of turbo.json.
 * @param {...string} tasks
 */
export function turbo(...tasks) {
  return ["exec", "turbo", "run", ...tasks, "--output-logs=errors-only", "--log-prefix=none", "--no-update-notifier"];
}

/**
 * Packs the built packages as they would be published, for the checks and the tests of installations.
 * @param {NodeJS.ProcessEnv} env
 */
export function packPackages(env) {
  rmSync(TARBALLS, { recursive: true, force: true });
  return step("packing", "pnpm", [...SHIPPED, "pack", "--pack-destination", TARBALLS], env, { quiet: true });
}

/**
 * The path of the tarball that `packPackages` has made of the package in this folder.
 * @param {string} folder
 */
export function tarballOf(folder) {
  const { version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return join(TARBALLS, `amqp-${basename(folder)}-${version}.tgz`);
}

/**
 * Builds only the JavaScript, which needs neither the compiler nor turbo.
 * @param {NodeJS.ProcessEnv} env
 */
export function bundlePackages(env) {
  return buildUnlessStamped([bundleStamp, buildStamp], [...SHIPPED, "--parallel", "run", "bundle"], env);
}

/**
 * Runs pnpm and writes the first stamp, unless one of the stamps shows that no source or output has been written since.
 * @param {[URL, ...URL[]]} stamps
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} env
 */
async function buildUnlessStamped(stamps, args, env) {
  const folders = packageFolders();
  const common = ["pnpm-lock.yaml", "turbo.json", "tsconfig.base.json", "scripts/bundle.mjs"];
  // As they are before the build: what is written meanwhile may not be in it.
  const sources = [...common.map((name) => new URL(name, root)), ...[...folders, CONSOLE].flatMap(filesIn)].map(
    written,
  );
  const built = () => folders.flatMap((folder) => filesIn(new URL("dist/", folder))).map(written);
  const before = fingerprint([], ...sources, ...built());
  if (stamps.some((file) => stamped(file, before))) return;
  await step("building the packages", "pnpm", args, env, { quiet: true });
  stamp(stamps[0], fingerprint([], ...sources, ...built()));
}

/** What no build reads. */
const APART = ["dist", "node_modules", "test", ".turbo"];

/**
 * Every file in a folder and in those below it.
 * @param {URL} folder
 * @returns {URL[]}
 */
function filesIn(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    if (!entry.isDirectory()) return [new URL(entry.name, folder)];
    return APART.includes(entry.name) ? [] : filesIn(new URL(`${entry.name}/`, folder));
  });
}

/**
 * A file, and when it was last written or replaced, be it by an older one.
 * @param {URL} file
 */
function written(file) {
  return `${file.pathname} ${statSync(file).ctimeMs}`;
}
