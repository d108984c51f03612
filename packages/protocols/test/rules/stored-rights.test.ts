// A token that only names a stored user: whose record applies, and when the login expires.

import { fake, real } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import type { AuthenticatedUser, LoginRefused } from "../../src/auth/authenticator.ts";
import { UsersAuthenticator } from "../../src/auth/users/authenticator.ts";
import type { ReadToken } from "../../src/auth/users/oauth.ts";
import { toScopes } from "../../src/auth/users/scopes.ts";
import type { User } from "../../src/auth/users/user.ts";

const ADA = real<User>({
  name: "ada",
  passwordHash: "",
  tags: ["management"],
  permissions: [{ vhost: "shop", configure: "", write: "", read: ".*" }],
});

/** A token is `NAME.EXPIRY.VHOST`, with an administrator's scopes in that virtual host. */
const read: ReadToken = async (token) => {
  const [name = "", expiry, vhost] = token.split(".");
  const scopes = toScopes([`write:${vhost}/*`], {});
  return { record: { ...ADA, name, tags: ["administrator"], scopes }, expiresAt: Number(expiry) };
};

async function logIn(password: string): Promise<Partial<AuthenticatedUser & LoginRefused>> {
  const find = (name: string): User | undefined => (name === ADA.name ? ADA : undefined);
  const store = { find: async (name: string) => find(name), cached: find, enforcer: "gateway" } as const;
  const hosts = { open: async () => ({ resource: { virtualHost: {} } }) };
  const tokens = { read, isExclusive: true, hasStoredRights: true };
  const authenticator = new UsersAuthenticator(fake({ users: {} }), fake(store), fake(hosts), tokens);
  return await authenticator.authenticate({ mechanism: "PLAIN", user: "ada", password, peer: "" });
}

it.each<[string, object]>([
  ["ada.5.other", { record: ADA, expiresAt: 5 }],
  ["bob.5.shop", { refused: "the token's user bob does not exist" }],
])("the token %s logs in with %j", async (token, outcome) => {
  expect(await logIn(token)).toEqual(expect.objectContaining(outcome));
});

it("enters the stored user's virtual hosts, and none of the token's", async () => {
  const user = await logIn("ada.5.other");
  expect([(await user.enter?.("shop"))?.vhosts, await user.enter?.("other")]).toEqual([["shop"], undefined]);
});

it.each<[string, object]>([
  ["ada.9.other", { expiresAt: 9 }],
  ["bob.9.shop", { refused: "the new token belongs to another user" }],
])("a renewal with %s gives %j", async (token, outcome) => {
  const entered = await (await logIn("ada.5.shop")).enter?.("shop");
  expect(await entered?.renew?.(token)).toEqual(outcome);
});
