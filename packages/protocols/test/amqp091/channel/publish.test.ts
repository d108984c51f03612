import { encodeProperties } from "@amqp/codec";
import { expect, it } from "vitest";
import { checkExpiration, expirationOf } from "../../../src/message/expiration.ts";

it.each([
  ["0", 0],
  ["+0", 0],
  ["0060000", 60_000],
  ["315360000000", 315_360_000_000],
])("%j gives a message so many milliseconds", (expiration, milliseconds) => {
  expect(checkExpiration(expiration)).toBeUndefined();
  expect(expirationOf(encodeProperties({ expiration }))).toBe(milliseconds);
});

// No AMQP client can publish these; a native publisher may write them into the header.
it.each(["", " ", "-1", "1.5", "0x10", "1e3", "soon", "315360000001"])(
  "%j is refused, and gives a message no lifetime",
  (expiration) => {
    expect(checkExpiration(expiration)).toMatchObject({ kind: "refusal", name: "invalid-expiration" });
    expect(expirationOf(encodeProperties({ expiration }))).toBeUndefined();
  },
);

it("properties without one, or that are none, give no lifetime", () => {
  expect(expirationOf(encodeProperties({ messageId: "1" }))).toBeUndefined();
  expect(expirationOf(Buffer.from([0xff, 0xfc, 9]))).toBeUndefined();
  expect(expirationOf(new Uint8Array())).toBeUndefined();
});
