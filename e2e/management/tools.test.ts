// Requests of Terraform, Ansible, Hop and EasyNetQ, with RabbitMQ's answers.
import { beforeAll, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { temporaryFolder } from "../harness/owned.ts";

const ARGS = ["--profile", "rabbitmq", "--management-port", "0", "--user", "guest:guest"];
const GUEST = { user: "guest", password: "guest" };
const ALL = { configure: ".*", write: ".*", read: ".*" };
let gateway: BootedGateway;
let http: Http;
beforeAll(async () => {
  gateway = await bootGateway({ args: ARGS });
  http = new Http(managementUrl(gateway));
  await http.ask("PUT", "queues/%2F/q", {});
});
const status = async (...request: Parameters<Http["ask"]>): Promise<number> => (await http.ask(...request)).status;

it.each(["q/q", "e/amq.fanout"])("deletes a binding to %s by its plain, listed and formerly listed key", async (to) => {
  const path = `bindings/%2F/e/amq.topic/${to}`;
  for (const [key, args] of [
    ["a b.*.#"],
    ["a+b.%2A.%23"],
    ["a%20b.*.%23"],
    ["a%20b.*.%23~eyJrIjoxfQ", { k: 1 }],
  ] as const) {
    await http.ask("POST", path, { routing_key: "a b.*.#", arguments: args });
    expect(await status("DELETE", `${path}/${encodeURIComponent(key)}`), key).toBe(204);
    expect(await http.get(path)).toEqual([]);
  }
});

it("reports a queue's exclusive consumer, its arguments, and the figures that are asked for", async () => {
  const channel = await channelOf(await login(gateway.port, GUEST));
  await channel.consume("q", () => undefined, { exclusive: true, consumerTag: "only", priority: 3 });
  expect(await http.get("queues/%2F/q?lengths_age=600&lengths_incr=5")).toMatchObject({
    exclusive_consumer_tag: "only",
    consumer_details: [{ arguments: { "x-priority": 3 } }],
    messages_ready_details: {
      avg: 0,
      avg_rate: 0,
      samples: expect.arrayContaining([{ sample: 0, timestamp: expect.any(Number) }]),
    },
  });
  expect((await http.get("queues?disable_stats=true"))[0]).not.toHaveProperty("messages");
  expect(await http.get("queues?disable_stats=true&enable_queue_totals=true")).toMatchObject([{ messages: 0 }]);
});

it("creates a user without a password, who cannot log in", async () => {
  expect(await status("PUT", "users/bare", { tags: "administrator" })).toBe(201);
  expect((await new Http(http.url, "bare:").ask("GET", "whoami")).status).toBe(401);
});

it("reads back a virtual host's tracing until it is turned off, or the virtual host is deleted", async () => {
  const tracingAfter = async (body: object): Promise<unknown> => {
    await http.ask("PUT", "vhosts/traced", body);
    return (await http.get("vhosts/traced")).tracing;
  };
  for (const tracing of [true, false, true]) expect(await tracingAfter({ tracing })).toBe(tracing);
  expect(await tracingAfter({ description: "other" })).toBe(true);
  await http.ask("DELETE", "vhosts/traced");
  expect(await tracingAfter({})).toBe(false);
});

it("has no permissions in a missing virtual host", async () => {
  expect(await status("GET", "permissions/missing/guest")).toBe(404);
  for (const kind of ["permissions", "topic-permissions"])
    expect(await status("PUT", `${kind}/missing/guest`, { ...ALL, exchange: "x" })).toBe(400);
});

it("protects a virtual host from deletion", async () => {
  await http.ask("PUT", "vhosts/kept", { tracing: false });
  expect(await status("POST", "vhosts/kept/deletion/protection")).toBe(204);
  expect(await status("DELETE", "vhosts/kept")).toBe(412);
  expect(await http.get("vhosts/kept")).toMatchObject({ protected_from_deletion: true });
  expect(await status("DELETE", "vhosts/kept/deletion/protection")).toBe(204);
  expect(await status("DELETE", "vhosts/kept")).toBe(204);
});

it("revokes a virtual host from the user of the settings, until it is granted or created again", async () => {
  const options = { args: ARGS, dataDir: temporaryFolder("amqp-revoked") };
  const first = await bootGateway(options);
  const before = new Http(managementUrl(first));
  for (const vhost of ["granted", "created"]) {
    await before.ask("PUT", `vhosts/${vhost}`, {});
    expect((await before.ask("DELETE", `permissions/${vhost}/guest`)).status).toBe(204);
  }
  await before.ask("PUT", "users/guest", { tags: "administrator,monitoring" });
  await first.stop();
  const second = await bootGateway(options);
  const after = new Http(managementUrl(second));
  expect(await after.get("permissions")).toMatchObject([{ vhost: "/" }]);
  await expect(login(second.port, { ...GUEST, vhost: "granted" })).rejects.toThrow();
  await after.ask("PUT", "permissions/granted/guest", ALL);
  for (const method of ["DELETE", "PUT"]) await after.ask(method, "vhosts/created", {});
  for (const vhost of ["granted", "created"]) await login(second.port, { ...GUEST, vhost });
});

it("the overview has the rates that Datadog graphs, and the counters that rabbitui needs", async () => {
  const own = await bootGateway({ args: ARGS });
  const overview = () => new Http(managementUrl(own)).get("overview");
  const channel = await channelOf(await login(own.port, GUEST));
  await channel.assertQueue("jobs");
  await overview();
  for (const queue of ["jobs", "jobs", "jobs", "absent"]) channel.sendToQueue(queue, Buffer.from("job"));
  await channel.waitForConfirms();
  await channel.get("jobs", { noAck: true });
  await expect.poll(async () => (await overview()).queue_totals.messages_ready_details.rate).toBeGreaterThan(0);
  await expect.poll(overview).toMatchObject({
    message_stats: { disk_writes: 3, disk_reads: 1, disk_reads_details: { rate: expect.any(Number) } },
    queue_totals: { messages: 2, messages_unacknowledged_details: { rate: 0 } },
  });
});

it("mutes the warnings of queues with the longest names", async () => {
  const paths = ["a", "b"].map((end) => encodeURIComponent("ü".repeat(127) + end));
  for (const path of paths) {
    await http.ask("PUT", `queues/%2F/${path}`, {});
    expect(await status("PUT", `mutes/%2F/queue/${path}/consumers-missing`, {})).toBe(204);
  }
  expect(await status("DELETE", `mutes/%2F/queue/${paths[0]}/consumers-missing`)).toBe(204);
  expect(await http.get("mutes")).toMatchObject([{ name: decodeURIComponent(paths[1] ?? "") }]);
  for (const path of paths) await http.ask("DELETE", `queues/%2F/${path}`);
});
