// What RabbitMQ's monitors, tools and client suites expect beside messages: limits, timeouts, fields, routes and
// definitions.
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, closing, login, publish } from "../harness/amqplib/logins.ts";
import { freePorts } from "../harness/free-ports.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { missing } from "../harness/script.ts";

const GUEST = { user: "guest", password: "guest" };
const ALL = { configure: ".*", write: ".*", read: ".*" };
const HOST = hostname().replace(/\..*/, "");

let first: BootedGateway;
let second: BootedGateway;
let http: Http;
let opsPort: number | undefined;

beforeAll(async () => {
  [opsPort] = await freePorts(1);
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", NATS_URL: (await startNats()).url };
  first = await bootGateway({ env: { ...env, AMQP_STREAM_MAX_BYTES: "100MiB" }, args: ["--ops-port", `${opsPort}`] });
  second = await bootGateway({ env, args: ["--management-port", "0"] });
  http = new Http(managementUrl(second));
});
afterAll(releaseAll);

const open = async (vhost = "/") => await channelOf(await login(first.port, { ...GUEST, vhost }));
const status = async (method: string, path: string, body?: object) => (await http.ask(method, path, body)).status;

it.skipIf(missing("nagios-plugins-rabbitmq", ["test", "-x", "/usr/bin/check_rabbitmq_overview"]) !== undefined)(
  "passes Debian's Nagios checks",
  async () => {
    await (await open()).assertQueue("watched");
    const value = { "src-uri": "amqp://", "src-queue": "from", "dest-uri": "amqp://", "dest-queue": "to" };
    await http.ask("PUT", "parameters/shovel/%2F/watched", { value });
    await expect.poll(() => http.get("shovels")).toMatchObject([{ state: "running" }]);
    const [node, place] = [
      ["--node", HOST],
      ["--hostname", "127.0.0.1", "--port", new URL(http.url).port],
    ];
    const checks = {
      aliveness: [],
      connections: [],
      objects: [],
      overview: [],
      shovels: [],
      partition: node,
      watermark: node,
      queue: ["--queue", "watched"],
    };
    for (const [name, more] of Object.entries(checks)) {
      const { stdout } = await promisify(execFile)(`/usr/bin/check_rabbitmq_${name}`, [...place, ...more], { env: {} });
      expect(stdout, name).toMatch(/^\S+ OK/);
    }
    await http.ask("DELETE", "shovels/vhost/%2F/watched");
  },
);

it("has the fields and metrics that monitors read", async () => {
  const connection = await connect(first.url, { clientProperties: { connection_name: "billing" } });
  await (await connection.createChannel()).assertQueue("fields");
  const node = `rabbit@${HOST}`;
  const measured = expect.toSatisfy((value: number) => value > 0);
  expect(await http.get(`nodes/${node}`)).toMatchObject({
    mem_limit: measured,
    disk_free: measured,
    disk_free_alarm: false,
  });
  expect(await http.get("overview")).toMatchObject({
    node,
    listeners: [{ protocol: "amqp", port: second.port }, { protocol: "http" }],
  });
  expect(await http.get("queues/%2F/fields?lengths_age=60")).toMatchObject({
    node,
    messages_details: { samples: [{ sample: 0 }] },
  });
  expect(await http.get("vhosts/%2F")).toMatchObject({
    cluster_state: { [node]: "running" },
    message_stats: { publish: 0 },
  });
  const [listed] = await http.get("connections/username/guest");
  expect(listed).toMatchObject({ user_provided_name: "billing", host: "127.0.0.1", port: first.port, ssl: false });
  const closed = closing(connection);
  await http.ask("DELETE", `connections/${encodeURIComponent(listed.name)}`, undefined, { "x-reason": "maintenance" });
  expect((await closed).message).toContain('"CONNECTION_FORCED - maintenance"');

  // A scrape leaves out what NATS does not answer in time.
  const scrape = async () => await (await fetch(`http://127.0.0.1:${opsPort}/metrics?prefix=rabbitmq`)).text();
  for (const name of [
    "resident_memory_limit_bytes",
    "disk_space_available_bytes",
    "queues_declared_total",
    "queues_created_total",
  ])
    await expect.poll(scrape).toMatch(new RegExp(`^rabbitmq_${name} [1-9]`, "m"));
});

it("tells the clients and metrics of another gateway the cluster's name", async () => {
  await http.ask("PUT", "cluster-name", { name: "shop-eu" });
  await expect
    .poll(async () => (await login(first.port, GUEST)).connection.serverProperties.cluster_name)
    .toBe("shop-eu");
  for (const path of ["metrics", "metrics/detailed"])
    expect(await (await fetch(`http://127.0.0.1:${opsPort}/${path}`)).text()).toContain('rabbitmq_cluster="shop-eu"');
});

