/** Turns an OAuth 2 access token into a user with tags and rights, as RabbitMQ's plugin does. */
import type { JWTVerifyGetKey } from "jose";
import type { LoginRefused } from "../authenticator.ts";
import { type KeysOptions, openKeys } from "../jwks.ts";
import { ALGORITHMS, verify } from "../jwt.ts";
import { isSharedSecret, SHARED_SECRET_ALGORITHMS, type SigningKey, withSigningKeys } from "../signing-keys.ts";
import { scopesOfDetails } from "./authorization-details.ts";
import { toScopes } from "./scopes.ts";
import type { User } from "./user.ts";

/** Which OAuth 2 tokens are accepted beside the stored users, and where their scopes are. */
export interface OAuthOptions {
  /** Must be among a token's audiences. */
  readonly resourceServerId: string;
  /** The entries of this type in the claim `authorization_details` give scopes too. */
  readonly resourceServerType?: string | undefined;
  /** The issuer's key set, as a URL or a file's path. Absent: the one that the issuer's OpenID configuration names. */
  readonly keys?: string | undefined;
  /** The URL of an OpenID issuer. */
  readonly issuer?: string | undefined;
  /** The URL of its OpenID configuration, if that is not at the usual path. */
  readonly discoveryUrl?: string | undefined;
  /** A PEM file with the CAs that are trusted for these URLs, instead of the system's. */
  readonly caFile?: string | undefined;
  /** The most intermediate certificates in the issuer's chain. */
  readonly depth?: number | undefined;
  /** Fixed keys, by their ids. Only these can be shared secrets. */
  readonly signingKeys?: Readonly<Record<string, SigningKey>> | undefined;
  /** The id of the key for tokens that name none. */
  readonly defaultKey?: string | undefined;
  /** Further resource servers. A token's audience chooses one. */
  readonly others?: readonly OAuthOptions[] | undefined;
  /** Stored users cannot log in. */
  readonly isExclusive?: boolean | undefined;
  /** A token only names a stored user, whose tags and rights apply instead of its scopes. */
  readonly hasStoredRights?: boolean | undefined;
  readonly algorithms?: readonly string[] | undefined;
  /** Whether the audience is verified; true by default. */
  readonly verifiesAudience?: boolean | undefined;
  /** The default is the resource server's id and a dot. */
  readonly scopePrefix?: string | undefined;
  /** Further claims with scopes, as paths such as `realm_access.roles`. */
  readonly scopeClaims?: readonly string[] | undefined;
  readonly scopeAliases?: Readonly<Record<string, readonly string[]>> | undefined;
  /** The first of these claims that a token has names its user. By default `sub` and `client_id`. */
  readonly usernameClaims?: readonly string[] | undefined;
}

export interface Bearer {
  readonly record: User;
  /** Milliseconds since the epoch. */
  readonly expiresAt: number;
}

export type ReadToken = (token: string) => Promise<Bearer | LoginRefused>;

/** Keycloak's requesting party tokens have their scopes in the second place. */
const SCOPE_CLAIMS = ["scope", "authorization.permissions.scopes"];
/** RabbitMQ's name for the bearer of a token that names no user. */
const NAMELESS = "unknown";
const MAX_SCOPES = 2_048;

/** Whether a password has the form of a JSON Web Token. */
export function isToken(password: string): boolean {
  return /^[\w-]+\.[\w-]+\.[\w-]+$/.test(password);
}

/** The URL of the issuer's OpenID configuration. */
export function discoveryUrlOf({
  issuer,
  discoveryUrl,
}: Pick<OAuthOptions, "issuer" | "discoveryUrl">): string | undefined {
  return discoveryUrl ?? (issuer && `${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`);
}

