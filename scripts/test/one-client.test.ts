import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";

const cwd = fileURLToPath(new URL("../..", import.meta.url));
const sources = globSync("{apps,packages}/*/src/**/*.ts", { cwd }).map((path) => ({
  path: path.replaceAll("\\", "/"),
  code: readFileSync(`${cwd}/${path}`, "utf8").replace(/\/\*.*?\*\/|^\s*\/\/[^\n]*/gms, ""),
}));
const filesWith = (pattern: RegExp) => sources.flatMap(({ path, code }) => (pattern.test(code) ? path : []));
const outside = (paths: string[]) => paths.filter((path) => !path.startsWith("packages/jetstream/"));

it("only @amqp/jetstream has JetStream's error numbers", () => {
  expect(filesWith(/(?<![#\d_])10(?!000)[0-2]\d\d\b/)).toEqual(["packages/jetstream/src/api/errors.ts"]);
});

it("only @amqp/jetstream sends stream and consumer requests", () => {
  // These grant or test a login's permissions.
  expect(outside(filesWith(/\b(STREAM|CONSUMER|DIRECT)\.[A-Z]{3}/)).sort()).toEqual([
    "apps/gateway/src/nats/check.ts",
    "apps/gateway/src/nats/stranger.ts",
    "packages/core/src/nats/logins/permissions.ts",
    "packages/protocols/src/auth/users/subjects.ts",
  ]);
});
