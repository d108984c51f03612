/**
 * `npm run archive` builds an archive for this system into release/: the gateway, Node.js and nats-server, with their
 * licences. It starts the result once. `--for-release` refuses a nats-server with known faults, and uncommitted
 * changes.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { output, root, step } from "./child.mjs";
import { fetchNode, IS_WINDOWS, TAR } from "./node-runtime.mjs";
import { checkReleasable } from "./publish.mjs";
import { assemble } from "./standalone.mjs";

const clone = fileURLToPath(root);
const FILES = join(clone, "deploy/archive");
const EXE = IS_WINDOWS ? ".exe" : "";
const LAUNCHER = IS_WINDOWS ? "amqp-gateway.cmd" : "amqp-gateway";
const SYSTEMS = { linux: "linux", darwin: "macos", win32: "windows" };

try {
  await archive(process.argv.slice(2), process.env);
} catch (error) {
  console.error(`npm run archive: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}

/**
 * The packages must be built.
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} env
 */
async function archive(args, env) {
  const { values } = parseArgs({ args, options: { "for-release": { type: "boolean" }, out: { type: "string" } } });
  const system = SYSTEMS[/** @type {keyof typeof SYSTEMS} */ (process.platform)];
  if (system === undefined) throw new Error(`there is no archive for ${process.platform}`);
  const { findNatsServer, versionRisks } = await import(new URL("apps/gateway/dist/nats-server.js", root).href);
  // A nats-server on the PATH may be a package manager's link, or need its libraries.
  const nats = await findNatsServer({ env: { ...env, PATH: "" }, tell: console.error });
  const [risk] = versionRisks(nats.version);
  if (values["for-release"]) {
    if (risk !== undefined) throw new Error(`this archive cannot be published: ${risk}`);
    await checkReleasable(clone, env);
  }
  const { version } = JSON.parse(readFileSync(join(clone, "package.json"), "utf8"));
  const name = `amqp-gateway-${version}-${system}-${process.arch}`;
  const scratch = mkdtempSync(join(tmpdir(), "amqp-archive-"));
  try {
    const [target, downloads] = [join(scratch, name), join(scratch, "node")];
    mkdirSync(downloads);
    const node = await fetchNode(downloads, env);
    await addGateway(join(target, "gateway"), join(scratch, "dependencies"), env);
    cpSync(node.executable, join(target, `runtime/node${EXE}`));
    cpSync(nats.path, join(target, `runtime/nats-server${EXE}`), { dereference: true });
    cpSync(join(FILES, "start.mjs"), join(target, "runtime/start.mjs"));
    for (const file of [LAUNCHER, "README.txt"]) cpSync(join(FILES, file), join(target, file));
    addLicences(target, node.licence);
    const versions = [`amqp-gateway ${version}`, `Node.js ${node.version}`, `nats-server ${nats.version}`];
    writeFileSync(join(target, "VERSIONS.txt"), `${versions.join("\n")}\n`);
    await startOnce(target, env);
    const folder = values.out === undefined ? join(clone, "release") : resolve(env.INIT_CWD ?? ".", values.out);
    const file = join(folder, `${name}.${IS_WINDOWS ? "zip" : "tar.gz"}`);
    mkdirSync(folder, { recursive: true });
    await step("compressing", TAR, ["-a", "-cf", file, name], env, { cwd: scratch, quiet: true });
    console.error(`The archive has ${versions.join(", ")}. Its Node.js is ${node.from}.`);
    if (risk !== undefined) console.error(`Do not publish it: ${risk}`);
    console.log(file);
  } finally {
    rmSync(scratch, { recursive: true, force: true, maxRetries: 10 });
  }
}

/**
 * Writes the standalone package, with the dependencies of the lock file and without links.
 * @param {string} target
 * @param {string} scratch
 * @param {NodeJS.ProcessEnv} env
 */
async function addGateway(target, scratch, env) {
  assemble(clone, target);
  for (const unused of globSync(["src", "packages/*/src", "**/*.{d.ts,map}"], { cwd: target }))
    rmSync(join(target, unused), { recursive: true, force: true });
  // The root's manifest lists the dependencies of all packages.
  for (const file of ["package.json", "pnpm-lock.yaml", "pnpm-workspace.yaml", ".pnpmfile.cjs"])
    cpSync(join(clone, file), join(scratch, file));
  // The hoisted layout installs the dependencies of every project in the lock file, whatever the filter says.
  const lockFile = join(scratch, "pnpm-lock.yaml");
  writeFileSync(lockFile, withRootImporterOnly(readFileSync(lockFile, "utf8")));
  const layout = ["--config.node-linker=hoisted", "--config.package-import-method=copy"];
  const install = ["install", "--prod", "--frozen-lockfile", "--prefer-offline", "--ignore-scripts", ...layout];
  await output("pnpm", ["--filter", "amqp", ...install], { cwd: scratch, env });
  for (const unused of globSync(["node_modules/.*", "node_modules/**/.bin", "**/*.{d.ts,d.mts,d.cts,map}"], {
    cwd: scratch,
  }))
    rmSync(join(scratch, unused), { recursive: true, force: true });
  renameSync(join(scratch, "node_modules"), join(target, "node_modules"));
}

/**
 * Removes the workspace's other projects from a lock file.
 * @param {string} lock
 */
function withRootImporterOnly(lock) {
  const importers = /^(importers:\s+\.:\r?\n(?: {4}.*\r?\n)+)[\s\S]*?^(?=packages:)/m;
  if (!importers.test(lock)) throw new Error("pnpm-lock.yaml does not begin its importers with the root");
  return lock.replace(importers, "$1\n");
}

/**
 * Each dependency has its licence in its own folder.
 * @param {string} target
 * @param {string} nodeLicence
 */
function addLicences(target, nodeLicence) {
  const apache = readFileSync(join(clone, "LICENSE"), "utf8");
  const notice = "nats-server: Copyright The NATS Authors, https://github.com/nats-io/nats-server";
  cpSync(join(clone, "LICENSE"), join(target, "licenses/amqp-gateway.txt"));
  cpSync(nodeLicence, join(target, "licenses/node.txt"));
  writeFileSync(join(target, "licenses/nats-server.txt"), `${notice}\n\n${apache}`);
}

/**
 * Starts a test broker through the launcher, without the builder's own nats-server and the options of its Node.js.
 * @param {string} target
 * @param {NodeJS.ProcessEnv} env
 */
async function startOnce(target, env) {
  const launcher = join(target, LAUNCHER);
  const child = spawn(IS_WINDOWS ? `"${launcher}" test-broker` : launcher, IS_WINDOWS ? [] : ["test-broker"], {
    env: { ...env, NATS_SERVER_BIN: "" },
    shell: IS_WINDOWS,
  });
  const [exited, log] = [once(child, "exit"), child.stderr.toArray()];
  const { value: line = "" } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next();
  child.stdin.on("error", () => undefined).end();
  const [code] = await exited;
  if (code !== 0 || !line.includes('"url"')) throw new Error(`the archive does not start: ${Buffer.concat(await log)}`);
}
