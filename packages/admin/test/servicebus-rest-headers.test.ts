import { validateHeaderValue } from "node:http";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { readMessages, toHeaders } from "../src/http/servicebus/rest-headers.ts";

it("law: a message survives its way through valid HTTP headers", async () => {
  const text = fc.string({ unit: "binary" });
  const value = fc.oneof(
    text,
    fc.boolean(),
    fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
    fc.integer().map((whole) => whole + 0.25),
    fc.nat().map((seconds) => new Date(seconds * 1_000)),
  );
  const property = fc.property(text, value, (Label, custom) => {
    const body = Buffer.from("x");
    const message = {
      body,
      contentType: "text/plain",
      brokerProperties: { Label },
      userProperties: new Map([["Custom", custom]]),
    };
    const headers = Object.entries(toHeaders(message));
    for (const [name, each] of headers) validateHeaderValue(name, each);
    expect(readMessages(headers.flat(), body)).toEqual([message]);
  });
  await fc.assert(property, { seed: 1 });
});
