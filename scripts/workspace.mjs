/** Installs the workspace's packages from the lockfile, and builds them in dependency order. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { root, step } from "./child.mjs";
import { fingerprint, stamp, stamped, unstamp } from "./stamp.mjs";

const stampFile = new URL("node_modules/.stamp", root);
const buildStamp = new URL("node_modules/.build-stamp", root);

/** pnpm's filter for the published packages. */
export const SHIPPED = ["--filter", "./packages/*", "--filter", "./apps/gateway"];
/** pnpm's filter for what a build needs. */
export const BUILT = ["--filter", "amqp", "--filter", "./apps/console", ...SHIPPED];
const CONSOLE = new URL("apps/console/", root);

/** The folders of the packages that are published, as URLs. */
export function packageFolders() {
  return [...readdirSync(new URL("packages/", root)).map((name) => `packages/${name}/`), "apps/gateway/"]
    .map((path) => new URL(path, root))
    .filter((folder) => existsSync(new URL("package.json", folder)));
}

/**
 * `pnpm install` from the lockfile. Skipped while the lockfile, the manifests and the Node are those of the last
 * successful install and every node_modules folder still stands: a second of each warm start.
 */
export async function installPackages(env, filter = []) {
  const members = [
    root,
    ...["bench/", "e2e/", "examples/"].map((path) => new URL(path, root)),
    CONSOLE,
    ...packageFolders(),
  ];
  const manifests = members.map((folder) => new URL("package.json", folder));
  const settings = ["pnpm-lock.yaml", "pnpm-workspace.yaml"].map((name) => new URL(name, root));
  const value = fingerprint([...settings, ...manifests], ...members, ...filter);
  const linked = members.every((folder) => existsSync(new URL("node_modules", folder)) || !wantsModules(folder));
  if (linked && stamped(stampFile, value)) return;
  unstamp(stampFile);
  const how = ["--frozen-lockfile", "--prefer-offline", "--config.confirmModulesPurge=false", "--reporter=append-only"];
  await step("installing the packages", "pnpm", [...filter, "install", ...how, "--loglevel=warn"], env);
  stamp(stampFile, value);
}

/** pnpm makes a node_modules for each member that depends on something, and for no other. */
function wantsModules(folder) {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(new URL("package.json", folder), "utf8"));
  return dependencies !== undefined || devDependencies !== undefined;
}

/**
 * `tsc -b` in each package that changed, by turbo. Skipped while no file of theirs was written since the last build, which turbo
 * takes seconds to find out.
 */
export async function buildPackages(env) {
  const folders = packageFolders();
  const common = ["pnpm-lock.yaml", "turbo.json", "tsconfig.base.json", "scripts/bundle.mjs"];
  // As they are before the build: what is written meanwhile may not be in it.
  const sources = [...common.map((name) => new URL(name, root)), ...[...folders, CONSOLE].flatMap(filesIn)].map(
    written,
  );
  const built = () => folders.flatMap((folder) => filesIn(new URL("dist/", folder))).map(written);
  if (stamped(buildStamp, fingerprint([], ...sources, ...built()))) return;
  const how = ["--output-logs=errors-only", "--log-prefix=none", "--no-update-notifier"];
  await step("building the packages", "pnpm", ["exec", "turbo", "run", "build", ...how], env, { quiet: true });
  stamp(buildStamp, fingerprint([], ...sources, ...built()));
}

/** What no build reads. */
const APART = ["dist", "node_modules", "test", ".turbo"];

/** Every file in a folder and in those below it. */
function filesIn(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    if (!entry.isDirectory()) return [new URL(entry.name, folder)];
    return APART.includes(entry.name) ? [] : filesIn(new URL(`${entry.name}/`, folder));
  });
}

/** A file, and when it was last written or replaced, be it by an older one. */
function written(file) {
  return `${file.pathname} ${statSync(file).ctimeMs}`;
}
