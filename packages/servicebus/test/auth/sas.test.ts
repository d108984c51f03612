import { createHmac } from "node:crypto";
import { describe, expect, it } from "vitest";
import { authorize, covers, type SharedAccessKey } from "../../src/auth/sas.ts";

const KEY: SharedAccessKey = { name: "sender", key: "c2VjcmV0", rights: ["Send"] };
const NOW = 1_700_000_000_000;

/** As Microsoft's clients write it. */
function sign(resource: string, { key = KEY.key, name = KEY.name, expiry = NOW / 1_000 + 60 } = {}): string {
  const sr = encodeURIComponent(resource);
  const sig = encodeURIComponent(createHmac("sha256", key).update(`${sr}\n${expiry}`).digest("base64"));
  return `SharedAccessSignature sr=${sr}&sig=${sig}&se=${expiry}&skn=${name}`;
}

describe("a shared access signature", () => {
  it("has its key's rights, within its scope, until it expires", () => {
    expect(authorize(sign("sb://host:5672/Orders"), [KEY], NOW)).toEqual({
      holder: KEY.name,
      scope: "orders",
      rights: ["Send"],
      namespace: "",
      expiresAt: NOW + 60_000,
    });
  });

  it("for the management of an entity is for the entity", () => {
    expect(authorize(sign("sb://host/q/$management"), [KEY], NOW)).toMatchObject({ scope: "q" });
  });

  it.each([
    [sign("sb://host/q", { key: "other" }), "did not sign"],
    [sign("sb://host/q", { name: "nobody" }), "no such key"],
    [sign("sb://host/q", { expiry: NOW / 1_000 }), "ExpiredToken: The token is expired. Expiration time:"],
    [sign("sb://host/q").replace("%2Fq", "%2Fother"), "did not sign"],
    [sign("sb://host/q").replace(/se=\d+/, "se=9999999999"), "did not sign"],
    ["SharedAccessSignature", "not a shared access signature"],
    ["Bearer abc", "not a shared access signature"],
    ["", "not a shared access signature"],
  ])("%s is refused: %s", (token, why) => {
    expect(authorize(token, [KEY], NOW)).toContain(why);
  });

  it.each([
    ["localhost", ""],
    ["shop.servicebus.windows.net/Orders", "orders"],
    ["10.0.0.7", ""],
    ["deleted.queue", "deleted.queue"],
    ["[::1]:5672/orders?api-version=1", "orders"],
    ["/other", "other"],
    ["orders", "orders"],
    ["queue.1", "queue.1"],
    ["orders/subscriptions/a", "orders/subscriptions/a"],
  ])("for %s, without a scheme, has the scope '%s'", (resource, scope) => {
    const context = { entityKeys: [], exists: (path: string) => path === "queue.1" };
    expect(authorize(sign(resource), [KEY], NOW, context)).toMatchObject({ scope });
  });

  it("covers an entity and the entities below it", () => {
    expect(covers("", "orders")).toBe(true);
    expect(covers("orders", "orders")).toBe(true);
    expect(covers("orders", "orders/$deadletterqueue")).toBe(true);
    expect(covers("orders", "orders2")).toBe(false);
    expect(covers("orders/subscriptions/a", "orders")).toBe(false);
  });
});
