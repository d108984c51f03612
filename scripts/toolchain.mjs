/**
 * The pinned pnpm, unless the user runs that version. It comes from the npm registry into tools/toolchain/node_modules:
 * by version and sha512 (tools/toolchain/package-lock.json), without install scripts. Not corepack, which Node.js does
 * not include.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { root, step } from "./child.mjs";
import { fingerprint, stamp, stamped, unstamp } from "./stamp.mjs";

const home = new URL("tools/toolchain/", root);
const stampFile = new URL("node_modules/.stamp", home);
const { engines, packageManager } = JSON.parse(readFileSync(new URL("package.json", root), "utf8"));

/** Refuses an older Node.js than `engines.node` names, of which npm only warns. */
export function checkNodeVersion() {
  const least = Number(engines.node.replace(">=", ""));
  if (Number.parseInt(process.versions.node, 10) < least)
    throw new Error(`Node.js ${least} or newer is needed, this is ${process.versions.node}: install it`);
}

/** Whether the pinned pnpm has started this script, and is on PATH for the scripts and for turbo. */
function isRunByPinnedPnpm() {
  const { npm_config_user_agent: agent = "", PATH: path = "" } = process.env;
  // On Windows, the user's pnpm may be a batch file, which only a shell can start.
  if (process.platform === "win32" || !agent.startsWith(`${packageManager.replace("@", "/")} `)) return false;
  return path.split(delimiter).some((folder) => existsSync(join(folder, "pnpm")));
}

/**
 * Installs pnpm where its lock changed.
 * @param {{keepDownloads?: boolean}} options false leaves no archives in npm's cache
 * @returns {Promise<NodeJS.ProcessEnv>} the environment with pnpm on PATH
 */
export async function toolchain({ keepDownloads = true } = {}) {
  // pnpm reads npm's files, but not its variables.
  const env = { pnpm_config_registry: process.env.npm_config_registry, ...process.env, TURBO_TELEMETRY_DISABLED: "1" };
  if (isRunByPinnedPnpm()) return env;
  const files = ["package.json", "package-lock.json"].map((name) => new URL(name, home));
  const value = fingerprint(files, process.platform, process.arch);
  if (!stamped(stampFile, value)) {
    unstamp(stampFile);
    await install(keepDownloads);
    stamp(stampFile, value);
  }
  // pnpm's executable is in a package for this system, the only one of its scope that npm installs.
  const scope = fileURLToPath(new URL("node_modules/@pnpm", home));
  const folders = readdirSync(scope).map((name) => join(scope, name));
  return { ...env, PATH: [...folders, process.env.PATH ?? ""].join(delimiter) };
}

/** @param {boolean} keepDownloads */
async function install(keepDownloads) {
  const cache = fileURLToPath(new URL("downloads", home));
  const env = keepDownloads ? process.env : { ...process.env, npm_config_cache: cache };
  const quiet = ["--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier", "--loglevel=error"];
  const args = ["ci", ...quiet, "--include=optional", "--prefix", fileURLToPath(home)];
  try {
    await step("downloading pnpm from the npm registry", "npm", args, env);
  } finally {
    rmSync(cache, { recursive: true, force: true });
  }
}
