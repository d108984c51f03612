/**
 * The program behind the image's `rabbitmqctl`, `rabbitmq-diagnostics` and `rabbitmq-plugins`. It loads no broker code,
 * to start quickly.
 */
import { writeFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import { CLUSTER_REMEDY, joinMarkerOf } from "@amqp/admin/rabbitmq-plugins";
import { print, printError } from "../output.ts";
import { CommandError, EXIT } from "./api.ts";
import { CHANGES } from "./changes.ts";
import { CHECKS } from "./checks.ts";
import { COMMON_OPTIONS, type Command, OPTIONS, type Options } from "./command.ts";
import { LISTS } from "./lists.ts";
import { NODE } from "./node.ts";
import { PLUGINS } from "./plugins.ts";

const COMMANDS: readonly Command[] = [...CHANGES, ...LISTS, ...CHECKS, ...NODE, ...PLUGINS];
const VALUES = [
  ["timeout", /^\d{1,6}$/, "a number of seconds"],
  ["priority", /^-?\d+$/, "a whole number"],
  ["formatter", /^(json|table)$/, "json or table"],
  ["format", /^json$/i, "json"],
] as const;

process.stdout.on("error", () => undefined);
await main().catch(fail);

async function main(): Promise<void> {
  const parsing = {
    args: withNegativeValues(process.argv.slice(2)),
    options: OPTIONS,
    allowPositionals: true,
    allowNegative: true,
  } as const;
  // An unknown command is named first, not one of its options.
  const [name = "help"] = parseArgs({ ...parsing, strict: false }).positionals;
  if (name === "help") return print(COMMANDS.map(({ usage }) => usage).join("\n"));
  if (name === "join_cluster") {
    // A start script may ignore the error, so the gateway also raises a health warning.
    const socket = process.env.AMQP_CONTROL_SOCKET;
    if (socket) await writeFile(joinMarkerOf(socket), "", { flag: "wx" }).catch(() => undefined);
    throw new Error(
      `the command join_cluster is not supported, so a gateway without NATS_URL stays a separate broker: ${CLUSTER_REMEDY}`,
    );
  }
  const command = COMMANDS.find(({ usage }) => usage.split(" ")[0] === name);
  if (command === undefined)
    throw new Error(`the command ${name} is not supported: see rabbitmqctl help and amqp-gateway --help`);
  const {
    values,
    positionals: [, ...args],
  } = parseArgs(parsing);
  const options = { vhost: "/", ...values };
  if (options.help) return print(command.usage);
  validate(command, options, args);
  const { quiet, silent, formatter, timeout } = options;
  // Health checks keep their own time.
  if (timeout !== undefined && !CHECKS.includes(command))
    setTimeout(
      fail,
      Number(timeout) * 1000,
      new CommandError(EXIT.timeout, `${name} got no answer within ${timeout} seconds`),
    ).unref();
  const isBare = quiet || silent || formatter === "json" || args[0] === "-";
  if (!isBare && command.banner !== "") print(fill(command.banner, options, args));
  const result = await command.run(options, ...args);
  if (typeof result === "string") print(result);
}

/** `parseArgs` takes the number in `--priority -1` for an option. */
function withNegativeValues(args: readonly string[]): string[] {
  const isPair = (at: number): boolean =>
    /^-\d+$/.test(args[at + 1] ?? "") &&
    Object.entries(OPTIONS).some(([name, { type }]) => type === "string" && args[at] === `--${name}`);
  return args.flatMap((arg, at) => (isPair(at - 1) ? [] : isPair(at) ? `${arg}=${args[at + 1]}` : arg));
}

function validate({ usage }: Command, options: Options, args: readonly string[]): void {
  const words = usage.split(" ");
  const foreign = Object.keys(options).find((name) => !(name in COMMON_OPTIONS) && !words.includes(`--${name}`));
  if (foreign !== undefined) throw new Error(`${words[0]} has no option --${foreign}`);
  const count = (pattern: RegExp): number => words.filter((word) => pattern.test(word)).length;
  if (args.length < count(/^</) || (args.length > count(/^[<[]/) && !usage.includes("...")))
    throw new Error(`the number of arguments is wrong: use ${usage}`);
  for (const [name, pattern, expected] of VALUES) {
    const value = options[name];
    if (value !== undefined && !pattern.test(value)) throw new Error(`--${name} cannot be ${value}: use ${expected}`);
  }
}

function fill(banner: string, options: Options, args: readonly string[]): string {
  const scope = options.global ? "all vhosts" : `vhost ${options.vhost}`;
  const named: Readonly<Record<string, unknown>> = {
    timeout: 60,
    priority: 0,
    scope,
    user: "guest",
    ...options,
    "*": args.slice(1).join(", "),
  };
  return banner.replace(/\$(\w+|\*)/g, (_, key: string) => String(named[key] ?? args[Number(key) - 1]));
}

/** An error without a code of its own concerns the arguments, or a file that they name. */
function fail(error: Error): never {
  printError(`Error: ${error.message}`);
  process.exit(error instanceof CommandError ? error.exitCode : EXIT.usage);
}
