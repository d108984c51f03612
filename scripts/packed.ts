// A package as its users get it: the tarball, installed alone in an empty folder. Tarballs of this repository stand for
// what it needs of it; only other dependencies come from the registry.
// For the packages' own tests: that it brings its types, runs, and that the examples of its README work as pasted.

import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { writeOverrides } from "./release.mjs";
import { packPackages, tarballOf } from "./workspace.mjs";

const ROOT = fileURLToPath(new URL("../", import.meta.url));
const TSC = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin", "tsc");
const STRICT = [
  "--strict",
  "--module",
  "nodenext",
  "--target",
  "es2023",
  "--noUncheckedIndexedAccess",
  "--skipDefaultLibCheck",
];
const NODE_TYPES = ["--types", "node", "--typeRoots", join(ROOT, "node_modules/@types")];

/** An example of a README: its code, and what the README says that it prints. */
export interface Example {
  readonly code: string;
  readonly printed: string | undefined;
}

/** A folder in which nothing but one package is installed. */
export class Packed {
  readonly folder: string;
  readonly #source: string;

  /**
   * Packs the package in `source` as it was built last, and installs it by the manual's recipe, with the packages in
   * `also`.
   */
  constructor(
    source: string,
    { manager = "npm", also = [] }: { manager?: "npm" | "pnpm"; also?: readonly string[] } = {},
  ) {
    this.#source = source;
    this.folder = mkdtempSync(join(tmpdir(), "amqp-packed-"));
    const { folders, others } = needsOf(source);
    const vendor = join(this.folder, "vendor");
    for (const tarball of [...folders].map(tarballOf)) cpSync(tarball, join(vendor, basename(tarball)));
    writeOverrides(vendor);
    writeFileSync(join(this.folder, "package.json"), JSON.stringify({ name: "alone", private: true, type: "module" }));
    const manual = readFileSync(join(ROOT, "docs/users/install.md"), "utf8");
    const [command] = new RegExp(`^.*\\b${manager} \\w+ \\./vendor/\\S+`, "m").exec(manual) ?? [];
    const network = others || also.length > 0 ? [] : ["--offline"];
    const env = {
      ...process.env,
      npm_config_audit: "false",
      npm_config_ignore_scripts: "true",
      pnpm_config_ignore_scripts: "true",
    };
    execFileSync("sh", ["-c", [command, ...also, ...network].join(" ")], { cwd: this.folder, env, stdio: "pipe" });
  }

  /** Has a compiler check everything that the package and its dependencies declare. */
  checkTypes(tsc: string = TSC): void {
    const { name } = manifestOf(this.#source);
    writeFileSync(join(this.folder, "all.mts"), `export * from "${name}";\n`);
    this.#compile(tsc, "--noEmit", "all.mts");
  }

  /** Compiles TypeScript under strict settings, runs it, and returns what it printed. */
  compileAndRun(code: string): string {
    writeFileSync(join(this.folder, "sample.mts"), code);
    this.#compile(TSC, "sample.mts");
    return this.#run("sample.mjs");
  }

  /** Runs JavaScript and returns what it printed. */
  run(code: string): string {
    writeFileSync(join(this.folder, "example.mjs"), code);
    return this.#run("example.mjs");
  }

  /** Compiles the `js` and `ts` blocks of the installed README. TypeScript is checked under strict settings. */
  compileExamples(): Example[] {
    const readme = readFileSync(join(this.folder, "node_modules", manifestOf(this.#source).name, "README.md"), "utf8");
    const blocks = [...readme.matchAll(/```(js|ts)\n(.*?)```(?:\n+(?:It prints:\n+)?```text\n(.*?)```)?/gs)];
    const names = blocks.map(([, language, code = ""], index) => {
      const name = `readme-${index}.m${language}`;
      writeFileSync(join(this.folder, name), code);
      return name;
    });
    if (names.length > 0)
      this.#compile(TSC, "--allowJs", "--skipLibCheck", "--rootDir", ".", "--outDir", "out", ...names);
    return blocks.map(([, , , printed], index) => ({
      code: readFileSync(join(this.folder, `out/readme-${index}.mjs`), "utf8"),
      printed,
    }));
  }

  #compile(tsc: string, ...args: string[]): void {
    const { status, stdout, stderr } = spawnSync(process.execPath, [tsc, ...STRICT, ...NODE_TYPES, ...args], {
      cwd: this.folder,
    });
    if (status !== 0) throw new Error(`${stdout}${stderr}`);
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  #run(file: string): string {
    return execFileSync(process.execPath, [file], { cwd: this.folder, encoding: "utf8" });
  }
}

/** Vitest calls this once, before the files that install packages. */
export function setup(): Promise<void> {
  return packPackages(process.env);
}

interface Manifest {
  readonly name: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

function manifestOf(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest;
}

/** The folders of a package and of those of this repository that it needs, and whether it needs others. */
function needsOf(source: string): { folders: Set<string>; others: boolean } {
  const folders = new Set([source]);
  let others = false;
  // A set goes on with what is added meanwhile.
  for (const folder of folders) {
    for (const [name, version] of Object.entries(manifestOf(folder).dependencies ?? {})) {
      if (version.startsWith("workspace:")) folders.add(join(ROOT, "packages", name.replace("@amqp/", "")));
      else others = true;
    }
  }
  return { folders, others };
}
