// Which signatures the configured keys accept. An HMAC needs a key that was configured as a shared secret.

import { createPublicKey, createSecretKey, type KeyObject } from "node:crypto";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { withSigningKeys } from "../../src/auth/signing-keys.ts";
import { type OAuthOptions, tokenReader } from "../../src/auth/users/oauth.ts";
import { type Signing, signing, token } from "../auth/issuer.ts";

const pair = await signing("public", "RS256");
const publicPem = String(createPublicKey({ key: pair.jwk, format: "jwk" }).export({ type: "spki", format: "pem" }));
const oct = { kty: "oct", k: Buffer.from("secret").toString("base64url") };
const signingKeys = { shared: oct, pinned: { ...oct, alg: "HS512" }, public: { ...pair.jwk, alg: undefined } };

function hmac(kid: string | undefined, secret: string = "secret", alg: string = "HS256"): Signing {
  return fake({ kid: kid as string, alg, key: createSecretKey(secret, "utf8") });
}

it.each<[string, boolean, Signing, Partial<OAuthOptions>?]>([
  ["the shared secret", true, hmac("shared")],
  ["another secret", false, hmac("shared", "guess")],
  ["the default key", true, hmac(undefined), { defaultKey: "shared" }],
  ["no key's id", false, hmac(undefined)],
  ["the algorithm of its key", true, hmac("pinned", "secret", "HS512")],
  ["another algorithm than its key's", false, hmac("pinned")],
  ["an algorithm that is not listed", false, hmac("shared"), { algorithms: ["HS512", "RS256"] }],
  ["a private key beside shared secrets", true, pair],
  ["a private key and the id of a secret", false, { ...pair, kid: "shared" }],
  ["a public key as its secret", false, hmac("public", publicPem)],
  ["the shared secret and the id of a public key", false, hmac("public")],
  ["a secret that the issuer serves", false, hmac("served")],
  ["a served secret and a listed HS256", false, hmac("served"), { signingKeys: {}, algorithms: ["HS256"] }],
])("a token signed with %s is accepted: %s", async (_, isAccepted, signer, more) => {
  const options = { resourceServerId: "amqp", signingKeys, ...more };
  const served = (): KeyObject => createSecretKey("secret", "utf8");
  const keys = await withSigningKeys(served, options.signingKeys ?? {}, options.defaultKey);
  expect("record" in (await tokenReader(keys, options)(await token(signer)))).toBe(isAccepted);
});

it.each([{ kty: "oct", k: "" }, { kty: "oct" }, { kty: "hunter2" }])("%j is no key, and is not quoted", async (key) => {
  await expect(withSigningKeys(undefined, { a: key }, undefined)).rejects.toThrow(
    /^the signing key a is not valid[^2]*$/,
  );
});
