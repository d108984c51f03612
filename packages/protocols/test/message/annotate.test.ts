// The offset in the deliveries of a stream queue.
import { decodeProperties, encodeProperties, getField } from "@amqp/codec";
import { encodeMessage, fields, Message, typed } from "@amqp/codec10";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { offsetWriter } from "../../src/message/annotate.ts";
import { contentOf } from "../../src/message/content.ts";
import { toStored } from "../../src/message/stored-message.ts";

const body = Buffer.from("body");

it("writes each message's own offset, and keeps its other headers", async () => {
  // The second value is the writer's placeholder.
  const values = fc.constantFrom(1n, 0x5f3c_91e7_a2d8_46b1n);
  const messages = fc.tuple(fc.boolean(), fc.constantFrom("x-a", "x-stream-offset"), values, fc.maxSafeNat());
  const property = fc.property(fc.array(messages), (all) => {
    const write = offsetWriter();
    for (const [isAmqp10, name, value, offset] of all) {
      const { head, payload } = toStored(
        new Message(encodeMessage({ messageAnnotations: fields({ [name]: typed("long", value) }), body })),
      );
      const stored = isAmqp10
        ? ({ format: "amqp-1.0", properties: head, body: payload } as const)
        : ({
            format: "amqp-0-9-1",
            properties: encodeProperties({ headers: [[name, { type: "int64", value }]] }),
            body,
          } as const);
      const content = contentOf({ ...stored, properties: write(stored, offset) });
      const { headers = [] } = decodeProperties(content.properties);
      expect(getField(headers, "x-stream-offset")?.value).toBe(BigInt(offset));
      expect(getField(headers, "x-a")?.value).toBe(name === "x-a" ? value : undefined);
      expect(Buffer.from(content.body)).toEqual(body);
    }
  });
  await fc.assert(property, { seed: 1 });
});
