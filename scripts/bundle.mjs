/**
 * Bundles one package's JavaScript: a file for each named entry point, and one for each part that they share or load
 * later. Node resolves, reads and links every file separately: from 550 files the gateway took twice as long to start.
 * Other packages stay external, and tsc writes the declarations.
 *
 * Each package's script `bundle` runs it in its folder: `node ../../scripts/bundle.mjs index`.
 */
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

// `npm start` installs the page's dependencies, and none of the root's development tools.
const { build } = createRequire(new URL("../apps/console/", import.meta.url))("esbuild");

// Parts have their content's hash in their name: those of the last build would stay.
for (const old of globSync("dist/**/*.{js,js.map}")) rmSync(old);
await build({
  entryPoints: process.argv.slice(2).map((name) => `src/${name}.ts`),
  outdir: "dist",
  entryNames: "[name]",
  bundle: true,
  splitting: true,
  packages: "external",
  format: "esm",
  platform: "node",
  target: "node26",
  // Users have the sources too.
  sourcemap: true,
  sourcesContent: false,
  // No `keepNames`: it adds a property to each closure when it is made, 3 KiB for an idle connection.
  logLevel: "warning",
});
// Only comments have such characters here. V8 takes two octets for every character of a file that has one of them.
for (const file of globSync("dist/**/*.js")) {
  const text = readFileSync(file, "utf8");
  const latin = text.replace(/[^\0-\xff]/g, "-");
  if (latin !== text) writeFileSync(file, latin);
}
