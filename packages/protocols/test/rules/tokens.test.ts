// Which OAuth 2 tokens log in, as whom, and what their scopes permit.
import { createLocalJWKSet } from "jose";
import { expect, it } from "vitest";
import { scopesOfDetails } from "../../src/auth/users/authorization-details.ts";
import { type OAuthOptions, tokenReader } from "../../src/auth/users/oauth.ts";
import { toScopes } from "../../src/auth/users/scopes.ts";
import { now, signing, token } from "../auth/issuer.ts";

const key = await signing("k");

/** The user, its tags, and `reads` if it may read a queue. */
async function outcomeOf(claims: object, options: Partial<OAuthOptions> = {}): Promise<string> {
  const read = tokenReader(createLocalJWKSet({ keys: [key.jwk] }), { resourceServerId: "mq", ...options });
  const bearer = await read(await token(key, { aud: "mq", ...claims }));
  if ("refused" in bearer) return "refused";
  const { name, tags, scopes } = bearer.record;
  return [name, ...tags, ...(scopes?.permit("read", "/", "q") ? ["reads"] : [])].join(" ");
}

it.each<[object, string, Partial<OAuthOptions>?]>([
  [{ scope: "mq.read:*/* mq.tag:monitoring" }, "ada monitoring reads"],
  [{ scope: "read:*/* tag:administrator" }, "ada"],
  [{ scope: "db.read:*/* db.tag:administrator" }, "ada"],
  [{ scope: "read:*/*" }, "ada reads", { scopePrefix: "" }],
  [{ scope: ["api://read:*/*", "mq.tag:administrator"] }, "ada reads", { scopePrefix: "api://" }],
  [{ roles: ["mq.read:*/*"] }, "ada"],
  [{ realm: { roles: ["mq.read:*/*"] } }, "ada reads", { scopeClaims: ["realm.roles"] }],
  [{ roles: { mq: "read:*/*", db: "tag:administrator" } }, "ada reads", { scopeClaims: ["roles"] }],
  [{ authorization: { permissions: [{ scopes: ["mq.read:*/*"] }] } }, "ada reads"],
  [{ scope: "reader constructor" }, "ada reads", { scopeAliases: { reader: ["mq.read:*/*"] } }],
  [{ aud: "db" }, "refused"],
  [{ aud: undefined }, "refused"],
  [{ aud: ["db", "mq"] }, "ada"],
  [{ aud: "db" }, "ada", { verifiesAudience: false }],
  [{}, "refused", { algorithms: ["RS256"] }],
  [{ exp: undefined }, "refused"],
  [{ iat: "1798693667" }, "ada"],
  [{ mail: "a@b", nick: "" }, "a@b", { usernameClaims: ["nick", "mail"] }],
  [{ sub: undefined, client_id: "app" }, "app"],
  [{ sub: undefined }, "unknown"],
  [{ sub: "admin" }, "unknown", { usernameClaims: ["mail"] }],
  [{ sub: undefined, client_id: "admin", mail: 1 }, "unknown", { usernameClaims: ["mail"] }],
  [{}, "ada", { usernameClaims: ["mail", "sub"] }],
  [{}, "ada", { usernameClaims: [] }],
])("a token with %j gives %s", async (claims, outcome, options) => {
  expect(await outcomeOf(claims, options)).toBe(outcome);
});

it.each([
  ["nbf", 299, "ada"],
  ["nbf", 400, "refused"],
  ["exp", -1, "refused"],
])("a token with %s in %i seconds gives %s", async (claim, seconds, outcome) => {
  expect(await outcomeOf({ [claim]: now() + seconds })).toBe(outcome);
});

const readScopes = (count: number): string[] => Array.from({ length: count }, (_, at) => `mq.read:*/q${at || ""}`);
const ROLES = [..."abcdefghijk"];

it.each<[string, readonly string[], number, string]>([
  ["roles with the same scopes", ROLES, 200, "ada reads"],
  ["a repeated role", Array(5_000).fill("a"), 200, "ada reads"],
  ["a role at the limit", ["a", "mq.read:*/q"], 2_048, "ada reads"],
  ["a role above the limit", ["a"], 2_049, "refused"],
])("the limit counts each scope once: %s", async (_, roles, count, outcome) => {
  const scopeAliases = Object.fromEntries(ROLES.map((role) => [role, readScopes(count)]));
  expect(await outcomeOf({ scope: roles.join(" ") }, { scopeAliases })).toBe(outcome);
});

