/**
 * Each package as it would be published, installed alone outside the repository: both compilers that its users have take its
 * types, and it can be loaded. Slow because the dependencies come from the registry.
 */
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, expect, test } from "vitest";
import { sample } from "../../e2e/harness/full-run.ts";
import { Packed } from "../packed.ts";
import { packageFolders } from "../workspace.mjs";

const require = createRequire(import.meta.url);
const compilers = ["typescript-5.9", "typescript"].map((name) =>
  join(dirname(require.resolve(`${name}/package.json`)), "bin", "tsc"),
);

let packed: Packed | undefined;
afterEach(() => packed?.remove());

test.each(sample(packageFolders(), 3).map((folder) => [folder.pathname.split("/").at(-2), folder]))(
  "%s has types for TypeScript 5.9 and 7, and loads",
  (name, folder) => {
    packed = new Packed(fileURLToPath(folder));
    for (const tsc of compilers) packed.checkTypes(tsc);
    expect(packed.run(`console.log(Object.keys(await import("@amqp/${name}")).length > 0);`)).toBe("true\n");
  },
);