/** Returns the function that verifies tokens. Rejects if a file cannot be read, but waits for no issuer. */
export async function openTokens(options: OAuthOptions, common: KeysOptions): Promise<ReadToken> {
  const servers = await Promise.all(
    [options, ...(options.others ?? [])].map(async (server) => {
      const { keys: source = discoveryUrlOf(server), caFile, depth, signingKeys = {}, defaultKey } = server;
      const how = { ...common, caFile, depth, isOptional: true, isDiscovery: server.keys === undefined };
      const keys = source === undefined ? undefined : await openKeys(source, how);
      return { ...server, read: tokenReader(await withSigningKeys(keys, signingKeys, defaultKey), server) };
    }),
  );
  const { decodeJwt } = await import("jose");
  return async (token) => {
    let audiences: readonly unknown[];
    try {
      audiences = [decodeJwt(token).aud].flat();
    } catch {
      return { refused: "the token is malformed" };
    }
    const named = servers.filter(({ resourceServerId }) => audiences.includes(resourceServerId));
    const [server, second] =
      named.length > 0 ? named : servers.filter(({ verifiesAudience }) => verifiesAudience === false);
    if (server === undefined || second !== undefined)
      return { refused: 'the claim "aud" must name exactly one resource server' };
    return await server.read(token);
  };
}

export function tokenReader(keys: JWTVerifyGetKey, options: OAuthOptions): ReadToken {
  const { resourceServerId: id, scopePrefix = `${id}.`, scopeClaims = [], scopeAliases = {} } = options;
  const { resourceServerType: type, signingKeys = {} } = options;
  const rules = {
    // As in RabbitMQ, the keys alone identify the issuer: some write another URL into their tokens.
    audience: options.verifiesAudience === false ? undefined : [id],
    algorithms: options.algorithms,
    supported: [...ALGORITHMS, ...(Object.values(signingKeys).some(isSharedSecret) ? SHARED_SECRET_ALGORITHMS : [])],
    requiredClaims: ["exp"],
  };
  // As in RabbitMQ 4.2, chosen claims have no fallback: a client's id in `sub` could equal a stored user's name.
  const usernameClaims = options.usernameClaims?.length ? options.usernameClaims : ["sub", "client_id"];
  return async (token) => {
    const verified = await verify(token, keys, rules);
    if ("refused" in verified) return verified;
    const { claims, expiresAt } = verified;
    const names = usernameClaims.map((claim) => claims[claim]);
    const name = names.find((each): each is string => typeof each === "string" && each !== "") ?? NAMELESS;
    const claimed = new Set([...SCOPE_CLAIMS, ...scopeClaims].flatMap((path) => scopesAt(claims, path.split("."), id)));
    const aliased = [...claimed].map((scope) => (Object.hasOwn(scopeAliases, scope) && scopeAliases[scope]) || []);
    const detailed = type ? scopesOfDetails(claims.authorization_details, type, id) : [];
    const scopes = distinctScopes([claimed, ...aliased, detailed], scopePrefix);
    if (scopes === undefined) return { refused: `the token has more than ${MAX_SCOPES} scopes` };
    const tags = scopes.flatMap((scope) => /^tag:(.+)$/.exec(scope)?.[1] ?? []).sort();
    return { record: { name, passwordHash: "", tags, permissions: [], scopes: toScopes(scopes, claims) }, expiresAt };
  };
}

/** Returns each scope with the prefix once, without the prefix. Returns undefined as soon as they exceed the limit. */
function distinctScopes(lists: readonly Iterable<string>[], prefix: string): readonly string[] | undefined {
  const scopes: Set<string> = new Set();
  for (const list of lists)
    for (const scope of list) {
      if (scope.startsWith(prefix)) scopes.add(scope.slice(prefix.length));
      if (scopes.size > MAX_SCOPES) return undefined;
    }
  return [...scopes];
}

/** At the end of the path is a list, a text with blanks, or a table of these by resource server. */
function scopesAt(value: unknown, path: readonly string[], id: string): readonly string[] {
  const [step, ...rest] = path;
  if (Array.isArray(value))
    return value.flatMap((each) => (step === undefined && typeof each === "string" ? each : scopesAt(each, path, id)));
  if (typeof value === "string") return step === undefined ? value.split(" ") : [];
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, step ?? id)) return [];
  const found = scopesAt((value as Readonly<Record<string, unknown>>)[step ?? id], rest, id);
  return step === undefined ? found.map((scope) => `${id}.${scope}`) : found;
}
