// azure-servicebus for Python, unchanged, as Debian 13 packages it: its checks are in python/.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { PATIENCE } from "../../harness/patience.ts";
import { missing } from "../../harness/script.ts";
import { connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";

const PYTHON = "/usr/bin/python3";
/** Where python/install.sh puts it for CI; elsewhere PYTHONPATH may name another folder. */
const packages = fileURLToPath(new URL("python/.packages", import.meta.url));
process.env.PYTHONPATH = [packages, process.env.PYTHONPATH].filter((path) => path !== undefined).join(":");
const reason = missing("azure-servicebus", [PYTHON, "-c", "import azure.servicebus"]);

it("sends, receives, settles, defers and schedules as its users expect", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const { port } = await startNamespace([{ Name: "python" }]);
  const script = fileURLToPath(new URL("python/checks.py", import.meta.url));
  const env = { ...process.env, SERVICEBUS: connectionString(port), PYTHONDONTWRITEBYTECODE: "1" };
  const { output, errors } = await new Promise<{ output: string; errors: string }>((resolve) => {
    execFile(PYTHON, [script], { env, timeout: PATIENCE }, (_, output, errors) => resolve({ output, errors }));
  });
  const checks = output
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as { readonly ok: boolean });
  expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  expect(checks.length, errors).toBe(12);
});
