// The stored form of a delayed message.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { decodeDelayed, encodeDelayed } from "../src/routing/delayed.ts";

const text = fc.string({ unit: "grapheme" });
const addresses = fc.record({ dueAt: fc.nat(), exchange: text, keys: fc.array(text), origin: text });

it("decodes its own encoding", async () => {
  const formats = fc.constantFrom(undefined, "amqp-1.0" as const);
  const property = fc.property(
    addresses,
    fc.uint8Array(),
    fc.array(fc.uint8Array()),
    formats,
    (address, properties, body, format) => {
      expect(decodeDelayed(Buffer.concat(encodeDelayed({ address, content: { properties, body, format } })))).toEqual({
        address,
        content: { properties: Buffer.from(properties), body: [Buffer.concat(body)], format },
      });
    },
  );
  await fc.assert(property, { seed: 1 });
});

it("takes no other payload for a delayed message", async () => {
  const withLength = (json: string) =>
    Buffer.concat([Buffer.from([0, 0, 0, Buffer.byteLength(json) % 256]), Buffer.from(json)]);
  const payloads = fc.oneof(fc.uint8Array(), fc.json().map(withLength));
  await fc.assert(
    fc.property(payloads, (payload) => decodeDelayed(payload) === undefined),
    { seed: 1 },
  );
});
