// A command of the built program as a child process, with nothing but what a user gives it.
import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { own } from "../owned.ts";
import { BARE_ENV, BIN, DISPOSABLE_NATS, isExternal } from "./gateway.ts";

/** What a command has printed, and its exit code. */
export interface Ran {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

function environmentOf(args: readonly string[], env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { ...BARE_ENV, HOME: process.env.HOME, ...(isExternal({ args, env }) && DISPOSABLE_NATS), ...env };
}

/** Starts a command; `started.end` resolves when it has ended. */
export function start(args: readonly string[], env: NodeJS.ProcessEnv = {}, input: string | Buffer = ""): Started {
  const child = spawn(process.execPath, [BIN, ...args], {
    env: environmentOf(args, env),
    stdio: ["pipe", "pipe", "pipe"],
  });
  own(child);
  // One that does not read its input closes it.
  child.stdin.on("error", () => undefined).end(input);
  let said = "";
  child.stderr.on("data", (data) => {
    said += data;
  });
  let printed = "";
  child.stdout.on("data", (data) => {
    printed += data;
  });
  // What is closed by `unread` has no end.
  const out = text(child.stdout).catch(() => "");
  const end = Promise.all([once(child, "close"), out, text(child.stderr)]).then(
    ([[code], out, err]): Ran => ({ code, out, err }),
  );
  return {
    end,
    kill: (signal) => child.kill(signal),
    said: () => said,
    printed: () => printed,
    unread: () => child.stdout.destroy(),
  };
}

export interface Started {
  readonly end: Promise<Ran>;
  kill(signal: NodeJS.Signals): void;
  /** Closes standard output, as `| head` does. */
  unread(): void;
  /** What stands on standard error so far. */
  said(): string;
  /** The same for standard output. */
  printed(): string;
}

/** Follows a command's output on both streams of a reused process, before the exit code and a line break. */
const END_MARKER = "\0exit code ";
const idleProcesses: Set<ChildProcess> = new Set();

/**
 * Runs a command in a process that later commands reuse, because loading the program is most of a command's cost.
 * Use {@link start} for standard input, signals and options of Node.js.
 */
export async function runCommand(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<Ran> {
  const child = [...idleProcesses].find(({ connected, killed }) => connected && !killed) ?? startReusedProcess();
  idleProcesses.delete(child);
  child.send(JSON.stringify({ args, env: environmentOf(args, env), endMarker: END_MARKER }));
  const [[out = "", code], [err = ""]] = await Promise.all([
    readOutput(child, child.stdout),
    readOutput(child, child.stderr),
  ]);
  if (code === undefined) return { code: child.exitCode, out, err };
  idleProcesses.add(child);
  return { code: Number(code), out, err };
}

function startReusedProcess(): ChildProcess {
  const child = fork(new URL("reused-process.mjs", import.meta.url), {
    env: BARE_ENV,
    execArgv: [],
    stdio: ["ignore", "pipe", "pipe", "ipc"],
  });
  own(child);
  return child.once("exit", () => idleProcesses.delete(child));
}

/** Resolves to a command's output, followed by its exit code unless the process has ended. */
function readOutput(child: ChildProcess, stream: Readable | null): Promise<string[]> {
  return new Promise((resolve) => {
    let output = "";
    const finish = (): void => {
      stream?.off("data", append);
      child.off("close", finish);
      resolve(output.split(END_MARKER));
    };
    const append = (chunk: string): void => {
      output += chunk;
      if (output.endsWith("\n") && output.includes(END_MARKER)) finish();
    };
    stream?.setEncoding("utf8").on("data", append);
    child.on("close", finish);
  });
}
