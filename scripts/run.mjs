/**
 * The entry point of `npm start`, `npm test` and every `npm run …`. It provides their prerequisites (the pinned pnpm,
 * the packages, the build, a nats-server) and then runs the command. It is plain JavaScript without dependencies,
 * because it runs before anything is installed.
 */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { check, lint, reports, types } from "./check.mjs";
import { root, run, StepError, stopWithParent } from "./child.mjs";
import { natsServer } from "./nats-server.mjs";
import { release } from "./release.mjs";
import { checkNodeVersion, toolchain } from "./toolchain.mjs";
import { raiseVersion } from "./version.mjs";
import { buildPackages, bundlePackages, installPackages, installRuntime, turbo } from "./workspace.mjs";

const node = process.execPath;
const VITEST = ["node_modules/vitest/vitest.mjs", "run", "--reporter=default", "--reporter=./scripts/totals.ts"];

/** @typedef {{env: NodeJS.ProcessEnv, args: string[]}} Tools */

/** @type {Record<string, (tools: Tools) => Promise<number>>} */
const verbs = {
  /** The gateway, with the arguments given: `npm start -- --port 0`. It finds its nats-server itself. */
  async start({ env, args }) {
    await bundlePackages(env);
    const program = fileURLToPath(new URL("apps/gateway/bin/amqp-gateway.js", root));
    // npm comes here from the folder where the user is: paths in the arguments start there.
    const { INIT_CWD: cwd } = env;
    return run(node, [program, ...args], { cwd, env, forwardInterrupt: true });
  },

  /** The quick tests. With a path, all of the gate's tests there: `npm test -- packages/core`. */
  test: (tools) =>
    test(tools, tools.args.every((arg) => arg.startsWith("-")) ? "--project=quick*" : "--project=!long*"),

  /** The tests of each package whose files have changed since they last passed. The arguments go to turbo. */
  async "test:packages"({ env, args }) {
    await buildPackages(env);
    return run("pnpm", [...turbo("test"), "--filter=!@amqp/e2e", "--concurrency=1", ...args], {
      env: await natsServer(env),
    });
  },

  /** The files named *.long.test.ts: all of them, those of a path, or those of one `--project`. */
  "test:long": ({ env, args }) =>
    test(
      { env: { ...env, AMQP_LONG: "1" }, args },
      ...(args.some((arg) => arg.startsWith("--project")) ? [] : ["--project=long*"]),
    ),

  /** One scenario a file, the same on RabbitMQ: `npm run bench -- <scenario>`. */
  async bench({ env, args }) {
    const main = "bench/main.ts";
    if (!existsSync(new URL(main, root))) throw new Error(`${main} does not exist yet: there is nothing to measure`);
    await buildPackages(env);
    return run(node, ["--conditions=@amqp/source", main, ...args], { env: await natsServer(env) });
  },

  /** What CI refuses besides failing tests: format and lint, types, and packages that would publish broken. */
  async check({ env }) {
    await buildPackages(env);
    return check(withCompileCache(env), lint, types, reports);
  },

  lint: ({ env }) => check(env, lint),

  async typecheck({ env }) {
    await buildPackages(env);
    return check(env, types);
  },

  async build({ env }) {
    await buildPackages(env);
    return 0;
  },

  /** The gateway from its sources, restarted whenever one changes. The build provides the management page. */
  async dev({ env, args }) {
    await buildPackages(env);
    const program = fileURLToPath(new URL("apps/gateway/src/main.ts", root));
    const flags = ["--watch", "--conditions=@amqp/source"];
    return run(node, [...flags, program, ...args], { cwd: env.INIT_CWD, env, forwardInterrupt: true });
  },

  /** The tarball; with `--packages` also the other files of a release, and with `--publish` the release itself. */
  release: ({ env, args }) => release({ env, args }),

  /** The archive for this system, which needs nothing installed. */
  async archive({ env, args }) {
    await buildPackages(env);
    return run(node, ["scripts/archive.mjs", ...args], { env });
  },

  /** Applies the changesets: raises the versions, and writes the changelogs. */
  "release:version": ({ env }) => raiseVersion(env),

  /** What the documents show: commands, programs, configuration, diagrams. */
  "docs:test": (tools) => test(tools, "readme", "docs.test", "runbook", "examples", "pack.long.test"),
};

/**
 * Shortens the start of Node.js for the checks and tests, which start it more than a thousand times.
 * @param {NodeJS.ProcessEnv} env
 */
function withCompileCache(env) {
  return { NODE_COMPILE_CACHE: fileURLToPath(new URL("node_modules/.cache/node", root)), ...env };
}

/**
 * Runs vitest with some of the projects of vitest.config.ts.
 * @param {Tools} tools
 * @param {...string} projects
 */
async function test({ env, args }, ...projects) {
  await buildPackages(env);
  // Behind a package's own path, the separator would make vitest ignore the further arguments.
  const passed = args.filter((arg) => arg !== "--");
  return run(node, [...VITEST, ...projects, ...passed], { env: withCompileCache(await natsServer(env)) });
}

const [verb = "", ...args] = process.argv.slice(2);
// npm removes this separator, and pnpm passes it on.
if (args[0] === "--") args.shift();
const act = Object.hasOwn(verbs, verb) ? verbs[verb] : undefined;
if (act === undefined) {
  console.error(`run.mjs: ${JSON.stringify(verb)} is none of ${Object.keys(verbs).join(", ")}`);
  process.exit(2);
}
if (process.env.npm_lifecycle_event !== undefined) stopWithParent();
try {
  checkNodeVersion();
  const env = await toolchain({ keepDownloads: verb !== "start" });
  if (verb === "start") await installRuntime(env);
  // A release installs its own dependencies.
  else if (verb !== "release") await installPackages(env);
  process.exitCode = await act({ env, args });
} catch (error) {
  if (!(error instanceof Error)) throw error;
  console.error(`npm ${verb === "start" || verb === "test" ? verb : `run ${verb}`}: ${error.message}`);
  process.exitCode = error instanceof StepError ? error.exitCode : 1;
}
