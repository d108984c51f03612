/**
 * An issuer's public keys: a JSON Web Key Set from a URL or a file. It is reloaded when it is old, or when a token
 * names an unknown key (rotation).
 */

import { stat } from "node:fs/promises";
import type { Log } from "@amqp/core/ports";
import { readText } from "@amqp/core/ports";
import type { JSONWebKeySet, JWTVerifyGetKey } from "jose";
import { type IssuerTrust, requestJson } from "./issuer-request.ts";

/** Keys from a URL are fetched again at this age. */
const MAX_KEY_AGE_MS = 10 * 60_000;
/** The minimum time between fetches caused by unknown keys, since any client can name any key. */
const FETCH_COOLDOWN_MS = 10_000;
/** The cooldown between fetches while there are no keys yet. */
const FIRST_FETCH_COOLDOWN_MS = 1_000;
/** Shorter than the handshake's timeout. */
const FETCH_TIMEOUT_MS = 5_000;
/** The minimum time between checks of the key file. */
const FILE_POLL_INTERVAL_MS = 1_000;

/** For each issuer's URL, a function that says why its last fetch failed, and starts the next one if that is due. */
export type Issuers = Map<string, () => string | undefined>;

export interface KeysOptions extends IssuerTrust {
  readonly issuers?: Issuers;
  /** Clients have other logins too, so the start does not wait for a URL. */
  readonly isOptional?: boolean;
  /** The URL is that of an OpenID configuration, which names the key set. */
  readonly isDiscovery?: boolean;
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

async function fetchKeys(source: URL, options: KeysOptions): Promise<JSONWebKeySet> {
  const signal = AbortSignal.timeout(FETCH_TIMEOUT_MS);
  let answer = (await requestJson(source, options, signal)) as Partial<JSONWebKeySet & { jwks_uri: string }> | null;
  if (options.isDiscovery === true) {
    const url = URL.parse(answer?.jwks_uri ?? "");
    // Keys that can be altered in transit cannot be trusted.
    if (url === null || (url.protocol !== "https:" && url.origin !== source.origin))
      throw new Error("its jwks_uri is not an https URL");
    answer = (await requestJson(url, options, signal)) as typeof answer;
  }
  if (!Array.isArray(answer?.keys) || !answer.keys.some((key) => key?.kty)) throw new Error("the answer has no keys");
  return { keys: answer.keys };
}

async function remoteKeys(source: string, options: KeysOptions): Promise<JWTVerifyGetKey> {
  const { log, cooldown = FETCH_COOLDOWN_MS, caFile } = options;
  const url = new URL(source);
  // A fetch error would reveal the login.
  if (url.username !== "" || url.password !== "") {
    throw new Error("the key set's URL must not contain a login: correct AMQP_JWT_JWKS");
  }
  if (caFile !== undefined)
    await readText(caFile).catch((error: unknown) =>
      Promise.reject(unreadable(source, error, "correct the path of its CA")),
    );
  const { createLocalJWKSet, errors } = await import("jose");
  // jose's remote key set would discard old keys during an outage, and repeat a failed fetch for every token.
  let keys: JWTVerifyGetKey | undefined;
  let failure: unknown;
  let loadedAt = Number.NEGATIVE_INFINITY;
  let triedAt = Number.NEGATIVE_INFINITY;
  let reloading: Promise<void> | undefined;
  const load = async (): Promise<void> => {
    try {
      keys = createLocalJWKSet(await fetchKeys(url, options));
      loadedAt = performance.now();
      failure = undefined;
    } catch (error) {
      if (keys !== undefined) warnOfStaleKeys(log, error);
      else if (options.isOptional === true && failure === undefined)
        log.warn({}, unreadable(source, error, "its tokens are refused until it answers").message);
      failure = error;
    }
    triedAt = performance.now();
    reloading = undefined;
  };
  const reload = (): Promise<void> | undefined => {
    if (performance.now() - triedAt >= (keys === undefined ? Math.min(cooldown, FIRST_FETCH_COOLDOWN_MS) : cooldown))
      reloading ??= load();
    return reloading;
  };
  const isOld = (): boolean => performance.now() - loadedAt >= MAX_KEY_AGE_MS;
  const first = reload();
  if (options.isOptional !== true) await first;
  if (failure !== undefined) throw unreadable(source, failure, "start the issuer, or correct the URL");
  const earlier = options.issuers?.get(source);
  options.issuers?.set(source, () => {
    if (failure !== undefined || isOld()) void reload();
    return earlier?.() ?? (failure === undefined ? undefined : messageOf(failure));
  });
  return async (header, token) => {
    if (isOld()) await reload();
    if (keys === undefined) throw new Error(`the issuer's keys cannot be read (${messageOf(failure)})`);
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
  const read = async (): Promise<JWTVerifyGetKey> => createLocalJWKSet(JSON.parse(await readText(path)));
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
  let polledAt = performance.now();
  return async (header, token) => {
    if (performance.now() - polledAt >= Math.min(FILE_POLL_INTERVAL_MS, cooldown)) {
      polledAt = performance.now();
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

export function unreadable(source: string, error: unknown, remedy: string): Error {
  return new Error(`the key set ${source} cannot be read (${messageOf(error)}): ${remedy}`, {
    cause: error,
  });
}

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { cause } = error;
  return cause instanceof Error && cause.message !== ""
    ? `${error.message}: ${cause.message}`
    : error.message || `${(error as NodeJS.ErrnoException).code}`;
}
