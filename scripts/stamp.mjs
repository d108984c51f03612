/**
 * A stamp is a file with the hash of a step's inputs, written after the step succeeded. A step whose stamp still
 * matches is skipped.
 */
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";

/**
 * The hash of the contents of `files` (URLs) and of `words`.
 * @param {URL[]} files
 * @param {...unknown} words
 */
export function fingerprint(files, ...words) {
  const hash = createHash("sha256");
  for (const file of files) hash.update(readFileSync(file)).update("\0");
  for (const word of words) hash.update(String(word)).update("\0");
  return hash.digest("hex");
}

/**
 * Does the stamp at `file` (a URL) hold `value`?
 * @param {URL} file
 * @param {string} value
 */
export function stamped(file, value) {
  try {
    return readFileSync(file, "utf8") === value;
  } catch {
    return false;
  }
}

/**
 * Takes the stamp away before its step begins: a step cut short must not look done.
 * @param {URL} file
 */
export function unstamp(file) {
  rmSync(file, { force: true });
}

/**
 * Writes the stamp of a step that succeeded.
 * @param {URL} file
 * @param {string} value
 */
export function stamp(file, value) {
  mkdirSync(dirname(fileURLToPath(file)), { recursive: true });
  writeFileSync(file, value);
}
