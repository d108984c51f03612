/** Builds `standalone/` when npm installs this repository from git. `pnpm install` in a clone runs it too, and needs nothing. */
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "./child.mjs";
import { assemble } from "./standalone.mjs";
import { toolchain } from "./toolchain.mjs";
import { BUILT, buildPackages, installPackages } from "./workspace.mjs";

if (basename(process.env.npm_execpath ?? "").startsWith("npm")) {
  // These options of the outer installation must not apply to the build tools.
  for (const name of Object.keys(process.env))
    if (/^(npm_config_(global|location|force|omit|include|production)|NODE_ENV)$/i.test(name)) delete process.env[name];
  const { env } = await toolchain();
  await installPackages(env, BUILT);
  await buildPackages(env);
  assemble(fileURLToPath(root));
}
