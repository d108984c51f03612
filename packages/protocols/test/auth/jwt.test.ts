import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { quietLog } from "@amqp/harness/fake.ts";
import { exportSPKI, importJWK, SignJWT, UnsecuredJWT } from "jose";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { Log } from "../../../core/src/logger.ts";
import { type Issuers, openKeys } from "../../src/auth/jwks.ts";
import { ALGORITHMS, type TokenRules, Tokens } from "../../src/auth/jwt.ts";
import { AUDIENCE, ISSUER, KeyServer, now, type Signing, signing, token } from "./issuer.ts";

const log: Log = quietLog;
const RULES: TokenRules = { issuer: ISSUER, audience: [AUDIENCE], orgClaim: "org" };

let key: Signing;
let server: KeyServer;
let tokens: Tokens;

beforeAll(async () => {
  key = await signing("one");
  server = await KeyServer.start(key.jwk);
  tokens = new Tokens(await openKeys(server.url, { log }), RULES);
});
afterAll(() => server.stop());

const refused = async (text: string, by: Tokens = tokens): Promise<string> => {
  const read = await by.read(text);
  if (!("refused" in read)) throw new Error(`let in ${read.user}`);
  return read.refused;
};

describe("a token", () => {
  test("that is good names its bearer, its namespace and its end", async () => {
    const exp = now() + 60;
    expect(await tokens.read(await token(key, { exp }))).toEqual({
      user: "ada",
      namespace: { org: "acme", root: "amqp.@acme", consumerPrefix: "acme@", keyPrefix: "o.acme." },
      expiresAt: exp * 1000,
    });
  });

  test.each([
    ["of another issuer", { iss: "https://evil.test" }, /"iss"/],
    ["without an issuer", { iss: undefined }, /"iss"/],
    ["for another audience", { aud: "http" }, /"aud"/],
    ["without an audience", { aud: undefined }, /"aud"/],
    ["that is over", { exp: now() - 1 }, /expired|"exp"/],
    ["that never ends", { exp: undefined }, /"exp"/],
    ["whose time is to come", { nbf: now() + 600 }, /"nbf"/],
    ["of nobody", { sub: undefined }, /"sub"/],
    ["of an empty subject", { sub: "" }, /sub/],
    ["of a subject that is not a string", { sub: 7 }, /sub/],
    ["without an organisation", { org: undefined }, /org is missing/],
  ])("%s is refused", async (_, claims, why) => {
    expect(await refused(await token(key, claims))).toMatch(why);
  });

  test.each([
    ["a.>"],
    ["*"],
    [">"],
    [""],
    ["a b"],
    ["a.b"],
    ["@a"],
    ["a@b"],
    ["a/b"],
    ["%2F"],
    ["a\r\nPUB x"],
    ["a\0"],
    ["é"],
    ["a\n"],
    ["x".repeat(64)],
    [{ a: 1 }],
    [["acme"]],
    [1],
    [null],
    [true],
  ])("whose organisation is %j is refused", async (org) => {
    expect(await refused(await token(key, { org }))).toMatch(/org is/);
  });

  test("whose organisation is 63 octets long is good", async () => {
    expect(await tokens.read(await token(key, { org: "x".repeat(63) }))).toMatchObject({ user: "ada" });
  });

  test("that nobody signed is refused", async () => {
    const claims = { iss: ISSUER, aud: AUDIENCE, sub: "ada", org: "acme", exp: now() + 60 };
    expect(await refused(new UnsecuredJWT(claims).encode())).toMatch(/alg|Invalid/i);
  });

  test("signed by HMAC with the public key is refused", async () => {
    const published = await importJWK(key.jwk, key.alg, { extractable: true });
    const secret = new TextEncoder().encode(await exportSPKI(published as Parameters<typeof exportSPKI>[0]));
    const claims = { iss: ISSUER, aud: AUDIENCE, sub: "ada", org: "acme", exp: now() + 60 };
    const forged = await new SignJWT(claims).setProtectedHeader({ alg: "HS256", kid: key.kid }).sign(secret);
    expect(await refused(forged)).toMatch(/alg/i);
  });

  test("signed by a stranger under a known key's name is refused", async () => {
    expect(await refused(await token(await signing("one")))).toMatch(/signature/i);
  });

  test("changed in any part is refused", async () => {
    const [header, , signature] = (await token(key)).split(".");
    const payload = (await token(key, { org: "other" })).split(".")[1];
    expect(await refused(`${header}.${payload}.${signature}`)).toMatch(/signature/i);
  });

  test.each([[""], ["guest"], ["a.b.c"], ["..."], ["\0"], ["x".repeat(16_000)]])(
    "that is none is refused: %#",
    async (text) => {
      expect(await refused(text)).not.toBe("");
    },
  );

  test("of an algorithm that is not on the list is refused, be it good", async () => {
    const strict = new Tokens(await openKeys(server.url, { log }), { ...RULES, algorithms: ["RS256"] });
    expect(await refused(await token(key), strict)).toMatch(/alg/i);
  });

  test("can never be allowed by a shared secret", async () => {
    expect(ALGORITHMS.some((name: string) => name.startsWith("HS") || name === "none")).toBe(false);
    const lax = new Tokens(await openKeys(server.url, { log }), { ...RULES, algorithms: ["HS256", "none"] });
    expect(await refused(await token(key), lax)).toMatch(/alg/i);
  });

  test("may call its organisation by the claim that is configured, and by no inherited name", async () => {
    const keys = await openKeys(server.url, { log });
    const tenant = new Tokens(keys, { ...RULES, orgClaim: "tenant" });
    expect(await tenant.read(await token(key, { tenant: "t1" }))).toMatchObject({ namespace: { org: "t1" } });
    const inherited = new Tokens(keys, { ...RULES, orgClaim: "toString" });
    expect(await refused(await token(key), inherited)).toMatch(/missing/);
  });

  test("why it is refused never tells what it holds", async () => {
    const text = await token(key, { aud: "secret-audience", org: "secret-org", sub: "secret-sub" });
    const why = await refused(text);
    for (const part of ["secret-", ...text.split(".")]) expect(why).not.toContain(part);
  });
});

