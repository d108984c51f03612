// Who may browse, move and change: users' rights, Service Bus keys, other sites, and the read-only setting.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it } from "vitest";
import { Http } from "../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { declareWork, poison, startSite } from "./incident.ts";

afterEach(releaseAll);

const CHANGES = [
  ["POST", "queues/%2F/dead/move"],
  ["POST", "queues/%2F/dead/discard"],
  ["POST", "queues/%2F/dead/get"],
  ["DELETE", "queues/%2F/dead/contents"],
  ["DELETE", "queues/%2F/dead"],
  ["PUT", "exchanges/%2F/new"],
  ["POST", "definitions"],
  ["POST", "servicebus/bulk/discard"],
  ["DELETE", "servicebus/bulk"],
] as const;

it("moves only with the rights to read the source and to write to the target", async () => {
  const { http, channel } = await startSite({ env: { AMQP_USER: "admin:secret-1" } }, "admin:secret-1");
  await declareWork(channel, "work", "dead");
  await poison(channel, ["work", "dead"], "x");
  const user = async (name: string, tags: string, read: string, write: string): Promise<Http> => {
    await http.ask("PUT", `users/${name}`, { password: name, tags });
    await http.ask("PUT", `permissions/%2F/${name}`, { configure: "^$", read, write });
    return new Http(http.url, `${name}:${name}`);
  };
  const watcher = await user("watcher", "monitoring", "^$", "^$");
  const reader = await user("reader", "management", "^dead$", "^$");
  const fixer = await user("fixer", "management", "^dead$", "^amq\\.default$");
  const status = async (who: Http, path: string): Promise<number> => (await who.ask("GET", path)).status;
  for (const [method, path] of CHANGES) expect((await watcher.ask(method, path, {})).status, path).toBe(403);
  for (const path of ["queues/%2F/dead/peek", "queues/%2F/dead/dead-letters", "servicebus/bulk/peek"])
    expect(await status(watcher, path), path).toBe(403);
  for (const path of ["storage", "servicebus"])
    expect([await status(watcher, path), await status(reader, path)], path).toEqual([200, 403]);
  expect(await reader.ask("POST", "queues/%2F/dead/move", {})).toMatchObject({
    status: 403,
    body: { reason: expect.stringContaining("may not publish") },
  });
  await expect.poll(() => http.get("queues/%2F/dead/peek")).toHaveLength(1);
  expect(await http.get("queues/%2F/work/peek")).toEqual([]);
  expect((await fixer.ask("POST", "queues/%2F/dead/move", {})).body).toMatchObject({ moved: 1 });
});

it("keeps Service Bus from an anonymous user if it has keys, and every change from other sites", async () => {
  const keys = join(temporaryFolder("amqp-keys"), "keys.json");
  writeFileSync(keys, JSON.stringify({ root: { key: "a-key-of-this-test", rights: ["Manage"] } }));
  const { http, channel } = await startSite({ args: ["--servicebus-keys", keys] });
  for (const path of ["servicebus", "servicebus/bulk/peek"])
    expect((await http.ask("GET", path)).body.reason).toContain("protected by keys");
  await declareWork(channel, "work", "dead");
  await poison(channel, ["work", "dead"], "x");
  for (const headers of [{ origin: "http://other.example" }, { origin: "null" }, { "sec-fetch-site": "same-site" }])
    for (const [method, path] of CHANGES)
      expect((await http.ask(method, path, {}, headers)).body.error).toBe("forbidden");
  expect(await http.get("queues/%2F/dead/peek")).toHaveLength(1);
});

it("refuses every change while it is read-only", async () => {
  const { http, channel } = await startSite({ args: ["--management-read-only"] });
  await declareWork(channel, "work", "dead");
  await poison(channel, ["work", "dead"], "x");
  for (const [method, path] of CHANGES) expect((await http.ask(method, path, {})).body.error, path).toBe("read_only");
  expect(await http.get("queues/%2F/dead/peek")).toMatchObject([{ redelivered: false }]);
});
