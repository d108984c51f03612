// An import changes all or nothing, and the deletion of a virtual host leaves nothing to its successor.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { beforeAll, expect, it } from "vitest";
import { ALL_RIGHTS, Managed } from "../managed.ts";

let api: Managed;
beforeAll(async () => {
  api = await Managed.boot({
    AMQP_MAX_NAMESPACE_QUEUES: "2",
    AMQP_MAX_NAMESPACE_BINDINGS: "2",
    AMQP_MAX_NAMESPACE_EXCHANGES: "2",
  });
});

const queues = (names: string) => [...names].map((name) => ({ name, durable: true }));
const binding = (fields: object) => ({
  source: "amq.direct",
  destination: "a",
  destination_type: "queue",
  routing_key: "",
  ...fields,
});
const bindings = (keys: string) => [...keys].map((key) => binding({ routing_key: key }));
const maxQueues = (limit: number) => [{ component: "vhost-limits", name: "limits", value: { "max-queues": limit } }];

it.for<[string, object]>([
  ["AMQP_MAX_NAMESPACE_QUEUES", { queues: queues("abc") }],
  ["AMQP_MAX_NAMESPACE_BINDINGS", { bindings: bindings("xyz") }],
  ["AMQP_MAX_NAMESPACE_EXCHANGES", { exchanges: [..."xyz"].map((name) => ({ name, type: "topic" })) }],
  ["max-queues of 0", { parameters: maxQueues(0) }],
  ["max-queues of 1", { parameters: maxQueues(1), queues: queues("ab") }],
  ["no exchange missing", { bindings: [binding({ source: "missing" })] }],
  ["no queue missing", { bindings: [binding({ destination: "missing" })] }],
  ["no exchange a", { bindings: [binding({ destination_type: "exchange" })] }],
  ["does not exist", { permissions: [{ user: "missing", vhost: "/", ...ALL_RIGHTS }] }],
  ["shovel bad", { parameters: [{ component: "shovel", name: "bad", value: {} }] }],
  [
    "federation is not available",
    {
      parameters: [{ component: "federation-upstream", name: "up", value: {} }],
      policies: [{ name: "p", pattern: ".", definition: { "federation-upstream": "up" } }],
    },
  ],
])("an import that fails with %j leaves no virtual host", async ([reason, file]) => {
  const { body } = await api.ask("POST", "definitions/refused", { queues: queues("a"), ...file });
  expect(body?.reason).toMatch(new RegExp(`^nothing was imported.*${reason}`));
  expect(await api.has("vhosts/refused")).toBe(false);
});

it("an import may fill each limit and be repeated, and a refused one keeps what exists", async () => {
  const file = { queues: queues("ab"), bindings: bindings("xy"), parameters: maxQueues(2) };
  for (const [body, status] of [
    [file, 204],
    [file, 204],
    [{ queues: queues("c") }, 400],
  ] as const)
    expect(await api.ask("POST", "definitions/full", body)).toMatchObject({ status });
  expect(await api.get("queues/full")).toHaveLength(2);
});

it("a single declaration counts towards the limits too", async () => {
  await api.put("vhosts/single");
  for (const name of "aba") await api.fill(name, "", "single");
  expect((await api.ask("PUT", "queues/single/c", { durable: true })).body?.reason).toContain("limit of 2");
  const bind = (key: string) => api.ask("POST", "bindings/single/e/amq.direct/q/a", { routing_key: key });
  for (const key of "xy") expect((await bind(key)).status).toBe(201);
  expect((await bind("z")).body?.reason).toContain("limit of 2");
});

it("a virtual host at its limit of exchanges refuses only new ones, over HTTP and AMQP", async () => {
  await api.put("vhosts/exchanges");
  const put = (name: string) => api.ask("PUT", `exchanges/exchanges/${name}`, { type: "topic", durable: true });
  for (const name of "aba") expect((await put(name)).status).toBeLessThan(300);
  expect((await put("c")).body?.reason).toContain("raise AMQP_MAX_NAMESPACE_EXCHANGES");
  const channel = await api.channel("exchanges");
  channel.on("error", () => undefined);
  await channel.assertExchange("a", "topic");
  await expect(channel.assertExchange("c", "topic")).rejects.toThrow(/506.*has 2 exchanges, the limit/);
});

it("an import gives each user its own rights, and keeps the user of the settings", async () => {
  const { status } = await api.ask("POST", "definitions", {
    users: ["admin", "ada", "bob"].map((name) => ({
      name,
      password: "imported",
      tags: [],
      limits: { "max-channels": 1 },
    })),
    permissions: [{ user: "ada", vhost: "/", ...ALL_RIGHTS }],
    topic_permissions: [{ user: "bob", vhost: "/", exchange: "x", write: "a", read: "b" }],
  });
  expect(status).toBe(204);
  expect(await api.get("vhosts/%2F/permissions")).toMatchObject([{ user: "ada" }, { user: "admin" }]);
  expect(await api.get("topic-permissions")).toMatchObject([{ user: "bob" }]);
  expect(await api.get("user-limits")).toMatchObject([{ user: "ada" }, { user: "bob" }]);
});

it("a virtual host that is deleted and created again is empty, and its neighbour is whole", async () => {
  await api.put("users/eve", { password: "secret", tags: "" });
  const policy = { pattern: "^none", definition: { "max-length": 9 }, "apply-to": "queues" };
  const contents = (vhost: string) =>
    Object.entries({
      [`queues/${vhost}/q`]: { durable: true },
      [`exchanges/${vhost}/x`]: { type: "direct" },
      [`policies/${vhost}/p`]: policy,
      [`operator-policies/${vhost}/p`]: policy,
      [`permissions/${vhost}/eve`]: ALL_RIGHTS,
      [`topic-permissions/${vhost}/eve`]: { exchange: "x", write: "a", read: "b" },
    });
  for (const vhost of ["gone", "kept"]) {
    await api.put(`vhosts/${vhost}`);
    for (const [path, body] of contents(vhost)) await api.put(path, body);
  }
  await api.put("vhost-limits/gone/max-queues", { value: 1 });
  const channel = await api.channel("gone");
  const closed = new Promise((resolve) => channel.once("close", resolve));
  expect((await api.ask("DELETE", "vhosts/gone")).status).toBe(204);
  await closed;
  expect(await api.has("vhosts/gone")).toBe(false);
  await api.put("vhosts/gone");
  for (const vhost of ["gone", "kept"])
    for (const [path] of contents(vhost)) expect(await api.has(path), path).toBe(vhost === "kept");
  expect(await api.get("vhost-limits/gone")).toEqual([]);
});

it("the default virtual host keeps its messages when its deletion is refused", async () => {
  await api.fill("jobs", "a");
  expect((await api.ask("DELETE", "vhosts/%2F")).status).toBe(400);
  expect(await api.drain("jobs")).toBe("a");
});

it("a refused AMQP_DEFINITIONS stops the start, and leaves nothing", async () => {
  const [dataDir, file] = [temporaryFolder("data"), join(temporaryFolder("import"), "definitions.json")];
  writeFileSync(
    file,
    JSON.stringify({ vhosts: [{ name: "new" }], queues: queues("a"), bindings: [binding({ source: "missing" })] }),
  );
  await expect(Managed.boot({ AMQP_DEFINITIONS: file }, dataDir)).rejects.toThrow("no exchange missing");
  const next = await Managed.boot({}, dataDir);
  expect([await next.has("vhosts/new"), await next.has("queues/%2F/a")]).toEqual([false, false]);
});
