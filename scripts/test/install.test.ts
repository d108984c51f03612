/** The tarball of a release gives a gateway that carries a message. Runs on Linux, macOS and Windows. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { expectToInstall, npm, snapshot } from "./installations.ts";

test("the one tarball of npm run release", async () => {
  const repository = await snapshot();
  await npm(repository, "run", "release");
  const tarballs = readdirSync(join(repository, "release")).filter((name) => name.endsWith(".tgz"));
  expect(tarballs).toHaveLength(1);
  await expectToInstall(join(repository, "release", ...tarballs));
});
