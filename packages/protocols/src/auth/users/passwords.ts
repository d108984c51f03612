/**
 * Password hashes in RabbitMQ's format, so that users can move in both directions: base64 of salt and digest(salt,
 * password).
 */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";

const SALT_BYTES = 4;
const ALGORITHM_BY_DIGEST_BYTES: Readonly<Record<number, string>> = { 16: "md5", 32: "sha256", 64: "sha512" };

export function hashPassword(password: string): string {
  return salted("sha256", randomBytes(SALT_BYTES), password).toString("base64");
}

/** Recognises the algorithm of a password hash. Undefined if the text is not a hash. */
export function algorithmOf(hash: string): string | undefined {
  if (!/^[A-Za-z0-9+/]+=*$/.test(hash)) return undefined;
  return ALGORITHM_BY_DIGEST_BYTES[Buffer.from(hash, "base64").length - SALT_BYTES];
}

/** Whether the hash is that of the password. An empty password or hash matches nothing. */
export function matchesPassword(hash: string, password: string): boolean {
  const algorithm = algorithmOf(hash);
  if (algorithm === undefined || password === "") return false;
  const stored = Buffer.from(hash, "base64");
  return timingSafeEqual(stored, salted(algorithm, stored.subarray(0, SALT_BYTES), password));
}

function salted(algorithm: string, salt: Buffer, password: string): Buffer {
  return Buffer.concat([salt, createHash(algorithm).update(salt).update(password).digest()]);
}
