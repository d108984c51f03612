// The lint rule for casts in tests.
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, it } from "vitest";

function lint(lines: readonly string[]) {
  const cwd = temporaryFolder("casts");
  mkdirSync(join(cwd, "e2e"));
  writeFileSync(join(cwd, "e2e/a.test.ts"), lines.join("\n"));
  return spawnSync(process.execPath, [join(import.meta.dirname, "../lint-casts.mjs")], { cwd, encoding: "utf8" });
}

it("refuses each kind of cast without a reason", () => {
  const casts = [
    "a as never;",
    "a as unknown as B;",
    "Reflect.construct(A, []);",
    "let a: any;",
    "a as never; // Cast:",
  ];
  const { status, stderr } = lint([...casts, 'it("counts as never read"); // as any other']);
  expect([status, stderr.match(/(?<=a\.test\.ts:)\d+/g)]).toEqual([1, ["1", "2", "3", "4", "5"]]);
});

it.for([
  [100, 0],
  [101, 1],
])("with %i casts that have a reason, exits with %i", ([count, status]) => {
  expect(lint(Array(count).fill("// Cast: the input is invalid on purpose.\na as never;")).status).toBe(status);
});
