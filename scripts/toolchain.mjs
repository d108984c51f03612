/**
 * The pinned toolchain: pnpm unless the user runs that version, and Node where the machine's own is older than the
 * packages ask for. Both stand in tools/toolchain/node_modules. Node is conda-forge's build where micromamba is there;
 * else it comes from the npm registry, as pnpm does: by version and sha512 (tools/toolchain/package-lock.json), without
 * install scripts. Not corepack, not pnpm's useNodeVersion: both download from elsewhere.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { root, step } from "./child.mjs";
import { fingerprint, stamp, stamped, unstamp } from "./stamp.mjs";

const home = new URL("tools/toolchain/", root);
const stampFile = new URL("node_modules/.stamp", home);

/**
 * `engines.node` of every package.
 * @type {[number, number]}
 */
export const MIN_NODE_VERSION = [22, 15];
/**
 * Conda-forge's latest build of this line, since no updater watches this file; npm's is pinned in
 * tools/toolchain/package.json.
 */
const conda = "nodejs=24";
/** Parts of a Node installation that running it does not need. */
const UNUSED = ["include", "share", "conda-meta", "lib/node_modules"];

/** @param {string} version */
export function newEnough(version) {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return major > MIN_NODE_VERSION[0] || (major === MIN_NODE_VERSION[0] && minor >= MIN_NODE_VERSION[1]);
}

/** Whether the pinned pnpm has started this script, and is on PATH for the scripts and for turbo. */
function isRunByPinnedPnpm() {
  const { packageManager } = JSON.parse(readFileSync(new URL("package.json", root), "utf8"));
  const { npm_config_user_agent: agent = "", PATH: path = "" } = process.env;
  // On Windows, child.mjs runs the script in tools/toolchain.
  if (process.platform === "win32" || !agent.startsWith(`${packageManager.replace("@", "/")} `)) return false;
  return path.split(delimiter).some((folder) => existsSync(join(folder, "pnpm")));
}

/**
 * Installs the toolchain where its lock or the machine's Node changed.
 * @param {{keepDownloads?: boolean}} options false leaves no archives in the caches of npm and micromamba
 * @returns {Promise<{env: NodeJS.ProcessEnv, node: string}>} the environment with it on PATH, and the Node to run
 */
export async function toolchain({ keepDownloads = true } = {}) {
  // Where the pinned Node is on PATH, it is not the machine's own: installing without it would take it away.
  const isPinned = process.execPath.startsWith(fileURLToPath(home));
  const own = !isPinned && newEnough(process.versions.node);
  if (own && isRunByPinnedPnpm())
    return { env: { ...process.env, TURBO_TELEMETRY_DISABLED: "1" }, node: process.execPath };
  const files = ["package.json", "package-lock.json"].map((name) => new URL(name, home));
  const value = fingerprint(files, own ? "own" : "pinned", process.platform, process.arch);
  if (!stamped(stampFile, value)) {
    unstamp(stampFile);
    await install({ withNode: !own, keepDownloads });
    stamp(stampFile, value);
  }
  const bin = fileURLToPath(new URL("node_modules/.bin", home));
  const pinned = fileURLToPath(new URL("node_modules/.bin/node", home));
  if (!own && !existsSync(pinned)) {
    const version = `Node ${MIN_NODE_VERSION.join(".")} or newer is needed, this is ${process.versions.node}`;
    throw new Error(
      `${version}, and none is pinned for ${process.platform}-${process.arch}: install one and run this again`,
    );
  }
  const node = own ? process.execPath : pinned;
  const path = [bin, dirname(node), process.env.PATH ?? ""].join(delimiter);
  return { env: { ...process.env, PATH: path, TURBO_TELEMETRY_DISABLED: "1" }, node };
}

/** @param {{withNode: boolean, keepDownloads: boolean}} options */
async function install({ withNode, keepDownloads }) {
  if (withNode)
    console.error(`Node.js ${process.versions.node} is too old, so this clone gets a newer one of its own.`);
  const cache = fileURLToPath(new URL("downloads", home));
  const env = keepDownloads ? process.env : { ...process.env, npm_config_cache: cache, CONDA_PKGS_DIRS: cache };
  const fromConda = withNode && process.platform !== "win32" && spawnSync("micromamba", ["--version"]).status === 0;
  try {
    await installFromNpm(env, { withNode: withNode && !fromConda });
    if (fromConda && !(await installNodeFromConda(env))) await installFromNpm(env, { withNode: true });
  } finally {
    rmSync(cache, { recursive: true, force: true });
  }
  // pnpm brings node-gyp and its dependencies, but no dependency may run an install script.
  rmSync(new URL("node_modules/pnpm/dist/node_modules", home), { recursive: true, force: true });
  for (const name of ["conda", `node-linux-${process.arch}`])
    for (const part of UNUSED) rmSync(new URL(`node_modules/${name}/${part}`, home), { recursive: true, force: true });
}

/**
 * @param {NodeJS.ProcessEnv} env
 * @param {{withNode: boolean}} options
 */
function installFromNpm(env, { withNode }) {
  const quiet = ["--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier", "--loglevel=error"];
  const args = ["ci", ...quiet, withNode ? "--include=optional" : "--omit=optional", "--prefix", fileURLToPath(home)];
  return step(`downloading pnpm${withNode ? " and Node.js" : ""} from the npm registry`, "npm", args, env);
}

/**
 * Only its `node` comes to PATH, not what it is installed with.
 * @param {NodeJS.ProcessEnv} env
 */
async function installNodeFromConda(env) {
  const folder = fileURLToPath(new URL("node_modules/conda", home));
  const args = ["create", "--yes", "--quiet", "--override-channels", "-c", "conda-forge", "-p", folder, conda];
  try {
    await step("downloading Node.js from conda-forge with micromamba", "micromamba", args, env);
  } catch {
    return false;
  }
  symlinkSync("../conda/bin/node", new URL("node_modules/.bin/node", home));
  return true;
}
