// The tarball with that of the codec in an empty folder: it installs without a registry, brings its types, and runs.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Packed } from "../../../scripts/packed.ts";

const SAMPLE = `
import { Engine, type Event, type Sender } from "@amqp/engine10";

const engine = new Engine({ containerId: "c" });
const credits = new Map<Sender, number>();
function handle(event: Event): void {
  if (event.type === "credit") credits.set(event.link, event.link.credit);
  if (event.type === "attach" && event.link.role) event.link.grant(1);
  // @ts-expect-error only a receiver grants
  if (event.type === "attach" && !event.link.role) event.link.grant(1);
  if (event.type === "delivery") event.settle({ type: "rejected", error: { condition: "amqp:not-allowed" } });
  // @ts-expect-error no delivery state
  if (event.type === "delivery") event.settle({ type: "source" });
}
engine.close();
for (let event = engine.next(); event !== undefined; event = engine.next()) {
  handle(event);
  console.log(event.type);
}
`;

let packed: Packed;
beforeAll(() => {
  packed = new Packed(fileURLToPath(new URL("../", import.meta.url)));
});
afterAll(() => packed.remove());

test("it brings its types and runs", () => {
  expect(packed.compileAndRun(SAMPLE)).toBe("close\n");
});

test("it depends on the codec alone and holds no test", () => {
  const installed = join(packed.folder, "node_modules/@amqp/engine10");
  const manifest = JSON.parse(readFileSync(join(installed, "package.json"), "utf8"));
  expect(manifest.dependencies).toEqual({ "@amqp/codec10": expect.stringMatching(/^\d/) });
  expect(readdirSync(join(packed.folder, "node_modules")).filter((name) => !name.startsWith("."))).toEqual(["@amqp"]);
  expect(readdirSync(installed).sort()).toEqual(["LICENSE", "README.md", "dist", "package.json", "src"]);
});
