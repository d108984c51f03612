// The first stored user turns logins on.

import { fake, type Parts } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import type { AuthOptions } from "../src/boot/options.ts";
import { authInForce, LoginsRequired } from "../src/boot/stored-users.ts";

function open(
  names: readonly string[],
  auth: Parts<AuthOptions> = { kind: "none", unlessUsers: true, vhosts: undefined, refusesLeftovers: undefined },
) {
  const users = {
    entries: new Map(names.map((name) => [name, { key: name, value: Buffer.of(), revision: 1 }])),
    changed: () => undefined,
  };
  const lose = vi.fn<(error: Error) => void>();
  const { kind } = authInForce(fake({ auth, log: { warn: vi.fn() }, visits: undefined }), fake({ users }), lose);
  return { kind, users, lose };
}

it("requires logins from the first stored user on, unless the operator has turned them off", () => {
  expect([open([]).kind, open(["ada"]).kind, open(["ada"], { kind: "none", unlessUsers: undefined }).kind]).toEqual([
    "none",
    "users",
    "none",
  ]);
});

it("ends a broker without logins when another gateway stores the first user", () => {
  const { users, lose } = open([]);
  users.changed();
  expect(lose).not.toHaveBeenCalled();
  users.entries.set("ada", fake({}));
  users.changed();
  expect(lose).toHaveBeenCalledExactlyOnceWith(expect.any(LoginsRequired));
});
