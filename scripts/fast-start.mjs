/**
 * Shortens the start of Node.js for the checks and tests, which start it more than a thousand times.
 *
 * Node's own builds contain a startup snapshot with their built-in modules compiled. Builds with a shared library, such
 * as conda-forge's, compile them at every start, which is two fifths of a gateway's. They get the snapshot as a file.
 */
import { mkdirSync, realpathSync, statSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { output, root } from "./child.mjs";
import { fingerprint, stamp, stamped, unstamp } from "./stamp.mjs";

const cache = new URL("node_modules/.cache/", root);
/** @param {string} name */
const inCache = (name) => fileURLToPath(new URL(name, cache));

/** The snapshot's program. Without it, Node.js 24 starts from a snapshot with no `console.Console`. */
const PROGRAM = `const { Console } = console;
require("node:v8").startupSnapshot.addDeserializeCallback(() => (console.Console ??= Console));`;

/**
 * Returns `env` with a compile cache and, where `node` needs one, a snapshot. No other Node.js can start with that
 * snapshot.
 * @param {NodeJS.ProcessEnv} env
 * @param {string} node
 */
export async function withFastStart(env, node) {
  const compiled = { NODE_COMPILE_CACHE: inCache("node"), ...env };
  const hasOwn = await output(node, ["-p", "process.config.variables.node_use_node_code_cache"], { env });
  if (hasOwn.trim() !== "false" || env.NODE_OPTIONS?.includes("--snapshot-blob")) return compiled;
  const [snapshot, stampFile] = [inCache("snapshot.blob"), new URL("snapshot.stamp", cache)];
  const value = fingerprint([], PROGRAM, realpathSync(node), statSync(node).ctimeMs);
  if (!stamped(stampFile, value)) {
    unstamp(stampFile);
    mkdirSync(cache, { recursive: true });
    writeFileSync(inCache("snapshot.cjs"), PROGRAM);
    await output(node, ["--snapshot-blob", snapshot, "--build-snapshot", inCache("snapshot.cjs")], { env });
    stamp(stampFile, value);
  }
  return { ...compiled, NODE_OPTIONS: `${env.NODE_OPTIONS ?? ""} --snapshot-blob=${JSON.stringify(snapshot)}` };
}
