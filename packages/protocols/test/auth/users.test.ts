import * as fc from "fast-check";
import { expect, it } from "vitest";
import { matchesPassword } from "../../src/auth/users/passwords.ts";
import { namesMatching } from "../../src/auth/users/patterns.ts";
import { readUser } from "../../src/auth/users/user.ts";

it.each<[string, unknown]>([
  [".*", "all"],
  ["^(.*)$", "all"],
  ["", []],
  ["^$", []],
  ["^a$|^b$", ["a", "b"]],
  ["^(?:eu|us)\\.a-b$", ["eu.a-b", "us.a-b"]],
  ...[
    "a",
    "^a",
    "^a.*",
    "^a.b$",
    "^a|b$",
    "^\\d$",
    "^[ab]$",
    "^(a$",
    "^a)$",
    "*",
    "^(.)*$x",
    "(".repeat(4_096),
    `^${"(a|b)".repeat(40)}$`,
  ].map((pattern): [string, unknown] => [pattern, undefined]),
])("reads pattern %#", (pattern, names) => {
  expect(namesMatching(pattern)).toEqual(names);
});

it("an accepted pattern grants exactly the names that the regular expression matches", async () => {
  const body = fc.array(
    fc.constantFrom("a", "b", "\\.", ".", ".*", "|", "$|^", "(a|b)", "(", ")", "(|a)", "?", "*", "+", "\\", "^", "$"),
    { maxLength: 5 },
  );
  let accepted = 0;
  await fc.assert(
    fc.property(fc.constantFrom("^", "^(", "("), body, fc.constantFrom("$", ")$", ")", ""), (start, parts, end) => {
      const pattern = start + parts.join("") + end;
      const names = namesMatching(pattern);
      if (names === undefined) return;
      accepted++;
      for (const name of ["a", "b", ".", "ab", "ba", "aa", "a.b", "x", ...(names === "all" ? [] : names)])
        expect(names === "all" || names.includes(name)).toBe(new RegExp(pattern).test(name));
    }),
    { seed: 1, numRuns: 5_000 },
  );
  expect(accepted).toBeGreaterThan(100);
});

// The worked examples of RabbitMQ's hash, with SHA-256 and MD5.
it.each([
  ["kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR", "test12"],
  ["ytUIm8s3AnKsXQjptplKFytfVxI=", "simon"],
])("verifies the hash %s", (hash, password) => {
  const { passwordHash } = readUser("a", { password_hash: hash });
  expect([password, `${password}x`, "", hash].map((each) => matchesPassword(passwordHash, each))).toEqual([
    true,
    false,
    false,
    false,
  ]);
});

it("a user without a password cannot log in", () => {
  for (const fields of [{ password: "" }, { password_hash: "" }])
    expect(matchesPassword(readUser("a", fields).passwordHash, "")).toBe(false);
});

it.each([
  [{}, "must be set"],
  [{ password: 1 }, "a string"],
  [{ password_hash: "secret" }, "not a salted"],
  [{ password: "a", password_hash: "b" }, "both"],
  [
    { password_hash: "ytUIm8s3AnKsXQjptplKFytfVxI=", hashing_algorithm: "rabbit_password_hashing_sha512" },
    "length of md5",
  ],
  [{ password: "a", tags: [1] }, "tags"],
])("refuses the user %j", (fields, reason) => {
  expect(() => readUser("a", fields)).toThrow(reason);
});
