import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { base64Length, formatOf, HEADER_OVERHEAD, PropsHeader, readProps } from "../../src/nats/headers.ts";

describe("the header of a message", () => {
  const octets = fc.uint8Array({ minLength: 2, maxLength: 400 });

  const formats = fc.constantFrom("amqp-0-9-1" as const, "amqp-1.0" as const);

  it("brings back every octet and its format, of any properties after any others", async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(octets, formats), { minLength: 1, maxLength: 5 }), (all) => {
        const header = new PropsHeader();
        for (const [properties, format] of all) {
          const block = Buffer.from(header.block(properties, format));
          expect(block.length).toBe(HEADER_OVERHEAD + base64Length(properties.length));
          expect(formatOf(block)).toBe(format);
          expect(new Uint8Array(readProps(block, format) ?? [])).toEqual(properties);
        }
      }),
    );
  });

  it("does not confuse the block before with the same buffer changed since", () => {
    const header = new PropsHeader();
    const properties = new Uint8Array([0x10, 0, 1]);
    header.block(properties);
    properties[2] = 2;
    expect(new Uint8Array(readProps(Buffer.from(header.block(properties))) ?? [])).toEqual(properties);
  });

  it("is found among other headers, may be absent, and is reported if it is not base64", () => {
    const read = (lines: string): Uint8Array | undefined => readProps(Buffer.from(`NATS/1.0\r\n${lines}\r\n\r\n`));
    expect([...(read("A: Amqp-Props: x\r\nAmqp-Props:EAAC\r\nB: c") ?? [])]).toEqual([0x10, 0, 2]);
    expect([...(read("Amqp-Props:   EAAC  ") ?? [])]).toEqual([0x10, 0, 2]);
    expect([...(read("A: b") ?? [])]).toEqual([0, 0]);
    expect([...(read("X-Amqp-Props: EAAC") ?? [])]).toEqual([0, 0]);
    expect(read("Amqp-Props: !!!!")).toBeUndefined();
    expect(read("Amqp-Props: EAAC,EAAC")).toBeUndefined();
    expect(read("Amqp-Props: ")).toBeUndefined();
    expect(read("Amqp-Props: AA==")).toBeUndefined();
    expect(formatOf(Buffer.from("NATS/1.0\r\nA: b\r\nAmqp10-Head: AFN1oAA=\r\n\r\n"))).toBe("amqp-1.0");
    expect(formatOf(Buffer.from("NATS/1.0\r\nA: Amqp10-Head:\r\n\r\n"))).toBe("amqp-0-9-1");
  });
});
