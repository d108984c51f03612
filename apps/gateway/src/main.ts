/**
 * The program `amqp-gateway`: reads the command line and runs the command that it names. An error in either is one line
 * on standard error, and exit code 1. Started by bin/amqp-gateway.js.
 */
import process from "node:process";
import { isUnanswered, limitIn } from "@amqp/jetstream/internal";
import { BootError } from "@amqp/util";
import { CommanderError } from "commander";
import { printError } from "./cli/output.ts";
import { program } from "./cli/program.ts";
import { Interrupted } from "./cli/visit.ts";
import { BadSetting } from "./config/sources/gather.ts";
import { explainUsage } from "./config/sources/options.ts";

// `| head` closes the pipe. Long-running commands notice that and stop themselves.
process.stdout.on("error", () => undefined);
const line = program();
try {
  await line.parseAsync();
} catch (error) {
  if (error instanceof CommanderError) {
    // Help and version are printed by then; for a group of commands without one, help is the error.
    if (error.code === "commander.help") process.exitCode = error.exitCode;
    else if (error.exitCode !== 0) fail(explainUsage(error, line));
  } else if (error instanceof Interrupted) process.exit(error.exitCode);
  // Only a fault of this program needs a stack trace.
  else if (!(error instanceof Error) || error instanceof TypeError || error instanceof ReferenceError) throw error;
  else fail(explain(error));
}

function explain(error: Error): string {
  if (error instanceof BadSetting || error instanceof BootError) return error.message;
  const limit = limitIn(error.message);
  if (limit !== undefined) return `a limit of NATS is reached: ${limit}`;
  return isUnanswered(error)
    ? `${error.message}. The command may have taken effect in part; check the result when NATS answers again`
    : (error as Error).message;
}

function fail(text: string): void {
  printError(`amqp-gateway: ${text}`);
  process.exitCode = 1;
}
