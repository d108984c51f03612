/** `mkdir -p`, for folders whose place the user chose. */
import { existsSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";

/**
 * Node.js's `recursive` option loops forever if mkdir inside an existing folder reports that the folder is missing, as
 * `/proc` does and automounted folders can. The process then ignores signals.
 */
export function makeFolder(folder: string, mode = 0o777): void {
  if (existsSync(folder)) return;
  const parent = dirname(folder);
  if (parent !== folder) makeFolder(parent, mode);
  try {
    mkdirSync(folder, { mode });
  } catch (error) {
    // Another process may have made the folder first.
    if (!existsSync(folder)) throw error;
  }
}
