import { encodeProperties, type FieldValue } from "@amqp/codec";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { propertiesFromJson, propertiesToJson, typedHeadersOf } from "../../src/management/properties.ts";

const name = fc.oneof(fc.string(), fc.constantFrom("1", "0", "__proto__", "a"));
const { field } = fc.letrec<{ field: FieldValue }>((tie) => ({
  field: fc.oneof(
    { maxDepth: 2 },
    fc.record({ type: fc.constantFrom("int8", "uint8", "int16", "int32"), value: fc.nat(127) }),
    fc.record({ type: fc.constantFrom("int64", "timestamp"), value: fc.bigInt(0n, 2n ** 63n - 1n) }),
    fc.record({ type: fc.constantFrom("float", "double"), value: fc.float() }),
    fc.record({ type: fc.constantFrom("bytes", "longstr"), value: fc.uint8Array() }),
    fc.record({ type: fc.constant("longstr"), value: fc.string() }),
    fc.record({ type: fc.constant("decimal"), value: fc.record({ scale: fc.nat(9), unscaled: fc.nat() }) }),
    fc.record({ type: fc.constant("array"), value: fc.array(tie("field")) }),
    fc.record({ type: fc.constant("table"), value: fc.array(fc.tuple(name, tie("field"))) }),
  ),
}));

it("restores any headers from their JSON text, byte for byte", async () => {
  const property = fc.property(fc.array(fc.tuple(name, field)), (headers) => {
    const encoded = encodeProperties({ headers });
    const json = JSON.parse(JSON.stringify(propertiesToJson(encoded)));
    expect(propertiesFromJson(json, typedHeadersOf(encoded))).toEqual(encoded);
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});
