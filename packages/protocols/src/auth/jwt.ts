/**
 * Logins by token: the password is a JSON Web Token of an OpenID Connect issuer, its organisation is the virtual host,
 * its subject the user (HIP, Security Considerations, option 2). The user name that a client sends beside it means
 * nothing.
 *
 * `jose` checks signature, algorithm, issuer, audience and times. All connections of an organisation share one virtual
 * host. Nothing of a token is logged except the names of its claims.
 */

import { type Health, type TenantScope, toTenantScope } from "@amqp/core";
import type { FrontEnd, VirtualHost } from "@amqp/core/ports";
import type { JWTPayload, JWTVerifyGetKey } from "jose";
import type { AuthenticatedUser, Authenticator, Credentials, LoginRefused } from "./authenticator.ts";
import { RefCounted, type Reference, type Resource } from "./ref-counted.ts";

/** Which tokens are accepted. */
export interface TokenRules {
  /** The value that `iss` must have. */
  readonly issuer: string;
  /** One of these must be among `aud`. */
  readonly audience: readonly string[];
  /** The claim that holds the organisation: a string of `[A-Za-z0-9_-]{1,63}`. */
  readonly orgClaim: string;
  /** Signature algorithms; by default every one of {@link ALGORITHMS}. */
  readonly algorithms?: readonly string[];
}

/**
 * The algorithms that may be allowed: asymmetric ones only. With a shared secret whoever can check a token can make
 * one, and a public key taken for such a secret accepts any token.
 */
export const ALGORITHMS = [
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
  "Ed25519",
] as const;

/** Whom a token names. */
export interface Bearer {
  readonly user: string;
  readonly namespace: TenantScope;
  /** Milliseconds since the epoch. */
  readonly expiresAt: number;
}

/** How far the issuer's clock may be ahead of ours. A token is often used in the second in which it was issued. */
const CLOCK_TOLERANCE_SECONDS = 300;

/** An absent issuer or audience is not checked. */
type Checks = { readonly [Rule in Exclude<keyof TokenRules, "orgClaim">]?: TokenRules[Rule] | undefined } & {
  readonly requiredClaims?: string[];
  /** The limit of `algorithms`. Only a caller whose keys include a configured secret widens it. */
  readonly supported?: readonly string[];
};

/**
 * Checks signature, algorithm, issuer, audience and times of a token. Resolves to its claims, or to why it is refused;
 * rejects where that is a bug.
 */
export async function verify(
  token: string,
  keys: JWTVerifyGetKey,
  { issuer, audience, supported = ALGORITHMS, algorithms = supported, requiredClaims = ["exp", "sub"] }: Checks,
): Promise<{ readonly claims: JWTPayload; readonly expiresAt: number } | { readonly refused: string }> {
  // Imported lazily, here and in jwks.ts, so that brokers without tokens start faster.
  const { compactVerify, decodeJwt, errors, UnsecuredJWT } = await import("jose");
  let claims: JWTPayload;
  try {
    await compactVerify(token, keys, {
      algorithms: algorithms.filter((name) => supported.includes(name)),
    });
    // The claims are checked without `iat`, which nothing uses and some issuers write as a text.
    const { iat: _, ...signed } = decodeJwt(token);
    const verified = UnsecuredJWT.decode(new UnsecuredJWT(signed).encode(), {
      ...(issuer !== undefined && { issuer }),
      ...(audience !== undefined && { audience: [...audience] }),
      requiredClaims,
      clockTolerance: CLOCK_TOLERANCE_SECONDS,
    });
    claims = verified.payload;
  } catch (error) {
    // Its message names a claim or an algorithm; the error itself carries the payload and stays here.
    if (error instanceof errors.JOSEError) return { refused: `${error.code}: ${error.message}` };
    return { refused: `the token cannot be checked: ${error instanceof Error ? error.message : "unknown"}` };
  }
  const expiresAt = (claims.exp ?? 0) * 1000;
  // The tolerance is for clock skew; it must not extend a token's life.
  return expiresAt <= Date.now() ? { refused: "the token has expired" } : { claims, expiresAt };
}

