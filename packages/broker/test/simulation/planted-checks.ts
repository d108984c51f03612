// The checks of the planted faults that are cheap enough for the gate. They notice a fault that a change of the source
// or of the scenarios has left behind.
import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { simulate } from "./launch.ts";
import type { Patch } from "./source.ts";

type Planted = Readonly<Record<string, readonly Patch[]>>;

const PACKAGES = fileURLToPath(new URL("../../..", import.meta.url));

/** Describes the patches whose text does not occur exactly once in the files that they name. */
export function findMisplacedPatches(planted: Planted): string[] {
  const files = globSync("*/src/**/*.ts", { cwd: PACKAGES }).map((file) => `${PACKAGES}${file}`);
  return Object.entries(planted).flatMap(([fault, patches]) =>
    patches.flatMap(([name, text]) => {
      const sources = files.filter((file) => file.endsWith(name)).map((file) => readFileSync(file, "utf8"));
      const places = sources.reduce((sum, source) => sum + source.split(text).length - 1, 0);
      return places === 1 ? [] : `${fault}: ${name} has ${places} places with '${text}'`;
    }),
  );
}

/** Resolves to the faults whose name begins no scenario. The flags select the mode of the simulation. */
export async function findFaultsWithoutScenario(planted: Planted, ...flags: string[]): Promise<string[]> {
  const scenarios = (await simulate("--list", ...flags)).split("\n");
  return Object.keys(planted).filter((fault) => !scenarios.some((name) => name.startsWith(`${fault}:`)));
}
