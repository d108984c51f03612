// A view of a detached buffer reads as empty without an error, so only the functions that copy a socket's chunk may
// detach one.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";

const ROOT = join(import.meta.dirname, "../..");
const SOURCES = globSync("{apps,packages}/*/src/**/*.ts", { cwd: ROOT }).map((path) => ({
  path: path.replaceAll("\\", "/"),
  code: readFileSync(join(ROOT, path), "utf8").replace(/^\s*(\/\/|\/?\*).*$/gm, ""),
}));

/** AMQP 1.0 has methods named `transfer` too, but they take several arguments. */
const DETACHES =
  /\.transfer\((?:[^(),]|\([^()]*\))*,?\s*\)|\.transfer\.(?:call|apply|bind)|transferToFixedLength|\btransfer: \[|transferList|postMessage\([^;]*,\s*\[/g;

function filesWith(pattern: RegExp): string[] {
  return SOURCES.flatMap(({ path, code }) => (code.match(pattern) ?? []).map(() => path)).sort();
}

it.for([
  "buffer.transfer()",
  "(body.buffer as ArrayBuffer).transfer(0)",
  "memory.transfer(Math.min(a, b))",
  "ArrayBuffer.prototype.transfer.call(buffer, 0)",
  "buffer.transferToFixedLength(0)",
  "structuredClone(body, { transfer: [body.buffer] })",
  "port.postMessage(body, [body.buffer])",
])("%s counts as detaching", (code) => {
  expect(code.match(DETACHES)).toHaveLength(1);
});

it("only the two functions that copy a socket's chunk detach a buffer", () => {
  expect(filesWith(DETACHES)).toEqual([
    "packages/jetstream/src/connection/raw-wire.ts",
    "packages/protocols/src/amqp091/connection.ts",
  ]);
});

it("nothing is copied with slice(), which returns a view of a Buffer", () => {
  expect(filesWith(/\.slice\(0?\)/g)).toEqual([]);
});
