// Builds Go programs against the libraries that install.sh provides: Azure's Service Bus SDK and go-amqp.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { temporaryFolder } from "../../harness/owned.ts";
import { missing } from "../../harness/script.ts";

const PACKAGES: string = fileURLToPath(new URL(".packages", import.meta.url));

/**
 * All builds have the same flags, so that they share Go's cache. These take a third less CPU time than the defaults.
 */
export const GO_ENV: Readonly<Record<string, string>> = {
  GOTOOLCHAIN: "local",
  CGO_ENABLED: "0",
  GOGC: "400",
  GOFLAGS: "-buildvcs=false '-gcflags=all=-N -l -dwarf=false' '-ldflags=-s -w'",
};

/** The first build also compiles Go's standard library. */
export const GO_BUILD_TIMEOUT_MS = 600_000;

/** The reason to skip, or undefined after `bash e2e/clients/go/install.sh e2e/clients/go/.packages`. */
export function missingGo(): string | undefined {
  return missing("Go", ["go", "-C", join(PACKAGES, "src"), "version"]);
}

/** Compiles a one-file program, offline, and resolves to the executable's path. */
export async function buildGo(source: URL): Promise<string> {
  const program = join(temporaryFolder("amqp-go"), "program");
  const env = { ...process.env, GOPATH: PACKAGES, GO111MODULE: "off", ...GO_ENV };
  await promisify(execFile)("go", ["build", "-o", program, fileURLToPath(source)], { env });
  return program;
}
