// @amqp/engine10 against qpid-proton's engine: an unchanged client of it on a server that is our engine and a queue.
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { serve } from "../../../packages/engine10/test/queue.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { type Check, missing } from "../../harness/script.ts";

const PYTHON = "/usr/bin/python3";
const reason = missing("qpid-proton", [PYTHON, "-c", "import proton"]);
const script = fileURLToPath(new URL("python/proton_engine.py", import.meta.url));

it("sends, receives, drains, releases and is refused as its users expect", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const { port, sides, server } = await serve({ frameSize: 16_384 });
  const { stdout } = await promisify(execFile)(PYTHON, [script, String(port), String(PATIENCE / 1000)], {
    timeout: 2 * PATIENCE,
  });
  const checks = stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Check);
  expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  expect(checks.length).toBe(11);
  expect(sides.map(({ told }) => told.at(-1))).toEqual(["close by peer undefined", "close by peer undefined"]);
  server.close();
});
