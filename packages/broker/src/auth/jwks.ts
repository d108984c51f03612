/**
 * The public keys of an issuer: a JSON Web Key Set behind a URL or in a file, fetched again when it is old or when a
 * token names a key that is not in it (rotation).
 *
 * Used by: open, for jwt. Separate because where keys come from, how long they are cached and how often an unknown key causes
 * a fetch has nothing to do with what a token says.
 */
import { readFile, stat } from "node:fs/promises";
import type { JWTVerifyGetKey } from "jose";
import type { Log } from "../logger.ts";

/** Milliseconds after which keys behind a URL are fetched again. */
const AGE = 10 * 60_000;
/** Milliseconds between two fetches that unknown keys ask for: any client can name any key. */
const COOLDOWN = 10_000;
/** Milliseconds that one fetch may take; below the time of a handshake. */
const FETCH = 5_000;
/** Milliseconds between two looks at the file. */
const LOOK = 1_000;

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

async function remoteKeys(source: string, { log, cooldown = COOLDOWN }: KeysOptions): Promise<JWTVerifyGetKey> {
  const url = new URL(source);
  // An error of fetch would show it.
  if (url.username !== "" || url.password !== "") {
    throw new Error("the key set's URL must not contain a login: correct AMQP_JWT_JWKS");
  }
  const { createRemoteJWKSet, errors } = await import("jose");
  // Reloads are scheduled below: jose would discard old keys during an outage, and repeat a failed fetch for every token.
  const keys = createRemoteJWKSet(url, {
    cacheMaxAge: Number.POSITIVE_INFINITY,
    cooldownDuration: Number.POSITIVE_INFINITY,
    timeoutDuration: FETCH,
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
    if (Date.now() - loadedAt >= AGE) await reload();
    try {
      return await keys(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await reload();
      return await keys(header, token);
    }
  };
}

async function fileKeys(path: string, { log, cooldown = LOOK }: KeysOptions): Promise<JWTVerifyGetKey> {
  const { createLocalJWKSet } = await import("jose");
  const read = async (): Promise<JWTVerifyGetKey> => createLocalJWKSet(JSON.parse(await readFile(path, "utf8")));
  const look = async (): Promise<string> => {
    const { mtimeMs, size, ino } = await stat(path);
    return `${mtimeMs} ${size} ${ino}`;
  };
  let keys: JWTVerifyGetKey;
  let seen: string;
  try {
    seen = await look();
    keys = await read();
  } catch (error) {
    throw unreadable(path, error, "write a JSON Web Key Set there, or correct the path");
  }
  let looked = Date.now();
  return async (header, token) => {
    if (Date.now() - looked >= Math.min(LOOK, cooldown)) {
      looked = Date.now();
      try {
        const present = await look();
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
