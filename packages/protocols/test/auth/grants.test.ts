// Which resource server judges a token, which NATS subjects a right opens, and which users a start removes.

import { fake } from "@amqp/harness/fake.ts";
import { SignJWT } from "jose";
import { expect, it, vi } from "vitest";
import { openTokens } from "../../src/auth/users/oauth.ts";
import { UserStore } from "../../src/auth/users/store.ts";
import { permittedSubjects } from "../../src/auth/users/subjects.ts";
import type { User } from "../../src/auth/users/user.ts";

it.for([
  [["a"], "a", true, true],
  [["b", "other"], "b", true, true],
  [["a"], "b", false, false],
  [["a", "b"], "a", true, false],
  [["other"], "b", true, false],
  [["other"], "b", false, true],
] as const)(
  "a token for %j with the key of %s, where b checks audiences (%s), is accepted: %s",
  async ([aud, signer, verifiesAudience, isAccepted]) => {
    const server = (id: string) => ({
      resourceServerId: id,
      signingKeys: { key: { kty: "oct", k: Buffer.alloc(32, id).toString("base64url") } },
    });
    const read = await openTokens({ ...server("a"), others: [{ ...server("b"), verifiesAudience }] }, fake({}));
    const token = new SignJWT({ aud: [...aud] })
      .setProtectedHeader({ alg: "HS256", kid: "key" })
      .setExpirationTime("1h");
    expect(await read(await token.sign(Buffer.alloc(32, signer)))).toHaveProperty(isAccepted ? "record" : "refused");
  },
);

it.for([
  [{}, []],
  [{ read: "^prefix" }, []],
  [{ configure: "^c$" }, ["$KV.B.x.c", "$KV.B.q.c"]],
  [{ write: "^amq\\.default$" }, ["amqp._", "amqp._.>"]],
  [
    { write: "^w$", read: "^r$" },
    [
      "amqp.w",
      "amqp.w.>",
      "$JS.API.CONSUMER.MSG.NEXT.S.r",
      "$JS.ACK.S.r.>",
      "amqp.$txn.r.>",
      "$KV.B.b.w.r.>",
      "$KV.B.e.w.r.>",
    ],
  ],
] as const)("the rights %j open only their subjects", ([rights, subjects]) => {
  const permission = { vhost: "/", configure: "^$", write: "^$", read: "^$", ...rights };
  expect(permittedSubjects(permission, "S", "B", undefined)).toEqual(["$SYS.REQ.USER.INFO", ...subjects]);
});

const user = (name: string, fields: Partial<User> = {}): User => ({
  name,
  passwordHash: "old",
  tags: ["management"],
  permissions: [],
  ...fields,
});

function emptyStore(): UserStore {
  const entries = new Map();
  const put = async (key: string, value: Uint8Array) => entries.set(key, { value }).size;
  const bucket = { create: put, update: put, remove: async (key: string) => Number(entries.delete(key)) };
  const root = { users: { entries }, sync: vi.fn(), appliedEverywhere: vi.fn() };
  return new UserStore(fake(bucket), fake(root), "gateway");
}

it("a start deletes the users that have left the settings, and keeps what an operator has added or revoked", async () => {
  const store = emptyStore();
  const added = {
    limits: { "max-channels": 1 },
    revokedVhosts: ["shop"],
    topicPermissions: [{ vhost: "/", exchange: "x", write: "a", read: "a" }],
  };
  await store.configure([user("kept"), user("left")], vi.fn());
  await store.change("created", () => user("created"));
  await store.change("kept", () => user("kept", added));
  await store.configure([user("kept", { passwordHash: "new", tags: [] })], vi.fn());
  expect(await store.list()).toMatchObject([
    { name: "created" },
    { name: "kept", passwordHash: "new", tags: [], ...added },
  ]);
});

it.for<Partial<User>>([{ passwordHash: "new" }, { tags: [] }, { permissions: "all" }])(
  "a user of the settings cannot be given %j",
  async (fields) => {
    const store = emptyStore();
    await store.configure([user("ada")], vi.fn());
    await expect(store.change("ada", () => user("ada", fields))).rejects.toThrow("settings define");
  },
);
