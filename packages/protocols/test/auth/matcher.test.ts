import * as fc from "fast-check";
import { expect, it, onTestFinished, vi } from "vitest";
import { escapePattern, Matcher } from "../../src/auth/users/matcher.ts";

it.each<[string, string, boolean]>([
  ["", "", true],
  ["", "a", false],
  ["app\\.", "old-app.jobs", true],
  ["^app\\..*", "old-app.jobs", false],
  ["(?i)^APP", "app", true],
  ["^(?!secret)", "secret.a", false],
  // PCRE reads bytes, and `$` also matches before a final line feed.
  ["^.$", "é", false],
  ["^..$", "é", true],
  ["^é$", "é", true],
  ["^a.b$", "a\rb", true],
  ["^a$", "a\n", true],
  ["\\Aa\\z", "a\n", false],
  ["\\Aa\\z", "Aaz", false],
  ["^\\Qa.b\\E+$", "a.bb", true],
  ["^\\Qa.b\\E$", "axb", false],
  ["^[[:digit:]_.$]+$", "1_.$", true],
  ["^[]a]+$", "]a", true],
  ["^(?P<n>a)(?#note)\\1$", "aa", true],
])("%j on %j is %s", (pattern, name, expected) => {
  expect(Matcher.of(pattern)?.matches(name)).toBe(expected);
});

it.each(["(", "*", "[a", "a*+", "(?>a)", "\\p{L}", "\\x{41}", "[[:^alpha:]]", "[\\e]", "\\N"])(
  "%j is refused",
  (pattern) => {
    expect(Matcher.of(pattern)).toBeUndefined();
  },
);

it("an escaped name matches only itself", async () => {
  const name = fc.string({ unit: fc.constantFrom(..."ab.\\^$*+?()[]{}|-/QEé") });
  await fc.assert(
    fc.property(name, name, (own, other) => {
      const matcher = Matcher.of(`^${escapePattern(own)}\\z`);
      expect([matcher?.matches(own), matcher?.matches(other)]).toEqual([true, own === other]);
    }),
  );
});

it.each(["^(a+)+$", "^(a|a)*$", "^a*a*a*a*a*a*a*a*$"])(
  "%j denies a match that takes too long, and pauses afterwards",
  (pattern) => {
    const matcher = Matcher.of(pattern);
    expect(matcher?.matches("aa")).toBe(true);
    vi.useFakeTimers({ toFake: ["performance"] });
    onTestFinished(() => void vi.useRealTimers());
    expect(matcher?.matches(`${"a".repeat(250)}!`)).toBe(false);
    expect([matcher?.matches("aa"), matcher?.matches("aaa")]).toEqual([true, false]);
    vi.advanceTimersByTime(2_000);
    expect(matcher?.matches("aaa")).toBe(true);
  },
);

it.each(["[]", "[[:alpha:]", "[a\\", "(?#a"])("refuses the unclosed %s", (pattern) => {
  expect(Matcher.of(pattern)).toBeUndefined();
});

it("refuses an unclosed bracket before many escapes", () => {
  expect(Matcher.of(`^[a-z+${"|app\\.q".repeat(1_000)}`)).toBeUndefined();
});
