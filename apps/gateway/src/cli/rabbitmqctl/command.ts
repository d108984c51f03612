/** A row of the tables of commands, and the options that a row can name. */
import type { parseArgs } from "node:util";

const [TEXT, FLAG] = [{ type: "string" }, { type: "boolean" }] as const;

/** Every command takes these. A container has one gateway, whichever node is named. */
export const COMMON_OPTIONS = {
  quiet: { ...FLAG, short: "q" },
  silent: { ...FLAG, short: "s" },
  timeout: { ...TEXT, short: "t" },
  vhost: { ...TEXT, short: "p" },
  node: { ...TEXT, short: "n" },
  longnames: { ...FLAG, short: "l" },
  help: FLAG,
  formatter: TEXT,
  "table-headers": FLAG,
} as const;

export const OPTIONS = {
  ...COMMON_OPTIONS,
  ...{ description: TEXT, tags: TEXT, "default-queue-type": TEXT, "pre-hashed-password": FLAG },
  ...{ priority: TEXT, "apply-to": TEXT, user: TEXT, global: FLAG, format: TEXT, pid: { ...TEXT, short: "P" } },
  ...{ "if-empty": { ...FLAG, short: "e" }, "if-unused": { ...FLAG, short: "u" } },
  ...{ offline: FLAG, online: FLAG, wait: FLAG },
  ...{ enabled: { ...FLAG, short: "E" }, "implicitly-enabled": FLAG, minimal: { ...FLAG, short: "m" } },
} as const;

export type Options = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>["values"] & { readonly vhost: string };

export interface Command {
  /** Its name, its `<required>`, `[optional]` and `[repeated...]` arguments, and its own `--options`. */
  readonly usage: string;
  /** The line that precedes the result. `$1` is the first argument, `$*` the others, and `$vhost` an option. */
  readonly banner: string;
  /** A result that is a string is printed. */
  run(options: Options, ...args: string[]): Promise<unknown>;
}

export function command(usage: string, banner: string, run: Command["run"]): Command {
  return { usage, banner, run };
}
