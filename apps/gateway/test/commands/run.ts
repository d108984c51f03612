import { vi } from "vitest";
import { program } from "../../src/cli/program.ts";

/** Runs a command in this process, and returns its output, followed by its exit code if it has set one. */
export async function runCommand(args: readonly string[]): Promise<string> {
  let output = "";
  const write = (text: unknown, done: unknown): boolean => {
    output += text;
    if (typeof done === "function") done();
    return true;
  };
  const spies = [process.stdout, process.stderr].map((stream) => vi.spyOn(stream, "write").mockImplementation(write));
  const { exitCode } = process;
  try {
    await program().parseAsync(args, { from: "user" });
    return process.exitCode ? `${output}exit ${process.exitCode}` : output;
  } finally {
    process.exitCode = exitCode;
    for (const spy of spies) spy.mockRestore();
  }
}
