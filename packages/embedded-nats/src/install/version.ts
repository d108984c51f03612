/** Names the supported nats-server versions, and asks a binary for its version. */
import { execFile } from "node:child_process";
import { compareVersions, parseVersion } from "@amqp/util";

/** The oldest external nats-server that serves: earlier ones can strand queues and scheduled messages. */
export const MINIMUM_VERSION = "2.12.9";
/** The oldest version to embed, which Debian ships: earlier ones have faults that strand messages or leak. */
export const OLDEST_EMBEDDED_VERSION = "2.15.1";
/** The version that is tested and downloaded. The boot warns of the faults of earlier ones. */
export const TESTED_VERSION = "2.15.4";

/** Is a server of this version new enough? */
export function newEnough(version: string): boolean {
  return compareVersions(version, MINIMUM_VERSION) >= 0;
}

/** A binary's version, or why the binary is unusable. */
export type Asked = { readonly version: string } | { readonly unusable: string };

/** Runs `path --version` and reads the answer, `nats-server: v2.15.1`. */
export function askVersion(path: string): Promise<Asked> {
  return new Promise((resolve) => {
    execFile(path, ["--version"], { timeout: 10_000 }, (error, stdout) => {
      if (error !== null) {
        const why = "code" in error && typeof error.code === "string" ? error.code : error.message.split("\n")[0];
        resolve({ unusable: `cannot be run (${why})` });
        return;
      }
      const numbers = /nats-server/.test(stdout) ? parseVersion(stdout) : undefined;
      if (numbers === undefined) resolve({ unusable: "is not a nats-server" });
      else if (compareVersions(numbers.join("."), OLDEST_EMBEDDED_VERSION) >= 0)
        resolve({ version: numbers.join(".") });
      else resolve({ unusable: `is ${numbers.join(".")}, ${OLDEST_EMBEDDED_VERSION} or newer is needed` });
    });
  });
}
