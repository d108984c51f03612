/** The files that ARCHITECTURE.md names exist. */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const root = fileURLToPath(new URL("../../..", import.meta.url));

test("the ways of a publish, a delivery, a bind and a Service Bus message name files that exist", () => {
  const text = readFileSync(`${root}/ARCHITECTURE.md`, "utf8");
  const files = [...text.matchAll(/^\| \d+ +\| `([^`]+)`/gmu)].map(([, file = ""]) => file);
  expect(files.length).toBe(36);
  const missing = files.filter((file) => !existsSync(`${root}/packages/${file.replace("/", "/src/")}`));
  expect(missing).toEqual([]);
});
