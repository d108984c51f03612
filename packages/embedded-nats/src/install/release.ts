/**
 * Downloads nats-server's release archive and verifies its SHA-256. An archive with another checksum is not unpacked.
 *
 * An archive without a pinned checksum is verified against the release's SHA256SUMS, which detects a damaged download
 * but not a replaced release. `docker history --no-trunc nats:<version>-alpine` shows the checksums of the Linux
 * archives.
 */
import { createHash } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { command } from "./command.ts";
import { TESTED_VERSION } from "./version.ts";

/** A release and its archives: Node's `platform-arch` → the archive's name for it, and its sha256. */
export interface Release {
  readonly version: string;
  /** Where the archives are; the version's folder and the archive's name follow. */
  readonly base: string;
  readonly archives: Readonly<Record<string, { readonly name: string; readonly sha256?: string }>>;
}

export const RELEASE: Release = {
  version: TESTED_VERSION,
  base: "https://github.com/nats-io/nats-server/releases/download",
  archives: {
    "darwin-x64": { name: "darwin-amd64" },
    "darwin-arm64": { name: "darwin-arm64" },
    "win32-x64": { name: "windows-amd64" },
    "win32-arm64": { name: "windows-arm64" },
    "linux-x64": { name: "linux-amd64" },
    "linux-arm64": { name: "linux-arm64" },
    "linux-arm": { name: "linux-arm7" },
    "linux-s390x": { name: "linux-s390x" },
    "linux-ppc64": { name: "linux-ppc64le" },
  },
};

/**
 * Fetches, checks and unpacks the release for `machine` (`linux-x64`) into `folder`.
 * @returns the path of the binary in it
 */
export async function fetchRelease(
  release: Release,
  machine: string,
  folder: string,
  tell: (line: string) => void,
): Promise<string> {
  const archive = release.archives[machine];
  if (archive === undefined) throw new Error(`no archive is pinned for ${machine}`);
  const stem = `nats-server-v${release.version}-${archive.name}`;
  const isZip = archive.name.startsWith("windows-");
  const file = `${stem}.${isZip ? "zip" : "tar.gz"}`;
  const base = `${release.base}/v${release.version}`;
  const address = `${base}/${file}`;
  const origin = archive.sha256 === undefined ? "published in SHA256SUMS" : "pinned";
  tell(`fetching nats-server ${release.version} from ${address}, checksum ${origin}`);
  const expected = archive.sha256 ?? (await publishedChecksum(`${base}/SHA256SUMS`, file));
  const bytes = await download(address);
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  if (sha256 !== expected) throw new Error(`${address} has the sha256 ${sha256}, ${origin} is ${expected}`);
  const binary = isZip ? join(folder, "nats-server.exe") : join(folder, stem, "nats-server");
  if (isZip) {
    const content = (await import("fflate")).unzipSync(bytes)[`${stem}/nats-server.exe`];
    if (content !== undefined) writeFileSync(binary, content);
  } else {
    writeFileSync(join(folder, file), bytes);
    await command("tar", ["-xzf", file], { cwd: folder });
  }
  if (!existsSync(binary)) throw new Error(`${address} holds no nats-server`);
  return binary;
}

async function publishedChecksum(address: string, file: string): Promise<string> {
  const lines = (await download(address)).toString().matchAll(/^([0-9a-f]{64}) [ *](\S+)/gm);
  const [, sha256] = [...lines].find(([, , name]) => name === file) ?? [];
  if (sha256 === undefined) throw new Error(`${address} has no checksum for ${file}`);
  return sha256;
}

/** Node's own `fetch` ignores HTTPS_PROXY, HTTP_PROXY and NO_PROXY unless the whole process is started with a flag. */
async function download(address: string): Promise<Buffer> {
  const { EnvHttpProxyAgent, fetch } = await import("undici");
  const dispatcher = new EnvHttpProxyAgent({ proxyTunnel: true });
  try {
    const signal = AbortSignal.timeout(120_000);
    const response = await fetch(address, { dispatcher, signal }).catch((error: unknown) => {
      const cause = error instanceof Error && error.cause instanceof Error ? error.cause.message : String(error);
      throw new Error(`${address} cannot be fetched (${cause})`);
    });
    if (!response.ok) throw new Error(`${address} answers ${response.status}`);
    return Buffer.from(await response.arrayBuffer());
  } finally {
    await dispatcher.destroy();
  }
}
