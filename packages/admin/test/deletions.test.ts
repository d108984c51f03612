// A deletion over HTTP keeps its conditions, and spares what is protected or belongs to others.

import { fake } from "@amqp/harness/fake.ts";
import type { User } from "@amqp/protocols";
import * as v from "valibot";
import { expect, it, vi } from "vitest";
import { findRoute } from "../src/http/management/routes/routes.ts";

it.for([
  ["exchanges", {}, { ifUnused: false }],
  ["exchanges", { "if-unused": "true" }, { ifUnused: true }],
  ["queues", { "if-unused": "TRUE" }, { ifUnused: true, ifEmpty: false }],
  ["queues", { "if-empty": "1" }, { ifUnused: false, ifEmpty: true }],
] as const)("DELETE %s with %j", async ([kind, query, conditions]) => {
  const remove = vi.fn(async () => (kind === "queues" ? { messages: 0 } : undefined));
  const management = {
    inspector: { idOf: () => 1 },
    queue: async () => ({ type: "classic", unacked: 0 }),
    exchanges: () => [{ name: "x", arguments: {} }],
    deleteQueue: remove,
    deleteExchange: remove,
  };
  const { route, params } = findRoute("DELETE", `${kind}/shop/x`);
  const call = { ...params, management, options: route.options && v.parse(route.options, query) };
  await route.run(fake(call), fake({}));
  expect(remove.mock.calls).toEqual([["x", conditions]]);
});

it.for([
  [["plain", "protected"], false, ["plain"]],
  [["protected"], true, ["protected"]],
  [["plain", "configured"], true, []],
] as const)("a deletion of the users %j (by the operator: %s) removes %j", async ([names, isOperator, removed]) => {
  const stored = ["plain", "protected", "configured"].map((name) => ({
    name,
    tags: [name],
    isConfigured: name === "configured" ? (true as const) : undefined,
  }));
  const users = { list: async () => stored, change: vi.fn() };
  const { route } = findRoute("POST", "users/bulk-delete");
  await Promise.allSettled([
    route.run(fake({ body: { users: names }, session: { isOperator } }), fake({ broker: { users } })),
  ]);
  expect(users.change.mock.calls.map(([name]) => name)).toEqual(removed);
});

it.for([
  ["ada", "users", { tags: ["management"] }, true],
  ["bob", "users", { tags: ["monitoring"] }, false],
  ["bob", "users", { tags: ["administrator"] }, true],
  ["bob", "nats", undefined, false],
] as const)(
  "ada may close the connections of %s, in the mode %s and with %j: %s",
  async ([name, auth, record, isClosed]) => {
    const items = ["ada", "bob"].map((user) => ({ id: user, user }));
    const inspector = { connections: async () => ({ items }), closeConnection: vi.fn() };
    const session = {
      user: "ada",
      record,
      virtualHosts: async () => ["/"],
      manage: async () => ({ inspector }),
      isOperator: false,
    };
    const call = { session, name, reason: undefined };
    await Promise.allSettled([
      findRoute("DELETE", `connections/username/${name}`).route.run(fake(call), fake({ auth })),
    ]);
    expect(inspector.closeConnection.mock.calls.map(([id]) => id)).toEqual(isClosed ? [name] : []);
  },
);

it.for(["PUT", "DELETE"])("%s is refused for a protected user", async (method) => {
  const users = {
    change: async (_: string, update: (user: User) => unknown) => void (await update(fake({ tags: ["protected"] }))),
  };
  const call = { user: "ada", body: {}, session: { isOperator: false } };
  await expect(findRoute(method, "users/ada").route.run(fake(call), fake({ broker: { users } }))).rejects.toThrow(
    "a protected user",
  );
});
