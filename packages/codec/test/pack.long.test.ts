// The tarball alone in an empty folder: it installs without a registry, compiles under strict settings, and runs.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Packed } from "../../../scripts/packed.ts";

const SAMPLE = `
import { CodecError, decodeMethod, encodeMethod, type Method, type MethodsOf } from "@amqp/codec";

// A class file of a broker: one handler for each method that a client may send, no more and no less.
type Handlers<Class extends "confirm" | "channel"> = {
  [N in MethodsOf<Class, "client">]: (method: Extract<Method, { name: N }>) => void;
};
export const confirm = { "confirm.select": (m) => void m.fields.nowait } satisfies Handlers<"confirm">;
// @ts-expect-error a method is missing
export const missing = {} satisfies Handlers<"confirm">;
export const serverOnly = {
  "confirm.select": () => {},
  // @ts-expect-error only a server sends this
  "confirm.select-ok": () => {},
} satisfies Handlers<"confirm">;

const method: Method = decodeMethod(
  encodeMethod("basic.publish", { exchange: "e", routingKey: "k", mandatory: true, immediate: false }),
);
if (method.name === "basic.publish") {
  const key: string = method.fields.routingKey;
  // @ts-expect-error another method's field
  method.fields.consumerTag;
  console.log(key, method.fields.mandatory);
}
// @ts-expect-error a field is missing
if (method.name === "tx.commit") encodeMethod("basic.publish", { exchange: "e" });
try {
  decodeMethod(new Uint8Array(4));
} catch (error) {
  if (error instanceof CodecError) console.log(error.replyCode);
}
`;

let packed: Packed;
beforeAll(() => {
  packed = new Packed(fileURLToPath(new URL("../", import.meta.url)));
});
afterAll(() => packed.remove());

test("it brings its types and runs", () => {
  expect(packed.compileAndRun(SAMPLE)).toBe("k true\n503\n");
});

test("it depends on nothing and holds no test", () => {
  const installed = join(packed.folder, "node_modules/@amqp/codec");
  const manifest = JSON.parse(readFileSync(join(installed, "package.json"), "utf8"));
  expect(manifest.dependencies).toBeUndefined();
  expect(JSON.stringify(manifest.exports)).not.toContain("@amqp/source");
  expect(readdirSync(join(packed.folder, "node_modules")).filter((name) => !name.startsWith("."))).toEqual(["@amqp"]);
  expect(readdirSync(installed).sort()).toEqual(["LICENSE", "README.md", "dist", "package.json", "src"]);
});
