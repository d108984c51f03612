import type { ChildProcess, SpawnOptions } from "node:child_process";

type Options = Pick<SpawnOptions, "cwd" | "env" | "stdio" | "detached"> & { started?(child: ChildProcess): void };

export const root: URL;
export function run(command: string, args: readonly string[], options?: Options): Promise<number>;
export function output(command: string, args: readonly string[], options?: Options): Promise<string>;