export class Tokens {
  readonly #keys: JWTVerifyGetKey;
  readonly #rules: TokenRules;

  constructor(keys: JWTVerifyGetKey, rules: TokenRules) {
    this.#keys = keys;
    this.#rules = rules;
  }

  /** Resolves to the bearer, or to why the token is refused; rejects where that is a bug. */
  async read(token: string): Promise<Bearer | { readonly refused: string }> {
    const verified = await verify(token, this.#keys, this.#rules);
    return "refused" in verified ? verified : this.#toBearer(verified.claims, verified.expiresAt);
  }

  #toBearer(claims: JWTPayload, expiresAt: number): Bearer | { readonly refused: string } {
    const { sub } = claims;
    const { orgClaim } = this.#rules;
    if (typeof sub !== "string" || sub === "") return { refused: "the claim sub names no user" };
    const org = Object.hasOwn(claims, orgClaim) ? claims[orgClaim] : undefined;
    const namespace = toTenantScope(org);
    if (namespace === undefined) {
      return { refused: `the claim ${orgClaim} is ${org === undefined ? "missing" : "not a valid organization name"}` };
    }
    return { user: sub, namespace, expiresAt };
  }
}

/** An organisation's virtual host. */
export interface Tenant extends Resource {
  readonly virtualHost: VirtualHost;
}

/** Milliseconds for which a virtual host stays open after its last connection. */
export const TENANT_LINGER_MS = 30_000;

export class JwtAuthenticator implements Authenticator {
  readonly #tokens: Tokens;
  readonly #open: (namespace: TenantScope) => Promise<Tenant>;
  readonly #health: Health;
  readonly #tenants: RefCounted<Tenant> = new RefCounted<Tenant>(TENANT_LINGER_MS);

  /** `open` opens the virtual host of an organisation; `health` is that of NATS, whichever tenants there are. */
  constructor(tokens: Tokens, open: (namespace: TenantScope) => Promise<Tenant>, health: Health) {
    this.#tokens = tokens;
    this.#open = open;
    this.#health = health;
  }

  async authenticate({ password }: Credentials): Promise<AuthenticatedUser | LoginRefused> {
    const bearer = await this.#tokens.read(password);
    if ("refused" in bearer) return bearer;
    const { user, namespace, expiresAt } = bearer;
    const { resource, leave } = await this.use(namespace);
    return {
      virtualHost: resource.virtualHost,
      user,
      vhosts: [namespace.org],
      expiresAt,
      renew: (secret) => this.#renew(bearer, secret),
      leave,
    };
  }

  /** An organisation's virtual host, without a login. */
  use(namespace: TenantScope): Promise<Reference<Tenant>> {
    return this.#tenants.use(namespace.org, () => this.#open(namespace));
  }

  /** The organisations whose virtual hosts are open. */
  get organisations(): readonly string[] {
    return this.#tenants.keys;
  }

  /** A fresh token of the same user in the same organisation: a connection does not change hands. */
  async #renew(bearer: Bearer, secret: string): Promise<{ readonly expiresAt: number } | LoginRefused> {
    const fresh = await this.#tokens.read(secret);
    if ("refused" in fresh) return fresh;
    if (fresh.namespace.org !== bearer.namespace.org)
      return { refused: "the new token belongs to another organization" };
    if (fresh.user !== bearer.user) return { refused: "the new token belongs to another user" };
    return { expiresAt: fresh.expiresAt };
  }

  join(frontEnd: FrontEnd): void {
    this.#health.join(frontEnd);
  }

  leave(frontEnd: FrontEnd): void {
    this.#health.leave(frontEnd);
  }

  /** After the connections are closed: closes every virtual host. */
  async close(): Promise<void> {
    await this.#tenants.close();
  }
}
