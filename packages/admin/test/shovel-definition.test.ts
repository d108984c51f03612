/** The URIs and definitions of shovels. */
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { parseShovel, withoutPasswords, withStoredPasswords } from "../src/shovels/definition.ts";
import { InvalidShovel, isAllowed, parseUri } from "../src/shovels/uri.ts";

const SEEDED = { seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1), numRuns: 300 };
const LOCAL = { "src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://" };

it("decodes every login and virtual host, and restores a password that it has masked", async () => {
  const part = fc.string({ unit: "grapheme", minLength: 1 });
  await fc.assert(
    fc.property(part, part, part, (user, password, vhost) => {
      const [name, secret, path] = [user, password, vhost].map(encodeURIComponent);
      const text = `amqps://${name}:${secret}@b.example/${path}`;
      const shown = `amqps://${name}:******@b.example/${path}`;
      expect(parseUri(text, "uri")).toMatchObject({ user, password, vhost, port: 5671, shown });
      const value = { ...LOCAL, "dest-uri": ["amqp://", text] };
      expect(withStoredPasswords(withoutPasswords(value), value)).toEqual(value);
    }),
    SEEDED,
  );
});

it("never shows a password that is not percent-encoded", async () => {
  const noise = fc.string({ unit: fc.constantFrom(..."@:/?#%=&1a \n") });
  await fc.assert(
    fc.property(noise, noise, (before, after) => {
      let said: string;
      try {
        said = parseUri(`amqp://ada:${before}SECRET${after}@b.example/v`, "uri").shown;
      } catch (error) {
        expect(error).toBeInstanceOf(InvalidShovel);
        said = String(error);
      }
      expect(said).not.toContain("SECRET");
    }),
    SEEDED,
  );
});

it("does not send a stored password to another address", () => {
  const stored = { ...LOCAL, "dest-uri": "amqp://a:secret@one.example" };
  const moved = { ...LOCAL, "dest-uri": "amqp://a:******@other.example" };
  expect(() => withStoredPasswords(moved, stored)).toThrow("is masked");
});

it.each<[object, string]>([
  [{ "src-uri": undefined }, "src-uri is missing"],
  [{ "src-queue": undefined }, "src-queue or src-exchange is missing"],
  [{ "src-exchange": "x" }, "both set"],
  [{ "dest-protocol": "amqp10", "dest-address": "q" }, "must be amqp091"],
  [{ "dest-quue": "q" }, '"dest-quue" is not a key'],
  [{ "src-delete-after": -1 }, "must be never"],
  [{ "dest-uri": [] }, "must be a URI"],
  [{ "dest-uri": "amqp://b.example:70000" }, "not an AMQP URI"],
  [{ "dest-uri": "amqp://ada@/v" }, "a user only with a password"],
  [{ "dest-uri": "amqps://b.example?depth=1" }, "not supported"],
  [{ "dest-publish-properties": { colour: "red" } }, "'colour' is not a message property"],
])("refuses %j", (change, reason) => {
  expect(() => parseShovel({ ...LOCAL, ...change })).toThrow(reason);
});

it.each<[string, string[], boolean]>([
  ["amqp:///v", [], true],
  ["amqp://B.example", ["b.example"], true],
  ["amqp://b.example", ["b.example:5671"], false],
  ["amqps://[::1]", ["[::1]:5671"], true],
])("%s with the hosts %j is allowed: %s", (uri, hosts, expected) => {
  expect(isAllowed(parseUri(uri, "uri"), hosts)).toBe(expected);
});
