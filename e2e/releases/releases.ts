/** The recorded releases: one folder each, written by record.ts. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { program } from "../../apps/gateway/src/cli/program.ts";

export const FOLDER: string = fileURLToPath(new URL(".", import.meta.url));

export const RELEASES: readonly string[] = readdirSync(FOLDER, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);

export function recorded(release: string, list: "api" | "commands" | "variables" | "file-keys" | "routes"): string[] {
  return readFileSync(join(FOLDER, release, `${list}.txt`), "utf8")
    .split(/\r?\n/)
    .filter(Boolean);
}

/** Every subcommand, alone and with each of its flags and their variables: `queue delete --if-empty`. */
export function listCommands(parent: ReturnType<typeof program>): string[] {
  return parent.commands.flatMap((command) => {
    const options = command.options.flatMap(({ short, long, envVar }) => [short, long, envVar]).filter(Boolean);
    return [command.name(), ...[...options, ...listCommands(command)].map((rest) => `${command.name()} ${rest}`)];
  });
}
