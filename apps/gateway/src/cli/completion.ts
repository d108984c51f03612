/** The shell's completion of commands, options and paths. */

import { globSync } from "node:fs";
import process from "node:process";
import completion from "@bomb.sh/tab/commander";
import type { Command } from "commander";
import { examples } from "./command.ts";

/** The placeholders of options and arguments that take a path. */
const PATH_PLACEHOLDER = /\b(file|folder|path|directory)\b/i;

/** Call it after all commands have been added. */
export function addCompletion(line: Command): void {
  const root = completion(line, { completionCommandName: "completion" });
  const addPaths = (command: Command, words: readonly string[]): void => {
    const known = words.length === 0 ? root : root.commands.get(words.join(" "));
    for (const { flags, long = "" } of command.options) {
      const option = known?.options.get(long.slice("--".length));
      if (option !== undefined && PATH_PLACEHOLDER.test(flags.split(long)[1] ?? "")) option.handler = offerPaths;
    }
    for (const [name, argument] of known?.arguments ?? [])
      if (PATH_PLACEHOLDER.test(name)) argument.handler = offerPaths;
    for (const child of command.commands) addPaths(child, [...words, child.name()]);
  };
  addPaths(line, []);
  // Without a command, the options are those of `serve`.
  for (const [name, option] of root.commands.get("serve")?.options ?? []) root.options.set(name, option);
  line.commands
    .find((command) => command.name() === "completion")
    ?.description("print a script that completes commands and options in your shell")
    .addHelpText("after", examples("source <(amqp-gateway completion bash)"));
}

/** The library turns the shell's own completion of files off, and does not pass on the word that is being typed. */
function offerPaths(offer: (value: string, description: string) => void): void {
  const typed = process.argv.at(-1)?.replace(/^--[\w-]+=/, "") ?? "";
  const matches = entriesOf(typed.slice(0, typed.lastIndexOf("/") + 1)).filter((path) => path.startsWith(typed));
  const [only] = matches.length === 1 ? matches : [];
  // A shell ends the word after a single match, so a folder comes with its entries.
  for (const path of [...matches, ...(only?.endsWith("/") ? entriesOf(only) : [])]) offer(path, "");
}

function entriesOf(folder: string): readonly string[] {
  return globSync("*", { cwd: folder || ".", withFileTypes: true }).map(
    (entry) => `${folder}${entry.name}${entry.isDirectory() ? "/" : ""}`,
  );
}
