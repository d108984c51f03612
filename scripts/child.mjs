/**
 * Child processes as run.mjs needs them: output goes straight through, the child's exit code becomes ours, and signals
 * reach it once. Ctrl-C goes to the whole foreground group by itself, so SIGINT is forwarded only to a child that may
 * get it twice; SIGTERM and SIGHUP are sent to one process and are passed on.
 */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { dirname, join } from "node:path";
import process from "node:process";

/** @import { ChildProcess, SpawnOptions } from "node:child_process" */
/**
 * @typedef {Pick<SpawnOptions, "cwd" | "env" | "stdio" | "detached"> & {forwardInterrupt?: boolean, started?: (child:
 * ChildProcess) => void}} Options
 */

/** @type {NodeJS.Signals[]} */
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"];

/** The repository's root, where commands run. */
export const root = new URL("../", import.meta.url);

/** A step that ended with a code other than 0: the error run.mjs ends with, with the same code. */
export class StepError extends Error {
  /**
   * @param {string} message
   * @param {number} exitCode
   */
  constructor(message, exitCode) {
    super(message);
    this.exitCode = exitCode;
  }
}

/**
 * Runs `command` to its end and gives its exit code (128 + the signal's number when a signal ended it).
 * @param {string} command
 * @param {readonly string[]} args
 * @param {Options} options
 * @returns {Promise<number>}
 */
export function run(command, args, options = {}) {
  const { cwd = root, env = process.env, forwardInterrupt = false, stdio = "inherit", started = () => {} } = options;
  return new Promise((resolve, reject) => {
    const child = spawn(...withoutShell(command, args), { cwd, env, stdio, detached: options.detached });
    started(child);
    const listeners = SIGNALS.map((signal) => {
      const listener = () => {
        // A Windows console signals all its processes, and kill() would end the child without a drain.
        if (process.platform === "win32") return;
        if (signal !== "SIGINT" || forwardInterrupt) child.kill(signal);
      };
      process.on(signal, listener);
      return { signal, listener };
    });
    const forget = () => {
      for (const { signal, listener } of listeners) process.off(signal, listener);
    };
    child.once("error", (error) => {
      forget();
      reject(new Error(`${command} cannot be run: ${error.message}`));
    });
    child.once("close", (code, signal) => {
      forget();
      resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal]));
    });
  });
}

/**
 * On Windows npm is a batch file, which only a shell can start: run its script with Node instead.
 * @param {string} command
 * @param {readonly string[]} args
 * @returns {[string, readonly string[]]}
 */
function withoutShell(command, args) {
  if (process.platform !== "win32" || command !== "npm") return [command, args];
  const bundled = join(dirname(process.execPath), "node_modules/npm/bin/npm-cli.js");
  const npm = existsSync(bundled) ? bundled : (process.env.npm_execpath ?? bundled);
  return [process.execPath, [npm, ...args]];
}

/**
 * Runs a command that must succeed, and returns its standard output.
 * @param {string} command
 * @param {readonly string[]} args
 * @param {Options} options
 */
export async function output(command, args, options = {}) {
  /** @type {[Buffer[], Buffer[]]} */
  const [stdout, stderr] = [[], []];
  /** @param {ChildProcess} child */
  const started = (child) => {
    child.stdout?.on("data", (data) => stdout.push(data));
    child.stderr?.on("data", (data) => stderr.push(data));
  };
  const code = await run(command, args, { ...options, stdio: ["ignore", "pipe", "pipe"], started });
  if (code === 0) return Buffer.concat(stdout).toString();
  throw new StepError(`${command} ${args[0]} ended with code ${code}: ${Buffer.concat([...stdout, ...stderr])}`, code);
}

const PARENT_POLL_MS = 200;

/**
 * npm forwards SIGTERM to the script's shell only, and dash dies without passing it on. Treats the shell's end as
 * SIGTERM.
 */
export function stopWithParent() {
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, PARENT_POLL_MS).unref();
}

/** A quiet step that takes longer says what it does, milliseconds. */
const NOTICEABLE = 2_000;

/**
 * Runs a step that must succeed. Its output goes to standard error, which leaves standard output to what was asked for;
 * `quiet`, only where it failed.
 * @param {string} what
 * @param {string} command
 * @param {readonly string[]} args
 * @param {NodeJS.ProcessEnv} env
 * @param {{quiet?: boolean, cwd?: string | URL}} options
 */
export async function step(what, command, args, env, { quiet = false, cwd = root } = {}) {
  /** @type {Buffer[]} */
  const said = [];
  /** @param {ChildProcess} child */
  const hear = (child) => {
    child.stdout?.on("data", (data) => said.push(data));
    child.stderr?.on("data", (data) => said.push(data));
  };
  /** @type {Options} */
  const how = quiet ? { stdio: ["ignore", "pipe", "pipe"], started: hear } : { stdio: ["ignore", 2, 2] };
  const telling = setTimeout(() => process.stderr.write(`${what} ...\n`), quiet ? NOTICEABLE : 0);
  const code = await run(command, args, { cwd, env, ...how });
  clearTimeout(telling);
  if (code === 0) return;
  process.stderr.write(Buffer.concat(said));
  throw new StepError(`${what} failed (${command} ended with code ${code})`, code);
}
