/** Checks the licences of the packages' dependencies: `npm run check` refuses one whose licence is not in the list. */
import { output } from "./child.mjs";
import { SHIPPED } from "./workspace.mjs";

/** Permissive ones, which ask for no more than their notice. */
const ALLOWED = new Set([
  "0BSD",
  "Apache-2.0",
  "BSD-2-Clause",
  "BSD-3-Clause",
  "BlueOak-1.0.0",
  "ISC",
  "MIT",
  "Unlicense",
]);

/**
 * A choice needs one of them, a combination all.
 * @param {string} license
 */
function isAllowed(license) {
  const choices = license.replace(/^\(|\)$/g, "").split(" OR ");
  return choices.some((choice) => choice.split(" AND ").every((each) => ALLOWED.has(each)));
}

/** @type {[string, {name: string}[]][]} */
const licenses = Object.entries(JSON.parse(await output("pnpm", [...SHIPPED, "licenses", "list", "--prod", "--json"])));
if (licenses.length === 0) throw new Error("pnpm lists no dependency");
for (const [license, packages] of licenses) {
  if (isAllowed(license)) continue;
  process.exitCode = 1;
  console.error(
    `${license}: ${packages.map(({ name }) => name).join(", ")}; use another package, or allow the licence`,
  );
}
