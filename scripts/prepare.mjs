/**
 * Builds `standalone/` when npm installs this repository from git. `pnpm install` in a clone runs it too, and needs
 * nothing.
 */
import { appendFileSync } from "node:fs";
import { basename, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "./child.mjs";
import { assemble } from "./standalone.mjs";
import { MIN_NODE_VERSION, newEnough, toolchain } from "./toolchain.mjs";
import { BUILT, buildPackages, installPackages } from "./workspace.mjs";

const PROGRESS_INTERVAL_MS = 15_000;
const TERMINAL = process.platform === "win32" ? "\\\\.\\CON" : "/dev/tty";

if (basename(process.env.npm_execpath ?? "").startsWith("npm")) {
  if (isDependency() && !newEnough(process.versions.node)) {
    console.error(`amqp needs Node.js ${MIN_NODE_VERSION.join(".")} or newer, but this is ${process.versions.node}.`);
    console.error("Upgrade Node.js, or run npm start in a clone, which downloads a newer one on Linux.");
    process.exit(1);
  }
  // These options of the outer installation must not apply to the build tools.
  for (const name of Object.keys(process.env))
    if (/^(npm_config_(global|location|force|omit|include|production)|NODE_ENV)$/i.test(name)) delete process.env[name];
  const { env } = await withProgress("1 of 3, downloading pnpm", toolchain());
  await withProgress("2 of 3, downloading the build tools", installPackages(env, BUILT));
  await withProgress("3 of 3, building the gateway, which can take a few minutes", buildPackages(env));
  assemble(fileURLToPath(root));
}

/**
 * False for `npm install` in the user's own clone. npm sets the first variable in its temporary clone of a git
 * dependency.
 */
function isDependency() {
  const { _PACOTE_NO_PREPARE_: source, INIT_CWD: cwd = "." } = process.env;
  return source !== undefined || relative(fileURLToPath(root), cwd).startsWith("..");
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
