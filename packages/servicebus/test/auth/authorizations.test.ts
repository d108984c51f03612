import type { Link } from "@amqp/engine10";
import { fake } from "@amqp/harness/fake.ts";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { Authorizations } from "../../src/auth/authorizations.ts";

describe("the rights of tokens", () => {
  let authorizations: Authorizations;

  beforeEach(() => {
    vi.useFakeTimers();
    authorizations = new Authorizations();
  });
  afterEach(() => {
    authorizations.close();
    vi.useRealTimers();
  });

  function link(): Link & { readonly reasons: string[] } {
    const reasons: string[] = [];
    const detach = (...[error]: Parameters<Link["detach"]>): void => void reasons.push(error?.description ?? "");
    return fake<Link & { readonly reasons: string[] }>({ detached: false, context: undefined, detach, reasons });
  }

  const grant = (scope: string, rights: readonly ("Listen" | "Send" | "Manage")[], seconds: number): void =>
    authorizations.grant({ scope, rights, namespace: "", expiresAt: Date.now() + seconds * 1_000 });

  it("are those of their key, and Manage includes all", () => {
    expect(authorizations.check("q", "Send")).toContain("no token was put for 'q'");
    grant("q", ["Listen"], 60);
    expect(authorizations.check("q", "Listen")).toBeUndefined();
    expect(authorizations.check("q", "Send")).toContain("lacks the right Send");
    expect(authorizations.check("other", "Listen")).toContain("no token");
    grant("", ["Manage"], 60);
    expect(authorizations.check("other", "Send")).toBeUndefined();
  });

  it("are forgotten for the oldest of many missing entities, unless a link or an existing entity needs them", () => {
    const put = (scope: string, outcome: "found" | "notFound"): void => {
      const authorization = { scope, rights: ["Send" as const], namespace: "", expiresAt: Date.now() + 60_000 };
      authorizations.grant(authorization);
      authorizations[outcome](authorization);
    };
    put("existing", "found");
    put("existing", "notFound");
    put("created-later", "notFound");
    authorizations.guard(link(), "created-later", "Send");
    const missing = Array.from({ length: 1_000 }, (_, index) => `${index}`.padStart(200, "x"));
    for (const scope of missing) put(scope, "notFound");
    const isKept = (scope: string): boolean => authorizations.check(scope, "Send") === undefined;
    expect(["existing", "created-later"].map(isKept)).toEqual([true, true]);
    expect(missing.slice(-300).every(isKept)).toBe(true);
    expect(missing.slice(0, 600).some(isKept)).toBe(false);
  });

  it("ends with the token, and so do its links, unless there is a fresh one", () => {
    const [expiring, renewed] = [link(), link()];
    grant("q", ["Listen"], 60);
    grant("r", ["Listen"], 60);
    authorizations.guard(expiring, "q", "Listen");
    authorizations.guard(renewed, "r", "Listen");
    vi.advanceTimersByTime(50_000);
    grant("r", ["Listen"], 60);
    vi.advanceTimersByTime(20_000);
    expect(expiring.reasons).toEqual([expect.stringContaining("has expired")]);
    expect(renewed.reasons).toEqual([]);
    expect(authorizations.check("q", "Listen")).toContain("has expired");
  });
});
