import * as fc from "fast-check";
import { expect, it } from "vitest";
import { encodeManifest, Manifest } from "../src/nats/manifest.ts";

it("hides exactly the covered revisions that it does not list", async () => {
  const property = fc.property(fc.uniqueArray(fc.integer({ min: 1, max: 200 })), fc.nat(2 ** 30), (live, base) => {
    const value = encodeManifest(
      base + 200,
      live.map((offset) => base + offset),
      1,
    );
    const manifest = new Manifest({ value, revision: base + 205 });
    for (let offset = 1; offset < 210; offset++)
      expect(manifest.hides(base + offset)).toBe(offset <= 200 && !live.includes(offset));
  });
  await fc.assert(property, { seed: 59, numRuns: 30 });
});

it("hides nothing if it is cut short, or was copied to a bucket with lower revisions", () => {
  const value = encodeManifest(100, [7], 1);
  for (let length = 0; length < value.length; length++)
    expect(new Manifest({ value: value.subarray(0, length), revision: 101 }).hides(3)).toBe(false);
  expect(new Manifest({ value, revision: 20 }).hides(3)).toBe(false);
});
