// Who is admitted when tokens log in beside stored users, or instead of them.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { UsersAuthenticator } from "../../src/auth/users/authenticator.ts";
import { readUser } from "../../src/auth/users/user.ts";

const STORED = { formerRights: undefined, ...readUser("stored", { password: "secret" }), permissions: "all" as const };

/** A token is `USER.VHOST.SIGNATURE`. */
async function read(token: string) {
  const [name = "", vhost = "", signature] = token.split(".");
  const permissions = [{ vhost, configure: ".*", write: ".*", read: ".*" }];
  return signature === "valid"
    ? { record: { name, tags: [], permissions, revokedVhosts: undefined, scopes: undefined }, expiresAt: 7 }
    : { refused: "bad signature" };
}

function logIn(password: string, rules: object = {}) {
  const cached = (name: string) => (name === STORED.name ? STORED : undefined);
  const store = { cached, find: async (name: string) => cached(name), enforcer: "gateway" as const };
  const hosts = { open: async () => ({ resource: { virtualHost: {} }, leave: () => undefined }) };
  const authenticator = new UsersAuthenticator(
    fake({ users: {} }),
    fake(store),
    fake(hosts),
    fake({ read, isExclusive: undefined, hasStoredRights: undefined, ...rules }),
  );
  return authenticator.authenticate(
    fake({ user: STORED.name, password, isCertified: undefined, aliases: undefined, allowsStale: undefined }),
  );
}

it.for([
  ["secret", {}, { user: "stored" }],
  ["wrong", {}, { refused: "the password is wrong" }],
  ["app.shop.valid", {}, { user: "app", expiresAt: 7 }],
  ["app.shop.forged", {}, { refused: "bad signature" }],
  ["secret", { isExclusive: true }, { refused: "only OAuth 2 tokens are accepted" }],
  ["app.shop.valid", { isExclusive: true }, { user: "app" }],
  ["app.shop.valid", { hasStoredRights: true }, { refused: "the token's user app does not exist" }],
  ["stored.shop.valid", { hasStoredRights: true }, { record: STORED, expiresAt: 7 }],
] as const)("the password %s with %j", async ([password, rules, expected]) => {
  expect(await logIn(password, rules)).toMatchObject(expected);
});

it.for([
  ["app.shop.valid", { expiresAt: 7 }],
  ["app.shop.forged", { refused: "bad signature" }],
  ["other.shop.valid", { refused: "the new token belongs to another user" }],
  ["app.bank.valid", { refused: "the new token has no scope for the vhost shop" }],
] as const)("a renewal with %s", async ([token, expected]) => {
  const user = await logIn("app.shop.valid");
  if ("refused" in user) throw new Error(user.refused);
  expect(await user.enter?.("bank")).toBeUndefined();
  expect(await (await user.enter?.("shop"))?.renew?.(token)).toEqual(expected);
});
