/**
 * An issuer's public keys: a JSON Web Key Set from a URL or a file. It is reloaded when it is old, or when a token names an
 * unknown key (rotation).
 */
import { readFile, stat } from "node:fs/promises";
import type { JWTVerifyGetKey } from "jose";
import type { Log } from "../logger.ts";

/** Keys from a URL are fetched again at this age. */
const MAX_KEY_AGE_MS = 10 * 60_000;
/** The minimum time between fetches caused by unknown keys, since any client can name any key. */
const FETCH_COOLDOWN_MS = 10_000;
/** Shorter than the handshake's timeout. */
const FETCH_TIMEOUT_MS = 5_000;
/** The minimum time between checks of the key file. */
const FILE_POLL_INTERVAL_MS = 1_000;

export interface KeysOptions {
  readonly log: Log;
  /** Milliseconds between two fetches that unknown keys ask for; 10,000 by default. */
  readonly cooldown?: number;
}

/**
 * Opens a key set and reads it once. Rejects with one line that names the remedy where it cannot be read (HIP §5).
 * @param source an `https:` URL (`http:` too: for networks that are trusted), or a file's path
 */
export function openKeys(source: string, options: KeysOptions): Promise<JWTVerifyGetKey> {
  return /^https?:/i.test(source) ? remoteKeys(source, options) : fileKeys(source, options);
}

/** The URL of the key set that an issuer's OpenID configuration names. Rejects as {@link openKeys} does. */
export async function discoverKeys(issuer: string): Promise<string> {
  const source = `${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`;
  try {
    const response = await fetch(source, { redirect: "error", signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) });
    if (!response.ok) throw new Error(`status ${response.status}`);
    const url = new URL(((await response.json()) as { readonly jwks_uri: string }).jwks_uri);
    // Keys that can be altered in transit cannot be trusted.
    if (url.protocol === "https:" || url.origin === new URL(issuer).origin) return url.href;
    throw new Error("its jwks_uri is not an https URL");
  } catch (error) {
    throw unreadable(source, error, "start the issuer, or correct its URL");
  }
}

async function remoteKeys(
  source: string,
  { log, cooldown = FETCH_COOLDOWN_MS }: KeysOptions,
): Promise<JWTVerifyGetKey> {
  const url = new URL(source);
  // A fetch error would reveal the login.
  if (url.username !== "" || url.password !== "") {
    throw new Error("the key set's URL must not contain a login: correct AMQP_JWT_JWKS");
  }
  const { createRemoteJWKSet, errors } = await import("jose");
  // Reloads are scheduled below: jose would discard old keys during an outage, and repeat a failed fetch for every token.
  const keys = createRemoteJWKSet(url, {
    cacheMaxAge: Number.POSITIVE_INFINITY,
    cooldownDuration: Number.POSITIVE_INFINITY,
    timeoutDuration: FETCH_TIMEOUT_MS,
  });
  try {
    await keys.reload();
  } catch (error) {
    throw unreadable(source, error, "start the issuer, or correct the URL");
  }
  let loadedAt = Date.now();
  let triedAt = loadedAt;
  let reloading = Promise.resolve();
  const reload = (): Promise<void> => {
    if (Date.now() - triedAt < cooldown) return reloading;
    triedAt = Date.now();
    reloading = keys.reload().then(
      () => {
        loadedAt = Date.now();
      },
      (error: unknown) => warnOfStaleKeys(log, error),
    );
    return reloading;
  };
  return async (header, token) => {
    if (Date.now() - loadedAt >= MAX_KEY_AGE_MS) await reload();
    try {
      return await keys(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await reload();
      return await keys(header, token);
    }
  };
}

async function fileKeys(
  path: string,
  { log, cooldown = FILE_POLL_INTERVAL_MS }: KeysOptions,
): Promise<JWTVerifyGetKey> {
  const { createLocalJWKSet } = await import("jose");
  const read = async (): Promise<JWTVerifyGetKey> => createLocalJWKSet(JSON.parse(await readFile(path, "utf8")));
  const fileVersion = async (): Promise<string> => {
    const { mtimeMs, size, ino } = await stat(path);
    return `${mtimeMs} ${size} ${ino}`;
  };
  let keys: JWTVerifyGetKey;
  let seen: string;
  try {
    seen = await fileVersion();
    keys = await read();
  } catch (error) {
    throw unreadable(path, error, "write a JSON Web Key Set there, or correct the path");
  }
  let polledAt = Date.now();
  return async (header, token) => {
    if (Date.now() - polledAt >= Math.min(FILE_POLL_INTERVAL_MS, cooldown)) {
      polledAt = Date.now();
      try {
        const present = await fileVersion();
        if (present !== seen) {
          keys = await read();
          seen = present;
          log.info({}, "the key set was read again");
        }
      } catch (error) {
        // Half written, or absent for a moment: the known keys stay until it can be read.
        warnOfStaleKeys(log, error);
      }
    }
    return keys(header, token);
  };
}

function warnOfStaleKeys(log: Log, error: unknown): void {
  log.warn({}, `cannot reload the key set, keeping the known keys: ${messageOf(error)}`);
}

function unreadable(source: string, error: unknown, remedy: string): Error {
  return new Error(`the key set ${source} cannot be read (${messageOf(error)}): ${remedy}`, {
    cause: error,
  });
}

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { cause } = error;
  return cause instanceof Error && cause.message !== "" ? `${error.message}: ${cause.message}` : error.message;
}
