import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseNetwork, parseProxyHeader } from "../../src/server/proxy-protocol.ts";

/** A header of version 2 as HAProxy writes it: addresses, ports, and a further field (TLV) of four octets. */
function binary(command: number, family: number, addresses: readonly number[]): Buffer {
  const rest = Buffer.from([...addresses, 0xc4, 0x12, 0x16, 0x28, 0x04, 0, 1, 0x78]);
  const fixed = Buffer.from([command, family, 0, rest.length]);
  return Buffer.concat([Buffer.from("\r\n\r\n\0\r\nQUIT\n", "latin1"), fixed, rest]);
}

const V4 = [192, 0, 2, 1, 198, 51, 100, 1];
const V6 = [0x20, 1, 0xd, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, ...Array.from({ length: 16 }, () => 7)];

describe("a header of the PROXY protocol", () => {
  it.each([
    ["PROXY TCP4 192.0.2.1 198.51.100.1 50194 5672\r\n", "192.0.2.1:50194"],
    ["PROXY TCP6 2001:db8::1 ::1 50194 5672\r\n", "2001:db8::1:50194"],
    ["PROXY UNKNOWN\r\n", undefined],
    ["PROXY UNKNOWN ffff::1 ffff::2 1 2\r\n", undefined],
    [binary(0x21, 0x11, V4), "192.0.2.1:50194"],
    [binary(0x21, 0x21, V6), "2001:db8::1:50194"],
    [binary(0x20, 0, []), undefined], // a health check
    [binary(0x21, 0x31, [...Buffer.alloc(216)]), undefined], // a Unix socket
  ])("%j names the client, whatever follows it, and is read when it is complete", (header, client) => {
    const octets = Buffer.from(header as string, "latin1");
    for (let end = 0; end < octets.length; end++) expect(parseProxyHeader(octets.subarray(0, end))).toBe("incomplete");
    const more = Buffer.concat([octets, Buffer.from("AMQP\0\0\x09\x01")]);
    for (const received of [octets, more])
      expect(parseProxyHeader(received)).toEqual({ length: octets.length, client });
  });

  it.each([
    "AMQP\0\0\x09\x01",
    "PROXY TCP4 192.0.2.1 198.51.100.1\r\n",
    "PROXY TCP4 ::1 ::1 1 2\r\n",
    "PROXY TCP4 host other 1 2\r\n",
    `PROXY ${"x".repeat(200)}`,
    binary(0x31, 0x11, V4),
    binary(0x22, 0x11, V4),
    binary(0x21, 0x21, V4),
  ])("%j is none", (octets) => {
    expect(parseProxyHeader(Buffer.from(octets as string, "latin1"))).toBe("malformed");
  });

  it("may be anything without an exception", async () => {
    const signature = Buffer.from("\r\n\r\n\0\r\nQUIT\n", "latin1");
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 60 }),
        fc.constantFrom("PROXY ", "PROXY TCP4 ", signature),
        (rest, start) => {
          parseProxyHeader(Buffer.concat([Buffer.from(start as string), rest]));
        },
      ),
    );
  });
});

describe("trusted proxies", () => {
  it("are addresses and networks", () => {
    expect(parseNetwork("10.0.0.0/8")).toEqual({ address: "10.0.0.0", bits: 8, family: "ipv4" });
    expect(parseNetwork("::1")).toEqual({ address: "::1", bits: 128, family: "ipv6" });
    for (const wrong of ["", "proxy", "10.0.0.0/33", "10.0.0.0/", "10.0.0.0/8/8", "::/129"])
      expect(parseNetwork(wrong)).toBeUndefined();
  });
});
