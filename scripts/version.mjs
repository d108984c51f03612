/** Runs `changeset version`, and copies the new version into the files that belong to no package of the workspace. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { root, step } from "./child.mjs";

/** @type {Record<string, RegExp>} */
const COPIES = {
  "package.json": /(?<=^ {2}"version": ")[^"]+/m,
  "deploy/helm/amqp/Chart.yaml": /(?<=^(?:version|appVersion): )\S+/gm,
};

/** @param {NodeJS.ProcessEnv} env */
export async function raiseVersion(env) {
  await step("applying the changesets", "pnpm", ["exec", "changeset", "version"], env);
  // The gateway's changelog covers all packages, but Changesets writes one for each.
  for (const folder of readdirSync(new URL("packages/", root), { withFileTypes: true })) {
    if (folder.isDirectory()) rmSync(new URL(`packages/${folder.name}/CHANGELOG.md`, root), { force: true });
  }
  const { version } = JSON.parse(readFileSync(new URL("apps/gateway/package.json", root), "utf8"));
  for (const [name, pattern] of Object.entries(COPIES)) {
    const file = new URL(name, root);
    writeFileSync(file, readFileSync(file, "utf8").replace(pattern, version));
  }
  return 0;
}
