/**
 * The gateway's version, read from its package.json, and the package's folder. `--version` prints the version, and
 * clients receive it in connection.start.
 */
import { readFileSync } from "node:fs";

/** Where package.json stands: one folder up from src, and from dist, where all code is in files beside each other. */
export const PACKAGE: URL = new URL("../", import.meta.url);

/** Returns the package's version, such as `1.2.3`. */
export function readVersion(): string {
  const manifest: unknown = JSON.parse(readFileSync(new URL("package.json", PACKAGE), "utf8"));
  const known = typeof manifest === "object" && manifest !== null && "version" in manifest;
  return known ? String(manifest.version) : "unknown";
}
