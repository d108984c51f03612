// A command of the built program as a child process, with nothing but what a user gives it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { BARE_ENV, BIN } from "../../harness/gateway.ts";

/** What a command has printed, and its exit code. */
export interface Ran {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** Starts a command; `started.end` resolves when it has ended. */
export function start(args: readonly string[], env: NodeJS.ProcessEnv = {}, input = ""): Started {
  const child = spawn(process.execPath, [BIN, ...args], {
    env: { ...BARE_ENV, HOME: process.env.HOME, ...env },
    stdio: ["pipe", "pipe", "pipe"],
  });
  // One that does not read its input closes it.
  child.stdin.on("error", () => undefined).end(input);
  let said = "";
  child.stderr.on("data", (data) => {
    said += data;
  });
  // What is closed by `unread` has no end.
  const out = text(child.stdout).catch(() => "");
  const end = Promise.all([once(child, "close"), out, text(child.stderr)]).then(
    ([[code], out, err]): Ran => ({ code, out, err }),
  );
  return { end, kill: (signal) => child.kill(signal), said: () => said, unread: () => child.stdout.destroy() };
}

export interface Started {
  readonly end: Promise<Ran>;
  kill(signal: NodeJS.Signals): void;
  /** Closes standard output, as `| head` does. */
  unread(): void;
  /** What stands on standard error so far. */
  said(): string;
}