it("names the virtual host in the recent errors of clients and shovels", async () => {
  await http.ask("PUT", "vhosts/outlet", {});
  await expect((await open("outlet")).checkQueue("absent")).rejects.toThrow("in vhost 'outlet'");
  await expect
    .poll(async () => (await http.get("overview")).refusals[0]?.text)
    .toBe("no queue 'absent' in vhost 'outlet'");
  const value = {
    "src-uri": "amqp:///outlet",
    "src-exchange": "absent",
    "src-exchange-key": "#",
    "dest-uri": "amqp:///outlet",
    "dest-queue": "to",
  };
  expect(await status("PUT", "parameters/shovel/outlet/broken", { value })).toBe(201);
  await expect.poll(async () => (await http.get("shovels/outlet"))[0]?.reason).toContain("in vhost 'outlet'");
  await http.ask("DELETE", "parameters/shovel/outlet/broken");
  await http.ask("DELETE", "vhosts/outlet");
});

it("names the cluster, and lists and deletes users in bulk", async () => {
  expect(await status("PUT", "cluster-name", { name: "prod" })).toBe(204);
  expect(await http.get("overview")).toMatchObject({ cluster_name: "prod" });
  for (const name of ["a", "b"]) await http.ask("PUT", `users/${name}`, { password: "p" });
  expect(await http.get("users/without-permissions")).toMatchObject([{ name: "a" }, { name: "b" }]);
  expect(await status("POST", "users/bulk-delete", { users: ["a", "guest"] })).toBe(400);
  expect(await status("POST", "users/bulk-delete", { users: ["a", "b"] })).toBe(204);
  expect(await http.get("users")).toMatchObject([{ name: "guest" }]);
});

it("enforces the imported limits of a virtual host over both gateways", async () => {
  const vhosts = [{ name: "small", limits: [["max-queues", 2]] }];
  const parameters = [{ vhost: "small", component: "vhost-limits", name: "limits", value: { "max-connections": 2 } }];
  expect(await status("POST", "definitions", { vhosts, parameters })).toBe(204);
  expect(await http.get("vhost-limits")).toEqual([
    { vhost: "small", value: { "max-connections": 2, "max-queues": 2 } },
  ]);
  const declared = await Promise.all(["a", "b", "c"].map((name) => status("PUT", `queues/small/${name}`, {})));
  expect(declared.sort()).toEqual([201, 201, 400]);
  await expect((await open("small")).assertQueue("d")).rejects.toThrow(/406.*queue limit in vhost 'small' \(2\)/);
  const connectSecond = () => login(second.port, { ...GUEST, vhost: "small" });
  await connectSecond();
  await expect(connectSecond()).rejects.toThrow();
  expect(await status("DELETE", "vhost-limits/small/max-connections")).toBe(204);
  await connectSecond();
  expect(await status("PUT", "vhost-limits/small/max-exchanges", { value: 1 })).toBe(400);
});

it("enforces the imported limits of a user over both gateways", async () => {
  const users = [{ name: "few", password: "p", limits: { "max-connections": 2, "max-channels": 2 } }];
  await http.ask("POST", "definitions", { users, permissions: [{ user: "few", vhost: "/", ...ALL }] });
  await http.ask("PUT", "users/few", { password: "p", tags: "management" });
  expect(await http.get("user-limits")).toEqual([{ user: "few", value: users[0]?.limits }]);
  const connectTo = ({ port }: BootedGateway) => login(port, { user: "few", password: "p" });
  await channelOf(await connectTo(first));
  const connection = await connectTo(second);
  await expect(connectTo(first)).rejects.toThrow();
  await channelOf(connection);
  const closed = closing(connection);
  await expect(channelOf(connection)).rejects.toThrow();
  expect(await closed).toMatchObject({ code: 530, message: expect.stringContaining("user limit of (2)") });
  await expect.poll(() => connectTo(second).then(() => true)).toBe(true);
});

it("closes a channel after the timeout of its queue, its policy or its consumer, and no other", async () => {
  await http.ask("PUT", "policies/%2F/slow", { pattern: "^by-policy$", definition: { "consumer-timeout": 200 } });
  const hold = async (queue: string, ofQueue: object, ofConsumer?: object) => {
    const channel = await open();
    await channel.assertQueue(queue, { arguments: ofQueue });
    await publish(channel, "", queue, "held");
    await (ofConsumer ? channel.consume(queue, () => undefined, { arguments: ofConsumer }) : channel.get(queue));
    return channel.codes;
  };
  const [short, long] = [{ "x-consumer-timeout": 100 }, { "x-consumer-timeout": 3_600_000 }];
  const codes = [
    ...[await hold("untimed", {}, {}), await hold("overridden", short, long)],
    ...[await hold("by-argument", short), await hold("by-policy", {}, {}), await hold("by-consumer", {}, short)],
  ];
  await expect.poll(() => codes).toEqual([[], [], [406], [406], [406]]);
});

