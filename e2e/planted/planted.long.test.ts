// Proves that the gate is sharp: the test that each fault names passes on the sources as they are, and fails with the
// fault planted. Each run is a vitest of its own, because a process cannot load a module again.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { it } from "vitest";
import type { JsonAssertionResult, JsonTestResults } from "vitest/node";
import { own, temporaryFolder } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";
import type { Fault } from "./fault.ts";
import { environmentWith, FAULTS, ROOT, selectionOf } from "./faults.ts";

/** The gate, without its second run under the RabbitMQ profile. */
const PROJECTS = ["--project=gate", "--project=quick*"];
/** A test that hangs has not found its fault, and is given up after one wait instead of three. */
const TIMEOUTS = [`--testTimeout=${PATIENCE}`, `--hookTimeout=${PATIENCE}`];

/** Runs the test that a fault names. Throws unless exactly one test has run. */
async function runTest(fault: Fault, env: NodeJS.ProcessEnv): Promise<JsonAssertionResult> {
  const report = join(temporaryFolder("planted"), "report.json");
  const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${report}`];
  const args = ["node_modules/vitest/vitest.mjs", "run", ...PROJECTS, ...TIMEOUTS, ...reporters, ...selectionOf(fault)];
  // With AMQP_LONG, some tests do more than they do in the gate.
  const child = spawn(process.execPath, args, {
    cwd: ROOT,
    env: { ...env, AMQP_LONG: undefined },
    stdio: ["ignore", "pipe", "pipe"],
  });
  own(child);
  const [out, err] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  if (!existsSync(report)) throw new Error(`vitest wrote no report:\n${out}${err}`);
  const { testResults }: JsonTestResults = JSON.parse(readFileSync(report, "utf8"));
  const tests = testResults.flatMap(({ assertionResults }) => assertionResults);
  const ran = tests.filter(({ status }) => status === "passed" || status === "failed");
  if (ran.length !== 1 || ran[0] === undefined)
    throw new Error(`${ran.length} tests ran instead of one:\n${out}${err}`);
  return ran[0];
}

it.for(Object.entries(FAULTS))("the gate finds the fault %s", async ([name, fault], { expect }) => {
  const [sound, planted] = await Promise.all([
    runTest(fault, environmentWith()),
    runTest(fault, environmentWith(name)),
  ]);
  expect(sound.status, `the test without the fault\n${sound.failureMessages?.join("\n")}`).toBe("passed");
  expect(planted.status, "the test with the fault").toBe("failed");
  expect(planted.failureMessages?.join("\n")).toContain(fault.failure);
});
