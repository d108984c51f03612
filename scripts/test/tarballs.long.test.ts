/** The tarball that each package would publish. */
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { output } from "../child.mjs";
import { packageFolders, tarballOf } from "../workspace.mjs";

const PACKAGES = packageFolders()
  .map((folder) => fileURLToPath(folder))
  .map((path) => ({ name: basename(path), tarball: tarballOf(path) }));

describe.for(PACKAGES)("$name", ({ tarball }) => {
  test("passes publint", async () => {
    expect(await output("pnpm", ["exec", "publint", "run", tarball, "--strict"])).toContain("All good");
  });

  test("has types that each ES module resolves", async () => {
    expect(await output("pnpm", ["exec", "attw", tarball, "--profile", "esm-only"])).toContain("node16 (from ESM)");
  });

  test("has the licence", async () => {
    expect((await output("tar", ["-tf", tarball])).split("\n")).toContain("package/LICENSE");
  });
});
