// How long logins are delayed after some have failed: longer and longer, up to a limit, and until a quiet minute has
// passed.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { LoginRateLimiter } from "../../src/server/login-rate-limiter.ts";

const LONGEST_WAIT = 5_000;

describe("LoginRateLimiter", () => {
  it("slows an address that tries one password on many users", () => {
    const limiter = new LoginRateLimiter(1_000);
    for (let n = 0; n < 30; n++) limiter.failed("a", 0, { user: `user${n}`, password: "123456" });
    expect(limiter.delay("a", 0, LONGEST_WAIT, "next")).toBe(1_000);
  });

  it.each([
    ["a signed token", `eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.${"s".repeat(86)}`, false],
    ["a password with two dots", "correct.horse.battery", true],
  ])("judges whether %s is a guess", (_, password, isCounted) => {
    const limiter = new LoginRateLimiter(1_000);
    for (let n = 0; n < 9; n++) limiter.failed("a", 0, { user: "", password: `${password}${n}` });
    expect(limiter.delay("a", 0, LONGEST_WAIT)).toBe(isCounted ? 1_000 : 0);
  });

  it("delays no login until three have failed", () => {
    const limiter = new LoginRateLimiter(4_000);
    for (let failures = 0; failures < 3; failures++) {
      expect(limiter.delay("a", 0, LONGEST_WAIT)).toBe(0);
      limiter.failed("a", 0);
    }
    expect(limiter.delay("a", 0, LONGEST_WAIT)).toBeGreaterThan(0);
    expect(limiter.delay("b", 0, LONGEST_WAIT)).toBe(0);
  });

  it("queues simultaneous logins one after the other, and refuses those that would wait too long", () => {
    const limiter = new LoginRateLimiter(1_000);
    for (let failures = 0; failures < 10; failures++) limiter.failed("a", 0);
    const waits = Array.from({ length: 8 }, () => limiter.delay("a", 0, LONGEST_WAIT));
    expect(waits).toEqual([1_000, 2_000, 3_000, 4_000, 5_000, undefined, undefined, undefined]);
    // A refused login has not delayed the others.
    expect(limiter.delay("a", 5_000, LONGEST_WAIT)).toBe(1_000);
  });

  it("forgets after a quiet minute", () => {
    const limiter = new LoginRateLimiter(1_000);
    for (let failures = 0; failures < 10; failures++) limiter.failed("a", 0);
    expect(limiter.delay("a", 59_999, LONGEST_WAIT)).toBe(0); // its time came long ago
    expect(limiter.delay("a", 59_999, LONGEST_WAIT)).toBe(1_000);
    expect(limiter.delay("a", 60_000, LONGEST_WAIT)).toBe(0);
    expect(limiter.delay("a", 60_000, LONGEST_WAIT)).toBe(0);
  });

  it("law: the delay bounds the guesses of any minute", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(2_000), { minLength: 50, maxLength: 300 }), (pauses) => {
        const limiter = new LoginRateLimiter(1_000);
        const tried: number[] = [];
        let now = 0;
        for (const pause of pauses) {
          now += pause;
          const wait = limiter.delay("a", now, LONGEST_WAIT);
          if (wait === undefined) continue;
          tried.push(now + wait);
          limiter.failed("a", now + wait);
        }
        tried.sort((a, b) => a - b);
        // Three at once, then 250 and 500 ms, then one a second.
        for (let at = 6; at < tried.length; at++) {
          expect((tried[at] ?? 0) - (tried[at - 1] ?? 0)).toBeGreaterThanOrEqual(1_000);
        }
      }),
    );
  });

  it("is off with a delay of 0", () => {
    const limiter = new LoginRateLimiter(0);
    for (let failures = 0; failures < 100; failures++) limiter.failed("a", 0);
    expect(limiter.delay("a", 0, LONGEST_WAIT)).toBe(0);
  });

  it("remembers ten thousand addresses", () => {
    const limiter = new LoginRateLimiter(1_000);
    for (let address = 0; address < 10_001; address++) {
      for (let failures = 0; failures < 4; failures++) limiter.failed(`${address}`, 0);
    }
    expect(limiter.delay("0", 0, LONGEST_WAIT)).toBe(0);
    expect(limiter.delay("1", 0, LONGEST_WAIT)).toBeGreaterThan(0);
  });
});
