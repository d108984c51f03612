// No health rule is quadratic, and each lets other work run.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";

async function workOf(queues: number): Promise<{ total: number; longestTurn: number; kinds: readonly string[] }> {
  const seed = process.env.AMQP_PROPERTY_SEED ?? "1";
  const args = ["--conditions=@amqp/source", join(import.meta.dirname, "count.ts"), `${queues}`, seed];
  const env = { ...process.env, NODE_V8_COVERAGE: "" };
  return JSON.parse((await promisify(execFile)(process.execPath, args, { env })).stdout);
}

it("five times the queues take about five times the work, in turns that hardly grow", async () => {
  const [small, large] = [await workOf(2_000), await workOf(10_000)];
  // A round that has failed is quick too.
  const kinds = [
    "consumers-missing",
    "dead-letters-growing",
    "dead-letters-lost",
    "messages-dropped",
    "messages-unroutable",
  ];
  expect(large.kinds).toEqual(expect.arrayContaining(kinds));
  expect(large.total / small.total).toBeLessThan(6);
  expect(large.longestTurn / small.longestTurn).toBeLessThan(2);
  expect(large.longestTurn).toBeLessThan(1_000_000);
});
