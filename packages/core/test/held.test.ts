import { expect, it } from "vitest";
import { decodeHeld, encodeHeld } from "../src/nats/peers/held.ts";

const MAX_PAYLOAD = 1024 * 1024;

it.for([0, 3, 300_000])("%i held sequences fit one message", (length) => {
  const sequences = Array.from({ length }, (_, index) => 1e9 + index * 100 + ((index * index) % 97));
  const payload = encodeHeld({ upTo: 2e9, sequences }, MAX_PAYLOAD);
  expect(payload.length).toBeLessThanOrEqual(MAX_PAYLOAD);
  expect(JSON.stringify(decodeHeld(payload))).toBe(JSON.stringify({ upTo: 2e9, sequences }));
});
