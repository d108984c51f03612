/**
 * Builds `standalone/` when npm installs this repository from git. `pnpm install` in a clone runs it too, and needs
 * nothing.
 */
import { appendFileSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "./child.mjs";
import { assemble } from "./standalone.mjs";
import { checkNodeVersion, toolchain } from "./toolchain.mjs";
import { BUILT, buildPackages, installPackages } from "./workspace.mjs";

const PROGRESS_INTERVAL_MS = 15_000;
const TERMINAL = process.platform === "win32" ? "\\\\.\\CON" : "/dev/tty";

if (basename(process.env.npm_execpath ?? "").startsWith("npm")) {
  checkNodeVersion();
  // These options of the outer installation must not apply to the build tools.
  for (const name of Object.keys(process.env))
    if (/^(npm_config_(global|location|force|omit|include|production)|NODE_ENV)$/i.test(name)) delete process.env[name];
  const env = await withProgress("1 of 3, downloading pnpm", toolchain());
  await withProgress("2 of 3, downloading the build tools", installPackages(env, BUILT));
  await withProgress("3 of 3, building the gateway, which can take a few minutes", buildPackages(env));
  assemble(fileURLToPath(root));
}

/**
 * Announces a step, and repeats that with its duration while the step lasts.
 * @template T
 * @param {string} step
 * @param {Promise<T>} work
 */
function withProgress(step, work) {
  const start = performance.now();
  announce(`step ${step}`);
  const repeat = () => announce(`step ${step} (${Math.round((performance.now() - start) / 1000)} s)`);
  const timer = setInterval(repeat, PROGRESS_INTERVAL_MS);
  return work.finally(() => clearInterval(timer));
}

/**
 * Writes directly to the terminal, because npm hides the output of a dependency's scripts.
 * @param {string} step
 */
function announce(step) {
  if (process.stderr.isTTY || process.env.npm_config_loglevel === "silent") return;
  try {
    appendFileSync(TERMINAL, `\ramqp: ${step} ...\n`, { flag: "r+" });
  } catch {
    // There is no terminal.
  }
}