describe("the key set behind a URL", () => {
  test("is fetched again for a key it does not hold, no sooner than allowed", async () => {
    const [first, second, third] = [await signing("a"), await signing("b"), await signing("c")];
    const keys = await KeyServer.start(first.jwk);
    vi.useFakeTimers({ toFake: ["performance"] });
    onTestFinished(() => void vi.useRealTimers());
    const rotating = new Tokens(await openKeys(keys.url, { log, cooldown: 300 }), RULES);
    expect(await rotating.read(await token(first))).toMatchObject({ user: "ada" });
    keys.keys = [second.jwk];
    vi.advanceTimersByTime(300);
    expect(await rotating.read(await token(second))).toMatchObject({ user: "ada" });
    const { asked } = keys;
    for (let n = 0; n < 20; n++) expect(await refused(await token(third), rotating)).toMatch(/key/i);
    expect(keys.asked).toBe(asked);
    await keys.stop();
  });

  test("refuses everybody it cannot check while the issuer is away, and nobody it can", async () => {
    const [known, fresh] = [await signing("a"), await signing("b")];
    const keys = await KeyServer.start(known.jwk);
    const away = new Tokens(await openKeys(keys.url, { log, cooldown: 0 }), RULES);
    keys.broken = true;
    expect(await away.read(await token(known))).toMatchObject({ user: "ada" });
    expect(await refused(await token(fresh), away)).not.toBe("");
    await keys.stop();
  });

  test("stays in use through a long outage, and is replaced afterwards", async () => {
    const [known, fresh] = [await signing("a"), await signing("b")];
    const keys = await KeyServer.start(known.jwk);
    onTestFinished(() => keys.stop());
    vi.useFakeTimers({ toFake: ["performance"] });
    onTestFinished(() => void vi.useRealTimers());
    const warn = vi.fn();
    const away = new Tokens(await openKeys(keys.url, { log: { ...log, warn } }), RULES);
    keys.broken = true;
    vi.advanceTimersByTime(605_000);
    for (let n = 0; n < 5; n++) expect(await away.read(await token(known))).toMatchObject({ user: "ada" });
    expect(await refused(await token(fresh), away)).toMatch(/key/i);
    expect(warn).toHaveBeenCalledOnce();
    keys.broken = false;
    keys.keys = [fresh.jwk];
    vi.advanceTimersByTime(10_000);
    expect(await refused(await token(known), away)).toMatch(/key/i);
  });

  test.each([[[]], [null], [[null]], ["text"]])(
    "keeps its keys, and reports the issuer, after the answer %j",
    async (bad) => {
      const keys = await KeyServer.start(key.jwk);
      onTestFinished(() => keys.stop());
      const issuers: Issuers = new Map();
      const kept = new Tokens(await openKeys(keys.url, { log, cooldown: 0, issuers }), RULES);
      // Cast: the issuer's answer is malformed on purpose.
      keys.keys = bad as never;
      await refused(await token(await signing("unknown")), kept);
      expect(await kept.read(await token(key))).toMatchObject({ user: "ada" });
      expect(issuers.get(keys.url)?.()).toBe("the answer has no keys");
    },
  );

  test("that cannot be read at boot fails closed and names the remedy", async () => {
    await expect(openKeys("http://127.0.0.1:1/keys", { log })).rejects.toThrow(/127\.0\.0\.1:1.*correct the URL/);
  });

  test("behind a URL with a password is refused, and the password not said", async () => {
    const error = await openKeys("http://user:hidden@127.0.0.1:1/keys", { log }).catch((thrown: Error) => thrown);
    expect(error).toBeInstanceOf(Error);
    expect((error as Error).message).toMatch(/AMQP_JWT_JWKS/);
    expect((error as Error).message).not.toContain("hidden");
  });
});

describe("the key set in a file", () => {
  test("is read again when it changes, and kept while it is no key set", async () => {
    const folder = await mkdtemp(join(tmpdir(), "amqp-keys-"));
    const path = join(folder, "keys.json");
    const [first, second] = [await signing("a"), await signing("b")];
    await writeFile(path, JSON.stringify({ keys: [first.jwk] }));
    const rotating = new Tokens(await openKeys(path, { log, cooldown: 0 }), RULES);
    expect(await rotating.read(await token(first))).toMatchObject({ user: "ada" });
    await writeFile(path, "{");
    expect(await rotating.read(await token(first))).toMatchObject({ user: "ada" });
    await writeFile(path, JSON.stringify({ keys: [second.jwk] }));
    expect(await rotating.read(await token(second))).toMatchObject({ user: "ada" });
    expect(await refused(await token(first), rotating)).toMatch(/key/i);
    await rm(folder, { recursive: true });
  });

  test("that is missing fails closed and names the remedy", async () => {
    await expect(openKeys("/nowhere/keys.json", { log })).rejects.toThrow(/ENOENT.*correct the path/s);
  });
});
