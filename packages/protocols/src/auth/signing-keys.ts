/**
 * The signing keys that the operator has configured, by their ids. A token with an HMAC signature is checked only
 * against a shared secret among them: never against a public key, and never against a key that an issuer serves.
 */

import { createPublicKey, createSecretKey, type KeyObject } from "node:crypto";
import { readText } from "@amqp/core/ports";
import type { JWTVerifyGetKey } from "jose";
import { unreadable } from "./jwks.ts";

/** The path of a PEM file with a public key, or a JSON Web Key. A key whose `kty` is `oct` is a shared secret. */
export type SigningKey = string | Readonly<Record<string, unknown>>;

export const SHARED_SECRET_ALGORITHMS: readonly string[] = ["HS256", "HS384", "HS512"];

export function isSharedSecret(key: SigningKey): boolean {
  return typeof key !== "string" && key.kty === "oct";
}

/**
 * Adds these keys to an issuer's. `defaultId` stands for a token without an id. Rejects with a remedy if a key cannot
 * be read.
 */
export async function withSigningKeys(
  others: JWTVerifyGetKey | undefined,
  configured: Readonly<Record<string, SigningKey>>,
  defaultId: string | undefined,
): Promise<JWTVerifyGetKey> {
  const fixed = new Map<string | undefined, { readonly key: KeyObject; readonly algorithm?: unknown }>();
  for (const [id, key] of Object.entries(configured))
    fixed.set(
      id,
      typeof key === "string" ? { key: await fromFile(key) } : { key: fromJwk(id, key), algorithm: key.alg },
    );
  return (header, token) => {
    const kid = header.kid ?? defaultId;
    const needsSecret = SHARED_SECRET_ALGORITHMS.includes(header.alg);
    const { key, algorithm = header.alg } = fixed.get(kid) ?? {};
    if (key === undefined) {
      if (others === undefined || needsSecret) throw new Error("it names none of the signing keys");
      return others(kid === undefined ? header : { ...header, kid }, token);
    }
    if (needsSecret !== (key.type === "secret") || algorithm !== header.alg)
      throw new Error("its algorithm is not that of its signing key");
    return key;
  };
}

async function fromFile(path: string): Promise<KeyObject> {
  try {
    return createPublicKey(await readText(path));
  } catch (error) {
    throw unreadable(path, error, "name a PEM file with a public key or a certificate");
  }
}

function fromJwk(id: string, jwk: Readonly<Record<string, unknown>>): KeyObject {
  try {
    if (!isSharedSecret(jwk)) return createPublicKey({ key: jwk, format: "jwk" });
    const secret = Buffer.from(typeof jwk.k === "string" ? jwk.k : "", "base64url");
    if (secret.length > 0) return createSecretKey(secret);
  } catch {
    // Node's message can quote a part of the key.
  }
  throw new Error(`the signing key ${id} is not valid: write a JSON Web Key with a public key or a secret`);
}
