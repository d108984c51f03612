// A shovel takes no more than its definition, its login and the gateway's settings allow.

import { Http } from "@amqp/harness/gateways/http.ts";
import { beforeAll, expect, it } from "vitest";
import { ALL_RIGHTS, Managed } from "../managed.ts";

let api: Managed;
beforeAll(async () => {
  api = await Managed.boot({ AMQP_SHOVEL_HOSTS: "allowed.test" });
  await api.put("users/writer", { password: "secret", tags: "" });
  await api.put("permissions/%2F/writer", { configure: ".*", write: ".*", read: "^$" });
});

/** Starts a shovel from a queue of its name, which has the messages a, b and c. */
async function start(name: string, fields: object): Promise<void> {
  await api.fill(name, "abc");
  const value = {
    "src-uri": "amqp://",
    "src-queue": name,
    "dest-uri": "amqp://",
    "dest-queue": `${name}-out`,
    ...fields,
  };
  await api.put(`parameters/shovel/%2F/${name}`, { value });
}

const statusOf = async (name: string) =>
  (await api.get("shovels")).find((each: { name: string }) => each.name === name);

it.for([
  [2, "c", "ab"],
  ["queue-length", "", "abc"],
] as const)("with src-delete-after %s, it leaves %j and is deleted", async ([limit, left, moved]) => {
  const name = `after-${limit}`;
  await start(name, { "src-delete-after": limit });
  await expect.poll(() => statusOf(name)).toBeUndefined();
  expect([await api.drain(name), await api.drain(`${name}-out`)]).toEqual([left, moved]);
});

it.for([
  ["password", "amqp://admin:wrong@", "was refused"],
  ["rights", "amqp://writer:secret@", "access to queue"],
  ["host", "amqp://admin:secret@127.0.0.1:PORT", "AMQP_SHOVEL_HOSTS"],
] as const)("with the wrong %s, it takes nothing", async ([name, uri, reason]) => {
  await start(name, { "src-uri": uri.replace("PORT", `${api.gateway.port}`), "reconnect-delay": 0 });
  await expect.poll(() => statusOf(name)).toMatchObject({ reason: expect.stringContaining(reason) });
  expect(await api.drain(name)).toBe("abc");
});

it("keeps a message whose destination queue is gone, and returns it when the shovel is deleted", async () => {
  await api.fill("lost-out");
  await start("lost", { "dest-predeclared": true });
  await expect.poll(() => statusOf("lost")).toMatchObject({ forwarded: 3 });
  await api.ask("DELETE", "queues/%2F/lost-out");
  await api.fill("lost", "d");
  await expect.poll(() => statusOf("lost")).toMatchObject({ state: "blocked", forwarded: 3 });
  await api.ask("DELETE", "parameters/shovel/%2F/lost");
  await expect.poll(() => api.drain("lost")).toBe("d");
});

it.for([
  ["unrestricted", "amqp://", ".*", true],
  ["restricted", "amqp://", "^in$", false],
  ["logged-in", "amqp://logged-in:secret@", "^in$", true],
  ["limited-by-topic", "amqp://", ".*", false],
  ["elsewhere", "amqp:///other", ".*", false],
  ["naming-a-file", "amqp://?keyfile=key.pem", ".*", false],
] as const)("the policymaker %s may use %s with the read pattern %s: %s", async ([name, uri, read, isAllowed]) => {
  await api.put(`users/${name}`, { password: "secret", tags: "policymaker" });
  await api.put(`permissions/%2F/${name}`, { ...ALL_RIGHTS, read });
  if (name === "limited-by-topic")
    await api.put(`topic-permissions/%2F/${name}`, { exchange: "x", write: "a", read: "a" });
  const value = { "src-uri": uri, "src-queue": "in", "dest-uri": uri, "dest-queue": "out" };
  const path = `parameters/shovel/%2F/${name}`;
  await new Http(api.url, `${name}:secret`).ask("PUT", path, { value });
  expect((await api.ask("DELETE", path)).status).toBe(isAllowed ? 204 : 404);
});
