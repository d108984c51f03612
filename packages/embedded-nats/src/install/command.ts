/** Runs a system command silently and with a timeout, for the sources of nats-server. A failure is one line. */
import { execFile } from "node:child_process";

/** How a command is run. `timeout` is in milliseconds, and two minutes by default. */
export interface CommandOptions {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly timeout?: number;
}

/** Returns the command's stdout. Throws with the last line of its stderr. */
export function command(name: string, args: readonly string[], options: CommandOptions = {}): Promise<string> {
  const { cwd, env = process.env, timeout = 120_000 } = options;
  return new Promise((resolve, reject) => {
    const settings = { cwd, timeout, env: { ...env, LC_ALL: "C" }, maxBuffer: 64 * 1024 * 1024 };
    execFile(name, [...args], settings, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      if (error.code === "ENOENT") return reject(new Error(`${name} is not installed`));
      const complaint = stderr.trim().split("\n").at(-1) || (error.killed ? "took too long" : error.message);
      return reject(new Error(`${name}: ${complaint}`));
    });
  });
}
