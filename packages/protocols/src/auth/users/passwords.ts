/**
 * Password hashes in RabbitMQ's format, so that users can move in both directions: base64 of salt and digest(salt,
 * password). The length tells the algorithm.
 *
 * PBKDF2 takes a tenth of a second or more by design. A login therefore computes it off the event loop, and its results
 * are cached. A result never becomes outdated, because it is cached for the hash and not for the user.
 */
import { createHash, createHmac, pbkdf2, pbkdf2Sync, randomBytes, timingSafeEqual } from "node:crypto";
import { promisify } from "node:util";
import { Cache, KeyedMutex } from "@amqp/util";

const PBKDF2 = "pbkdf2_sha256";
/** The iterations, the length of the key and the digest. The hash stores none of them. */
const PBKDF2_PARAMETERS = [600_000, 32, "sha256"] as const;
const ALGORITHM_BY_BYTES: Readonly<Record<number, string>> = { 20: "md5", 36: "sha256", 48: PBKDF2, 68: "sha512" };
const MAX_CACHED_RESULTS = 10_000;

const results: Cache<boolean> = new Cache(MAX_CACHED_RESULTS);
/** Keeps the passwords out of the keys of {@link results}. */
const cacheSecret: Buffer = randomBytes(32);
/** Guesses at one user's password occupy one thread, and clients that reconnect together share one result. */
const deriving: KeyedMutex = new KeyedMutex();

/** Hashes with SHA-256, unless the password replaces a PBKDF2 hash, which must not become weaker. */
export function hashPassword(password: string, replaced: string = ""): string {
  const algorithm = isSlowHash(replaced) ? PBKDF2 : "sha256";
  const salt = randomBytes(saltBytesOf(algorithm));
  return Buffer.concat([salt, digest(algorithm, salt, password)]).toString("base64");
}

/** Recognises the algorithm of a password hash. Undefined if the text is not a hash. */
export function algorithmOf(hash: string): string | undefined {
  if (!/^[A-Za-z0-9+/]+=*$/.test(hash)) return undefined;
  return ALGORITHM_BY_BYTES[Buffer.from(hash, "base64").length];
}

/** Whether {@link matchesPassword} may block the process for this hash. */
export function isSlowHash(hash: string): boolean {
  return algorithmOf(hash) === PBKDF2;
}

/** Whether the hash is that of the password. An empty password or hash matches nothing. */
export function matchesPassword(hash: string, password: string): boolean {
  const algorithm = algorithmOf(hash);
  if (algorithm === undefined || password === "") return false;
  const { salt, expected } = split(hash, algorithm);
  const compare = (): boolean => timingSafeEqual(expected, digest(algorithm, salt, password));
  if (algorithm !== PBKDF2) return compare();
  const key = cacheKeyOf(hash, password);
  return results.get(key) ?? remember(key, compare());
}

/** Like {@link matchesPassword}, but never blocks the process. */
export async function verifyPassword(hash: string, password: string): Promise<boolean> {
  if (!isSlowHash(hash) || password === "") return matchesPassword(hash, password);
  const { salt, expected } = split(hash, PBKDF2);
  const key = cacheKeyOf(hash, password);
  const derive = async (): Promise<boolean> =>
    remember(key, timingSafeEqual(expected, await promisify(pbkdf2)(password, salt, ...PBKDF2_PARAMETERS)));
  return results.get(key) ?? (await deriving.run(hash, async () => results.get(key) ?? (await derive())));
}

function saltBytesOf(algorithm: string): number {
  return algorithm === PBKDF2 ? 16 : 4;
}

function split(hash: string, algorithm: string): { readonly salt: Buffer; readonly expected: Buffer } {
  const stored = Buffer.from(hash, "base64");
  return { salt: stored.subarray(0, saltBytesOf(algorithm)), expected: stored.subarray(saltBytesOf(algorithm)) };
}

function digest(algorithm: string, salt: Buffer, password: string): Buffer {
  return algorithm === PBKDF2
    ? pbkdf2Sync(password, salt, ...PBKDF2_PARAMETERS)
    : createHash(algorithm).update(salt).update(password).digest();
}

function cacheKeyOf(hash: string, password: string): string {
  return createHmac("sha256", cacheSecret).update(`${hash} ${password}`).digest("base64");
}

function remember(key: string, isMatch: boolean): boolean {
  results.set(key, isMatch);
  return isMatch;
}
