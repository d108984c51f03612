// The tarball alone in an empty folder: it installs without a registry, compiles under strict settings, and runs.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Packed } from "../../../scripts/packed.ts";

const SAMPLE = `
import { CodecError, decodeFrame, encodeFrame, type Open, type Performative } from "@amqp/codec10";

const open: Performative | undefined = decodeFrame(encodeFrame(0, { type: "open", containerId: "c" })).performative;
if (open?.type === "open") {
  const size: number = open.maxFrameSize; // has a default
  const host: string | undefined = open.hostname;
  // @ts-expect-error another performative's field
  open.deliveryTag;
  console.log(size, host, (open satisfies Open).containerId);
}
// @ts-expect-error a mandatory field is missing
const missing = () => encodeFrame(0, { type: "begin", nextOutgoingId: 0 });
// @ts-expect-error an outcome may not stand for a source
const wrong = () => encodeFrame(0, { type: "attach", name: "l", handle: 0, role: true, source: { type: "accepted" } });
try {
  decodeFrame(new Uint8Array(4));
  missing();
  wrong();
} catch (error) {
  if (error instanceof CodecError) console.log(error.condition);
}
`;

let packed: Packed;
beforeAll(() => {
  packed = new Packed(fileURLToPath(new URL("../", import.meta.url)));
});
afterAll(() => packed.remove());

test("it brings its types and runs", () => {
  expect(packed.compileAndRun(SAMPLE)).toBe("4294967295 undefined c\namqp:connection:framing-error\n");
});

test("it depends on nothing and holds no test", () => {
  const installed = join(packed.folder, "node_modules/@amqp/codec10");
  const manifest = JSON.parse(readFileSync(join(installed, "package.json"), "utf8"));
  expect(manifest.dependencies).toBeUndefined();
  expect(JSON.stringify(manifest.exports)).not.toContain("@amqp/source");
  expect(readdirSync(join(packed.folder, "node_modules")).filter((name) => !name.startsWith("."))).toEqual(["@amqp"]);
  expect(readdirSync(installed).sort()).toEqual(["LICENSE", "README.md", "dist", "package.json", "src"]);
});
