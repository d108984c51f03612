// Compiles the C programs that tests and benchmarks run.
import { spawnSync } from "node:child_process";
import { basename, join } from "node:path";
import { temporaryFolder } from "./owned.ts";

/** Compiles one source file; returns the program, in a folder of its own. Throws where it cannot, saying what to do. */
export function compile(source: string, ...libraries: readonly string[]): string {
  const program = join(temporaryFolder("compiled"), basename(source, ".c"));
  const args = ["-std=gnu23", "-O2", "-o", program, source, ...libraries.map((library) => `-l${library}`)];
  for (const compiler of ["cc", "gcc", "clang"]) {
    const { error, status, stderr } = spawnSync(compiler, args, { encoding: "utf8" });
    if (error !== undefined) continue;
    if (status === 0) return program;
    throw new Error(`${compiler} does not compile ${basename(source)}:\n${stderr}`);
  }
  throw new Error(`${basename(source)} needs a C compiler (cc, gcc or clang): install one, e.g. apt-get install gcc`);
}
