// Every row of the table of differences has a test that asks about it.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { DIFFERENCES } from "../harness/differences.ts";

const cwd = join(import.meta.dirname, "..");
const tests = globSync("**/*.test.ts", { cwd, exclude: ["node_modules", "**/.*"] })
  .map((name) => readFileSync(join(cwd, name), "utf8"))
  .join("\n");

it.each(Object.keys(DIFFERENCES))("the difference %s has a test", (id) => {
  expect(tests).toContain(`differs("${id}")`);
});
