import { copyFile, mkdir, mkdtemp, readdir, rename, rm } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { BootError, compareVersions, makeFolder } from "@amqp/util";
import { cacheFolder, thisMachine } from "../util/folders.ts";
import { fetchFromApt } from "./debian.ts";
import { fetchRelease, RELEASE } from "./release.ts";
import { askVersion, OLDEST_EMBEDDED_VERSION, TESTED_VERSION } from "./version.ts";

export { MINIMUM_VERSION } from "./version.ts";

/** A nats-server that can be used. */
export interface FoundNatsServer {
  readonly path: string;
  /** The server's version, such as `2.15.1`. */
  readonly version: string;
  /** Where it came from, for the log. */
  readonly from: string;
}

/** Where to search for a nats-server. Every option has a default. */
export interface FindOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** Receives progress messages, such as a skipped old server or the start of a download. */
  readonly tell?: (line: string) => void;
  /** Where fetched servers are kept. */
  readonly cache?: string;
  /**
   * The data folder, which keeps fetched servers if the cache cannot be created, as for a user without a home folder.
   */
  readonly dataDir?: string;
  /** Ways to fetch one, each into an empty folder; by default the release archive and apt. */
  readonly fetchers?: readonly Fetcher[];
  /** If an earlier download is outdated, the first fetcher tries again in the background, for the next search. */
  readonly refreshes?: boolean;
}

/** A way to get a nats-server from elsewhere. Throws where it cannot, with the reason. */
export interface Fetcher {
  readonly name: string;
  /** @returns the path of the binary, inside `folder` */
  fetch(folder: string, tell: (line: string) => void): Promise<string>;
}

export const FETCHERS: readonly Fetcher[] = [
  {
    name: "release archive",
    fetch: (folder, tell) => fetchRelease(RELEASE, `${process.platform}-${process.arch}`, folder, tell),
  },
  { name: "apt", fetch: fetchFromApt },
];

const EXECUTABLE: string = process.platform === "win32" ? "nats-server.exe" : "nats-server";

const REMEDY = "put one on PATH, or set NATS_SERVER_BIN to its path, or set NATS_URL to a running server";

/**
 * Finds or fetches a nats-server.
 * @throws BootError if NATS_SERVER_BIN is unusable, or with every attempt if nothing was found
 */
export async function findNatsServer(options: FindOptions = {}): Promise<FoundNatsServer> {
  const { env = process.env, tell = () => {}, fetchers = FETCHERS } = options;
  if (env.NATS_SERVER_BIN !== undefined && env.NATS_SERVER_BIN !== "") return fromVariable(env.NATS_SERVER_BIN);
  const tried: string[] = [];
  const installed = await fromPath(env.PATH ?? "", tell, tried);
  if (installed !== undefined) return installed;
  const cache = usableCache(options.cache ?? join(cacheFolder(thisMachine(env)), "nats-server"), options.dataDir);
  let found = await fromCache(cache, tried);
  const [preferred] = fetchers;
  if (found !== undefined) {
    if (options.refreshes && preferred && isOutdated(found)) void fromFetch(preferred, cache, () => undefined, []);
    return found;
  }
  for (const fetcher of fetchers) found ??= await fromFetch(fetcher, cache, tell, tried);
  if (found && isOutdated(found)) {
    const reason = tried.find((attempt) => attempt.startsWith(`${preferred?.name}: `)) ?? "no source has it";
    tell(`nats-server ${TESTED_VERSION} is not available (${reason}), so the gateway uses ${found.version} instead`);
  }
  return found ?? fail(tried);
}

function isOutdated({ version }: FoundNatsServer): boolean {
  return compareVersions(version, TESTED_VERSION) < 0;
}

function usableCache(cache: string, dataDir: string | undefined): string {
  try {
    makeFolder(cache);
    return cache;
  } catch {
    return dataDir === undefined ? cache : join(dataDir, "downloads");
  }
}

/** An explicit path has no fallback: using another server would hide the mistake. */
async function fromVariable(path: string): Promise<FoundNatsServer> {
  const asked = await askVersion(path);
  if ("version" in asked) return { path, version: asked.version, from: "NATS_SERVER_BIN" };
  throw new BootError(
    `NATS_SERVER_BIN=${path} ${asked.unusable}`,
    "correct it, or unset it to search for a nats-server",
  );
}

async function fromPath(
  path: string,
  tell: (line: string) => void,
  tried: string[],
): Promise<FoundNatsServer | undefined> {
  const before = tried.length;
  for (const folder of path.split(delimiter).filter((text) => text !== "")) {
    const candidate = join(folder, EXECUTABLE);
    const asked = await askVersion(candidate);
    if ("version" in asked) return { path: candidate, version: asked.version, from: "PATH" };
    if (asked.unusable.includes("ENOENT") || asked.unusable.includes("ENOTDIR")) continue;
    tell(`${candidate} ${asked.unusable}: skipped`);
    tried.push(`PATH: ${candidate} ${asked.unusable}`);
  }
  if (tried.length === before) tried.push("none on PATH");
  return undefined;
}

async function fromCache(cache: string, tried: string[]): Promise<FoundNatsServer | undefined> {
  const versions = await readdir(cache).catch(() => []);
  const newest = versions.filter((name) => /^\d/.test(name)).sort((a, b) => compareVersions(b, a));
  for (const name of newest) {
    const path = join(cache, name, EXECUTABLE);
    const asked = await askVersion(path);
    if ("version" in asked) return { path, version: asked.version, from: "an earlier fetch" };
  }
  tried.push(`no earlier download in ${cache}`);
  return undefined;
}

async function fromFetch(
  fetcher: Fetcher,
  cache: string,
  tell: (line: string) => void,
  tried: string[],
): Promise<FoundNatsServer | undefined> {
  let folder: string | undefined;
  try {
    // This may create the data folder, which is private.
    makeFolder(cache, 0o700);
    folder = await mkdtemp(join(cache, "fetching-"));
    const binary = await fetcher.fetch(folder, tell);
    const asked = await askVersion(binary);
    if ("unusable" in asked) throw new Error(`its nats-server ${asked.unusable}`);
    return { path: await keep(binary, folder, cache, asked.version), version: asked.version, from: fetcher.name };
  } catch (error) {
    tried.push(`${fetcher.name}: ${error instanceof Error ? error.message : String(error)}`);
  } finally {
    if (folder !== undefined) await rm(folder, { recursive: true, force: true });
  }
  return undefined;
}

/** Moves a fetched binary into the cache atomically, since another process may be fetching too. */
async function keep(binary: string, folder: string, cache: string, version: string): Promise<string> {
  const place = join(cache, version);
  const whole = join(folder, "whole");
  await mkdir(whole);
  await copyFile(binary, join(whole, EXECUTABLE));
  await rename(whole, place).catch(async (error: unknown) => {
    if (!("version" in (await askVersion(join(place, EXECUTABLE))))) throw error;
  });
  return join(place, EXECUTABLE);
}

function fail(tried: readonly string[]): never {
  throw new BootError(`no nats-server ${OLDEST_EMBEDDED_VERSION} or newer was found (${tried.join("; ")})`, REMEDY);
}
