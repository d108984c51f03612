import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";

const root = new URL("../../src/", import.meta.url);
const sources = readdirSync(root, { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".ts"))
  .map((path) => ({ path: path.replaceAll("\\", "/"), text: readFileSync(new URL(path, root), "utf8") }));
const filesWith = (text: string): string[] => sources.flatMap((file) => (file.text.includes(text) ? file.path : []));

it("is the only way to publish to a stream, so that a new kind of stream misses no check", () => {
  expect(filesWith("new StreamSpace(")).toEqual(["nats/stream/guarded-stream.ts"]);
  expect(filesWith("new Publisher({")).toEqual(["nats/stream/writer.ts"]);
});
