// Runs the recipes of docs/users/testcontainers.md as they are printed, each in an empty folder, with the libraries of
// install.sh.
import { execFile } from "node:child_process";
import { copyFileSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Podman } from "../../harness/containers/podman.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { missing } from "../../harness/script.ts";
import { GO_ENV } from "../go/go.ts";

const PACKAGES = join(import.meta.dirname, ".packages");
const PAGE = join(import.meta.dirname, "../../../docs/users/testcontainers.md");

export function missingRecipeLibraries(): string | undefined {
  return missing("Testcontainers (e2e/clients/recipes/install.sh)", ["test", "-d", join(PACKAGES, "java/.packages")]);
}

/** A new folder with the page's code blocks that have these file names. */
export function folderWith(...names: string[]): string {
  return folderFrom(PAGE, ...names);
}

/** As {@link folderWith}, for any page. */
export function folderFrom(page: string, ...names: string[]): string {
  const folder = temporaryFolder("recipe");
  const blocks = [...readFileSync(page, "utf8").matchAll(/^```\w+ (\S+)\n(.*?)^```/gms)];
  for (const name of names) {
    const [, , code] = blocks.find((block) => block[1] === name) ?? [];
    if (code === undefined) throw new Error(`the page has no file ${name}`);
    writeFileSync(join(folder, name), code, { mode: 0o644 });
  }
  return folder;
}

/** Each resolves to the program's output. */
export const RECIPES: Readonly<Record<string, (podman: Podman) => Promise<string>>> = {
  "Node.js": (podman) => {
    const cwd = folderWith("recipe.mjs");
    symlinkSync(join(PACKAGES, "node/node_modules"), join(cwd, "node_modules"));
    return podman.command([process.execPath, "recipe.mjs"], { cwd });
  },
  Python: (podman) =>
    podman.command(["python3", "recipe.py"], {
      cwd: folderWith("recipe.py"),
      env: { PYTHONPATH: join(PACKAGES, "python") },
    }),
  Java: (podman) => {
    const options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", join(PACKAGES, "java/.packages/*")];
    return podman.command(["java", ...options, "Recipe.java"], { cwd: folderWith("Recipe.java") });
  },
  Go: async (podman) => {
    const cwd = folderWith("recipe.go");
    for (const name of ["go.mod", "go.sum"]) copyFileSync(join(import.meta.dirname, name), join(cwd, name));
    const env = { ...process.env, ...GO_ENV };
    await promisify(execFile)("go", ["build", "-o", "recipe"], { cwd, env });
    return await podman.command(["./recipe"], { cwd });
  },
};
