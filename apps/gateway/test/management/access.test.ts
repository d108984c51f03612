// The management API admits a request by its origin and by its user's rights, and takes only the messages that it
// selects.
import { once } from "node:events";
import { get } from "node:http";
import { Http } from "@amqp/harness/gateways/http.ts";
import { beforeAll, expect, it } from "vitest";
import { ALL_RIGHTS, Managed } from "../managed.ts";

let api: Managed;
const as = (user: string) => new Http(api.url, `${user}:secret`);
beforeAll(async () => {
  api = await Managed.boot({ AMQP_MANAGEMENT_URL: "https://mq.test" });
  await api.put("vhosts/closed");
  for (const tags of ["management", "policymaker", "monitoring", "administrator"]) {
    await api.put(`users/${tags}`, { password: "secret", tags });
    await api.put(`permissions/%2F/${tags}`, { configure: "^$", write: "^$", read: "^$" });
  }
});

it.for([
  [{ host: "localhost" }, 200],
  [{ host: "mq.test" }, 200],
  [{ host: "other.test" }, 403],
  [{ origin: "https://mq.test" }, 200],
  [{ origin: "http://mq.test" }, 403],
  [{ host: "localhost:1", origin: "http://localhost:1" }, 200],
  [{ host: "localhost:1", origin: "http://localhost:2" }, 403],
  [{ "sec-fetch-site": "same-origin" }, 200],
  [{ "sec-fetch-site": "same-site" }, 403],
  [{ "sec-fetch-site": "cross-site" }, 403],
] as const)("a request with the headers %j gets %i", async ([headers, status]) => {
  const [response] = await once(
    get(`${api.url}/api/whoami`, { headers, auth: "admin:secret", agent: false }),
    "response",
  );
  expect(response.resume().statusCode).toBe(status);
});

it.for(["management", "monitoring", "administrator"])("the tag %s replaces no right on a queue", async (user) => {
  await api.fill("jobs", "a");
  for (const [method, path] of [
    ["DELETE", ""],
    ["DELETE", "/contents"],
    ["GET", "/peek"],
    ["POST", "/get"],
    ["POST", "/move"],
    ["POST", "/discard"],
    ["POST", "/repair"],
  ] as const) {
    const { body } = await as(user).ask(method, `queues/%2F/jobs${path}`, method === "POST" ? {} : undefined);
    expect(body?.reason, path).toMatch(/access to queue/);
  }
  expect(await api.drain("jobs")).toBe("a");
});

it.for([
  ["policymaker", "%2F", true],
  ["policymaker", "closed", false],
  ["administrator", "closed", true],
] as const)("%s may set a policy in %s: %s", async ([user, vhost, isAllowed]) => {
  const path = `policies/${vhost}/${user}`;
  await as(user).ask("PUT", path, { pattern: "^none", definition: { "max-length": 1 } });
  expect(await api.has(path)).toBe(isAllowed);
});

it("a monitor cannot close the connection of another user", async () => {
  const channel = await api.channel();
  const [{ name }] = await as("monitoring").get("connections");
  const { body } = await as("monitoring").ask("DELETE", `connections/${encodeURIComponent(name)}`);
  expect(body?.reason).toContain("administrator");
  await channel.checkExchange("amq.direct");
});

it("a user may reach its limits of connections and channels, but not pass them", async () => {
  await api.put("users/limited", { password: "secret", tags: "" });
  await api.put("permissions/%2F/limited", ALL_RIGHTS);
  await api.put("user-limits/limited/max-connections", { value: 1 });
  const open = () => api.channel("", "limited:secret");
  await open();
  await expect(open()).rejects.toThrow();
  await api.ask("DELETE", "user-limits/limited/max-connections");
  await api.put("user-limits/limited/max-channels", { value: 2 });
  await open();
  await expect(open()).rejects.toThrow();
});

it("a read-only API changes nothing, and exports no secrets", async () => {
  const readOnly = await Managed.boot({ AMQP_MANAGEMENT_READ_ONLY: "1" });
  for (const [method, path] of [
    ["PUT", "queues/%2F/q"],
    ["DELETE", "queues/%2F/q"],
    ["POST", "queues/%2F/q/get"],
    ["GET", "definitions?secrets=true"],
  ] as const)
    expect((await readOnly.ask(method, path)).body?.reason, path).toContain("read-only");
  expect(await readOnly.get("definitions")).toMatchObject({ queues: [] });
});

it.for([
  ["discard", { message_id: "b" }, "ac", 200],
  ["discard", { correlation_id: "b" }, "ac", 200],
  ["discard", { header: "tag=b" }, "ac", 200],
  ["discard", { text: "b" }, "ac", 200],
  ["discard", { count: 2 }, "c", 200],
  ["discard", { reason: "expired" }, "abc", 200],
  ["discard", { origin: "other" }, "abc", 200],
  ["discard", { sequences: [999_999] }, "abc", 200],
  ["discard", { looping: true }, "abc", 400],
  ["discard", { txt: "b" }, "abc", 400],
  ["move", { to_queue: "jobs", to_exchange: "amq.direct" }, "abc", 400],
  ["move", { routing_key: "jobs" }, "abc", 400],
  ["get", {}, "abc", 200],
  ["get", { ackmode: "reject_requeue_true" }, "abc", 200],
  ["get", { ackmode: "reject_requeue_false" }, "bc", 200],
] as const)("of the messages abc, %s with %j leaves %j", async ([action, body, left, expected]) => {
  await api.fill("selected", "abc");
  const { status } = await api.ask("POST", `queues/%2F/selected/${action}`, body);
  expect([status, await api.drain("selected")]).toEqual([expected, left]);
});
