/** The README's example works as pasted: it runs as it stands there, against a gateway, and prints what the README says. */
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { bootGateway } from "../../harness/booted.ts";
import { PATIENCE } from "../../harness/patience.ts";

const e2e = fileURLToPath(new URL("../..", import.meta.url));

test("the example prints the output that stands below it", async () => {
  const readme = await readFile(new URL("../../../README.md", import.meta.url), "utf8");
  const [, example, output] = /```js\n([\s\S]*?)```[\s\S]*?```text\n([\s\S]*?)```/.exec(readme) ?? [];
  if (example === undefined || output === undefined) throw new Error("README.md has no example with its output");
  const gateway = await bootGateway();
  // Beneath e2e, where amqplib is installed.
  const folder = await mkdtemp(`${e2e}/.readme-`);
  try {
    const program = `${folder}/hello.mjs`;
    await writeFile(program, example.replace("amqp://127.0.0.1", gateway.url));
    const { stdout } = await promisify(execFile)(process.execPath, [program], { timeout: PATIENCE });
    expect(stdout).toBe(output);
  } finally {
    await rm(folder, { recursive: true, force: true });
    await gateway.stop();
  }
});
