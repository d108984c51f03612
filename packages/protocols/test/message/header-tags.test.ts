import { encodeProperties, type FieldValue } from "@amqp/codec";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { fieldTable } from "../../../codec/test/arbitraries.ts";
import { withRabbitMqTags } from "../../src/message/header-tags.ts";

function retagged(field: FieldValue): FieldValue {
  if (field.type === "int64-standard") return { type: "int64", value: field.value };
  if (field.type === "int16-standard") return { type: "int16", value: field.value };
  if (field.type === "array") return { type: "array", value: field.value.map(retagged) };
  return field.type === "table"
    ? { type: "table", value: field.value.map(([name, each]) => [name, retagged(each)]) }
    : field;
}

it("changes only the tags L and U, at any depth, and never its input", async () => {
  const text = fc.constantFrom("", "LU", "text/plain");
  const others = fc.record({ contentType: text, contentEncoding: text, messageId: text }, { requiredKeys: [] });
  await fc.assert(
    fc.property(fieldTable, others, (headers, rest) => {
      const stored = encodeProperties({ ...rest, headers });
      const expected = encodeProperties({ ...rest, headers: headers.map(([name, each]) => [name, retagged(each)]) });
      expect(Buffer.from(withRabbitMqTags(stored))).toEqual(Buffer.from(expected));
      expect(stored).toEqual(encodeProperties({ ...rest, headers }));
    }),
    { numRuns: 1_000 },
  );
});
