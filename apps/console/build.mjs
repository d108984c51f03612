/**
 * Bundles the page into the folder that the argument names: scripts and a style sheet with the libraries in them, so
 * that users have no build step and the page loads nothing from elsewhere. The gateway's build runs it. Plain
 * JavaScript, as all scripts.
 */
import { copyFileSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const [folder] = process.argv.slice(2);
if (folder === undefined) throw new Error("name the folder for the built page");
/** @param {string} name */
const here = (name) => fileURLToPath(new URL(name, import.meta.url));
/** @param {string} name */
const out = (name) => resolve(folder, name);

await build({
  entryPoints: [here("src/page.tsx"), here("src/styles/page.css"), here("src/api/sign-on.ts")],
  entryNames: "[name]",
  external: ["./sign-on.js"],
  outdir: out(""),
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2022",
  jsx: "automatic",
  jsxImportSource: "preact",
  legalComments: "none",
  logLevel: "warning",
});
for (const name of ["index.html", "icon.svg"]) copyFileSync(here(`src/${name}`), out(name));

/** @param {string} name */
const folderOf = (name) => realpathSync(here(`node_modules/${name}`));
// The libraries' licences require these notices.
const folders = [
  ...["preact", "uplot", "oidc-client-ts"].map(folderOf),
  resolve(folderOf("oidc-client-ts"), "../jwt-decode"),
];
const notices = folders.map((folder) => `${basename(folder)}\n\n${readFileSync(resolve(folder, "LICENSE"), "utf8")}`);
writeFileSync(out("notices.txt"), notices.join("\n\n"));
