import * as fc from "fast-check";
import { expect, it } from "vitest";
import { formatJson } from "../../console/src/format-json.ts";

it("indents as JSON.stringify does", async () => {
  const property = fc.property(fc.jsonValue({ maxDepth: 5 }), (value) => {
    expect(formatJson(JSON.stringify(value))).toBe(JSON.stringify(value, undefined, 2));
  });
  await fc.assert(property, { seed: 1 });
});

it("keeps what parsing would change, and leaves other text alone", () => {
  expect(formatJson('{"a":12345678901234567890,"a":1.0}')).toBe('{\n  "a": 12345678901234567890,\n  "a": 1.0\n}');
  expect(formatJson("{a")).toBeUndefined();
});
