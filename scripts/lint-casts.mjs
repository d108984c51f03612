/**
 * Counts the places where tests evade the compiler, and fails if one has no reason or if there are too many.
 * It checks the working directory. `--list` prints every place.
 */
import { globSync, readFileSync } from "node:fs";

const MAX_CASTS = 100;
const TESTS = ["{apps,packages}/*/test/**/*.ts", "{bench,e2e,scripts/test}/**/*.ts"];
const CAST =
  /\bas\s+never\b|\bas\s+(unknown|object|Partial<\w+>)\)?\s+as\b|\bReflect\.(construct|apply)\b|(\bas\s+|[:<,=|]\s*)any\b(?![:(.])|\bfake<never>/g;
const REASON = /\/\/ (Cast|biome-ignore lint\/suspicious\/noExplicitAny): \S/;
const STRING_OR_COMMENT = /"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*'|`(\\.|[^`\\\n$])*`|\/\/.*|(?<=^|\s)\/\*[\s\S]*?\*\//g;

const files = globSync(TESTS, { exclude: (path) => path.endsWith("node_modules") });
const casts = files.sort().flatMap((file) => {
  const text = readFileSync(file, "utf8");
  const lines = text.split("\n");
  const code = text.replace(STRING_OR_COMMENT, (skipped) => skipped.replace(/.+/g, '""'));
  return [...code.matchAll(CAST)].map(({ index }) => {
    const line = code.slice(0, index).split("\n").length;
    return { place: `${file}:${line}`, hasReason: REASON.test(`${lines[line - 2]}\n${lines[line - 1]}`) };
  });
});

for (const { place, hasReason } of casts) {
  if (!hasReason)
    console.error(`${place}: use fake() of e2e/harness/fake.ts, or write "// Cast: REASON" above this line`);
  else if (process.argv.includes("--list")) console.log(place);
}
console.log(`${casts.length} casts in tests; the limit is ${MAX_CASTS}`);
if (casts.length > MAX_CASTS || casts.some(({ hasReason }) => !hasReason)) process.exitCode = 1;