const TYPED = { resourceServerType: "broker" };

it.each<[object, string, Partial<OAuthOptions>?]>([
  [{}, "ada reads"],
  [{}, "ada", {}],
  [{ type: undefined }, "ada", {}],
  [{ type: "database" }, "ada"],
  [{}, "ada", { ...TYPED, scopePrefix: "api://" }],
  [{ actions: "write" }, "ada"],
  [{ actions: ["monitoring", "tag:administrator", "impersonator", 1] }, "ada monitoring"],
  [{ actions: "administrator", locations: "cluster:db" }, "ada"],
  [{ locations: ["cluster:db", "vrn/cluster:m*/vhost:%2F/queue:q"] }, "ada reads"],
  [{ locations: "cluster:m" }, "ada"],
  [{ locations: "vhost:*" }, "ada"],
  [{ locations: "cluster:mq/vhost:shop" }, "ada"],
  [{ locations: "cluster:mq/queue:other" }, "ada"],
  [{ locations: "cluster:mq/exchange:other" }, "ada"],
  [{ locations: "cluster:mq/queue:q/exchange:other" }, "ada"],
  [{ locations: [null, { cluster: "mq" }] }, "ada"],
])("an authorization detail with %j gives %s", async (change, outcome, options = TYPED) => {
  const detail = { type: "broker", locations: "cluster:mq", actions: "read", ...change };
  expect(await outcomeOf({ authorization_details: [null, detail] }, options)).toBe(outcome);
});

it.each([
  ["cluster:mq", "mq.write:*/*/*"],
  ["cluster:mq/vhost:shop/exchange:events/routing-key:eu.*", "mq.write:shop/events/eu.*"],
])("the location %s is the scope %s", (locations, scope) => {
  expect(scopesOfDetails([{ type: "broker", locations, actions: "write" }], "broker", "mq")).toEqual([scope]);
});

// Each request is `RIGHT VHOST NAME [KEY]`.
it.each<[string, string[], string[]]>([
  ["read:shop/q", ["read shop q"], ["read / q", "read shops q", "write shop q", "read shop qq"]],
  ["read:shop/a write:%2F/b", ["read shop a", "write / b"], ["read / a", "write shop b", "read / b"]],
  ["read:*/a.*", ["read / a.", "read x a.b"], ["read / aXb", "read / ba.b"]],
  ["read:*/ab*ba", ["read / abba"], ["read / aba"]],
  ["read:*/*a*b*", ["read / xaxbx"], ["read / ba"]],
  ["read:*/%2A", ["read / *"], ["read / q"]],
  ["read:*/{vhost}-{sub}", ["read a a-ada", "read b b-ada"], ["read b a-ada", "read a a-bob"]],
  ["read:*/{star}", ["read / *"], ["read / q"]],
  ["write:*/x/eu.* read:*/x/us.*", ["write / x", "write / x eu.1"], ["write / x us.1", "write / y eu.1"]],
  [
    "write:*/x/a write:*/x/ab*z write:*/*/*.log",
    ["write / x a", "write / x abz", "write / x ab.log"],
    ["write / x ab"],
  ],
  ["write:*/*", ["write / x"], ["write / x key"]],
  ["read:* manage:*/* read:*/*/*/*", [], ["read / q"]],
])("the scopes %s permit %j, but not %j", (text, permitted, refused) => {
  const scopes = toScopes(text.split(" "), { sub: "ada", star: "*" });
  const permits = (request: string): boolean => scopes.permit(...(request.split(" ") as [string, string, string]));
  for (const _ of ["computed", "cached"]) expect([...refused, ...permitted].filter(permits)).toEqual(permitted);
});

it("admits to the virtual hosts that a right names", () => {
  const scopes = toScopes(["tag:administrator", "read:shop-*/"], {});
  expect(["/", "shop", "shop-eu"].filter((vhost) => scopes.admit(vhost))).toEqual(["shop-eu"]);
});
