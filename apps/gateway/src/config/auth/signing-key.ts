/** Reads a value of `auth_oauth2.signing_keys`. It can hold a secret, so no message quotes it. */
import { createPublicKey } from "node:crypto";
import { resolve } from "node:path";
import type { SigningKey } from "@amqp/broker";
import type { Given } from "../sources/gather.ts";
import { bad } from "../sources/values.ts";

/** The value is a file's path, a public key in PEM, or a JSON Web Key, also in UAA's spelling. @throws BadSetting */
export function readSigningKey(given: Given): SigningKey {
  const { text } = given;
  if (!/^\s*\{|"kty"|-----BEGIN /.test(text)) return resolve(text);
  try {
    if (!text.includes("{")) return { ...createPublicKey(text).export({ format: "jwk" }) };
    const { value, ...key } = JSON.parse(text);
    if (typeof key.alg === "string") key.alg = key.alg.replace(/^HMACSHA/, "HS").replace(/^SHA(\d+)withRSA$/, "RS$1");
    return key.kty === "MAC" ? { ...key, kty: "oct", k: Buffer.from(value, "utf8").toString("base64url") } : key;
  } catch {
    throw bad(given, "is not a key", { instead: "name a PEM file, or write a JSON Web Key" });
  }
}
