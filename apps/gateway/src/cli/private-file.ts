/** Writes exports that hold secrets. */
import { closeSync, fchmodSync, fstatSync, openSync, writeFileSync } from "node:fs";

/**
 * Writes a file with secrets. Only the owner can read the file, also if it existed. A device or pipe keeps its mode.
 */
export function writePrivateFile(path: string, text: string): void {
  const file = openSync(path, "w", 0o600);
  try {
    if (fstatSync(file).isFile()) fchmodSync(file, 0o600);
    writeFileSync(file, text);
  } finally {
    closeSync(file);
  }
}
