/** Reads the client certificates that are accepted whoever has signed them. */

import { X509Certificate } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { NamedFile } from "@amqp/admin/util";
import { decodeText } from "@amqp/core/ports";
import type { TlsConfig } from "../config/listeners/tls-config.ts";
import { listingOf } from "./trust-provider.ts";

interface Trusted {
  readonly trustedFingerprints: readonly string[];
  readonly warnings: readonly string[];
}

/**
 * Lists the files of the trust store.
 * Empty if the folder cannot be read. Names with a leading dot are left out, as Kubernetes mounts its own under them.
 */
export async function trustStoreFiles({ path }: NamedFile): Promise<readonly string[]> {
  const names = await readdir(path).catch(() => []);
  return names
    .filter((name) => !name.startsWith("."))
    .sort()
    .map((name) => join(path, name));
}

/**
 * Reads the trusted certificates of the folder and the provider. Never rejects: a failed reload would keep a removed
 * certificate trusted.
 */
export async function readTrustStore({ trustStore, trustProvider }: TlsConfig): Promise<Trusted | undefined> {
  const own = trustStore && (await readFolder(trustStore));
  if (trustProvider === undefined) return own;
  const { fingerprints } = await listingOf(trustProvider);
  return {
    trustedFingerprints: [...(own?.trustedFingerprints ?? []), ...fingerprints.values()],
    warnings: own?.warnings ?? [],
  };
}

async function readFolder(folder: NamedFile): Promise<Trusted> {
  const paths = await trustStoreFiles(folder);
  const trustedFingerprints: string[] = [];
  const warnings = paths.length === 0 ? [`the folder ${folder.path} of ${folder.from} is empty or cannot be read`] : [];
  for (const path of paths) {
    try {
      const bytes = await readFile(path);
      // A certificate in DER, which is no text, begins with the tag of a sequence.
      trustedFingerprints.push(new X509Certificate(bytes[0] === 0x30 ? bytes : decodeText(bytes)).fingerprint256);
    } catch {
      warnings.push(`the file ${path} of ${folder.from} cannot be read or holds no certificate`);
    }
  }
  return { trustedFingerprints, warnings };
}
