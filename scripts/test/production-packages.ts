/**
 * Finds the packages that the gateway needs at run time, by following the manifests of this checkout's installation.
 */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "../child.mjs";

/** Returns each as `name@version`, without the workspace's own packages. */
export function productionPackages(): ReadonlySet<string> {
  const packages = new Set<string>();
  const folders = new Set([realpathSync(fileURLToPath(new URL("apps/gateway", root)))]);
  for (const folder of folders) {
    const file = join(folder, "package.json");
    const manifest = JSON.parse(readFileSync(file, "utf8"));
    if (!manifest.name.startsWith("@amqp/")) packages.add(`${manifest.name}@${manifest.version}`);
    // pnpm links an optional peer beside the package if the lock file has resolved it.
    const isLinked = (name: string): boolean => existsSync(join(folder.slice(0, -manifest.name.length), name));
    const peers = Object.keys(manifest.peerDependencies ?? {}).filter(isLinked);
    for (const name of [...Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }), ...peers]) {
      const candidates = createRequire(file).resolve.paths(`${name}/package.json`) ?? [];
      const found = candidates.map((each) => join(each, name)).find(existsSync);
      if (found !== undefined) folders.add(realpathSync(found));
    }
  }
  return packages;
}
