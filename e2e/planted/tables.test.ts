// Keeps the tables of planted faults in step with the sources, so that a refactoring cannot disarm a fault unnoticed.
import { existsSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { FAULTS, ROOT } from "./faults.ts";

it.for(Object.entries(FAULTS))("the fault %s fits the sources, and names a file of the gate", ([name, fault]) => {
  // The name becomes a part of a URL in NODE_OPTIONS.
  expect(name).toMatch(/^[a-z\d-]+$/);
  for (const [file, text] of fault.patches) {
    const occurrences = readFileSync(new URL(file, ROOT), "utf8").split(text).length - 1;
    expect(occurrences, `occurrences of ${text} in ${file}`).toBe(1);
  }
  expect(fault.file).toMatch(/(?<!\.long)\.test\.ts$/);
  expect(existsSync(new URL(fault.file, ROOT)), `${fault.file} exists`).toBe(true);
});