it("gives a predeclared exchange the alternate exchange of a policy", async () => {
  const channel = await open();
  await channel.assertExchange("rest", "fanout");
  await channel.assertQueue("rest");
  await channel.bindQueue("rest", "rest", "");
  await publish(channel, "amq.topic", "unbound", "before");
  await http.ask("PUT", "policies/%2F/rest", {
    pattern: "^amq\\.topic$",
    definition: { "alternate-exchange": "rest" },
  });
  await publish(channel, "amq.topic", "unbound", "during");
  await http.ask("DELETE", "policies/%2F/rest");
  await publish(channel, "amq.topic", "unbound", "after");
  expect(await drain(channel, "rest")).toEqual(["during"]);
});

it("removes line breaks from names, and refuses a settled tag and a recovery in place", async () => {
  const channel = await open();
  expect((await channel.assertQueue("two\r\nlines")).queue).toBe("twolines");
  await channel.assertExchange("an\nexchange", "fanout");
  await channel.bindQueue("two\nlines", "an\nexchange", "");
  await publish(channel, "anexchange", "", "x");
  const message = await channel.get("twolines");
  if (message === false) throw new Error("no message");
  channel.ack(message);
  channel.nack(message, true);
  await expect.poll(() => channel.codes).toEqual([406]);
  // amqplib's recover() always requeues.
  // Cast: amqplib's types omit `rpc`.
  const raw = (await open()) as unknown as { rpc(method: number, fields: object, reply: number): Promise<unknown> };
  await expect(raw.rpc((60 << 16) | 110, { requeue: false }, (60 << 16) | 111)).rejects.toThrow(/540.*requeue=false/);
});

it("imports what RabbitMQ imports, and refuses federation that is in use", async () => {
  const policies = [{ vhost: "/", name: "fed", pattern: "^none$", definition: { "federation-upstream-set": "all" } }];
  const { status: imported, headers } = await http.ask("POST", "definitions", {
    vhosts: [{ name: "logs", default_queue_type: "stream" }],
    users: [{ name: "odd", password_hash: "c2hvcnQ=", tags: "" }],
    queues: [
      { vhost: "/", name: "plain" },
      { vhost: "logs", name: "log" },
    ],
    bindings: [{ vhost: "/", source: "", destination: "plain", routing_key: "plain" }],
    policies,
  });
  expect([imported, headers.get("import-notes")]).toEqual([
    204,
    expect.stringMatching(/user odd.*federation-upstream-set/),
  ]);
  expect(await http.get("queues/logs/log")).toMatchObject({ type: "stream" });
  const parameters = [{ vhost: "/", component: "federation-upstream", name: "up", value: { uri: first.url } }];
  expect(await status("POST", "definitions", { parameters })).toBe(204);
  const refused = await http.ask("POST", "definitions", { parameters, policies });
  expect(refused.body.reason).toContain("federation-upstream up in vhost /: federation is not available");
});

it("loads a folder of definitions with the default queue type of rabbitmq.conf, and offers ANONYMOUS", async () => {
  const folder = temporaryFolder("definitions");
  writeFileSync(join(folder, "1.json"), JSON.stringify({ queues: [{ vhost: "new", name: "loaded" }] }));
  writeFileSync(
    join(folder, "2.json"),
    JSON.stringify({ bindings: [{ vhost: "new", source: "amq.topic", destination: "loaded" }] }),
  );
  writeFileSync(join(folder, "rabbitmq.conf"), `default_queue_type = quorum\nload_definitions = ${folder}`);
  const { url } = await bootGateway({
    env: { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: join(folder, "rabbitmq.conf") },
  });
  const credentials = { mechanism: "ANONYMOUS", response: () => Buffer.alloc(0) };
  await (await connect(first.url, { credentials })).close();
  for (const [vhost, queue] of [
    ["%2F", "declared"],
    ["new", "loaded"],
  ] as const) {
    const connection = await connect(`${url}/${vhost}`, { credentials });
    const channel = await connection.createChannel();
    await (vhost === "new" ? channel.checkQueue(queue) : channel.assertQueue(queue));
    await channel.assertQueue(queue, { arguments: { "x-queue-type": "quorum" } });
    await connection.close();
  }
});
