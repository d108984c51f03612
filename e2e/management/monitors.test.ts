// Answers that RabbitMQ's monitors and tools read.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { declareDelayed, publishDelayed } from "../harness/delays.ts";
import { freePorts } from "../harness/free-ports.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { scrape } from "../harness/gateways/ops.ts";
import { isLongRun } from "../harness/long-run.ts";
import { type NatsServer, startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo } from "../harness/rhea/links.ts";

let gateway: BootedGateway;
let opsPort: number;
let http: Http;
let nats: NatsServer;
const open = async () => await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));

beforeAll(async () => {
  nats = await startNats();
  [opsPort = 0] = await freePorts(1);
  gateway = await bootGateway({
    args: [
      "--profile=rabbitmq",
      "--user=guest:guest",
      "--management-port=0",
      `--ops-port=${opsPort}`,
      "--stream-max-bytes=1GB",
    ],
    env: { NATS_URL: nats.url, AMQP_CONSUMER_TIMEOUT: "1800" },
  });
  http = new Http(managementUrl(gateway));
});
afterAll(releaseAll);

it("a consumer has the time limit that applies to it", async () => {
  const channel = await open();
  await channel.assertQueue("plain");
  await channel.assertQueue("timed", { arguments: { "x-consumer-timeout": 60_000 } });
  await channel.consume("plain", () => undefined);
  await channel.consume("timed", () => undefined);
  await channel.consume("timed", () => undefined, { arguments: { "x-consumer-timeout": 90_000 } });
  const timeouts = [1_800_000, 60_000, 90_000].map((each) => ({ consumer_timeout: each }));
  expect(await http.get("consumers")).toMatchObject(timeouts);
});

it("a local shovel is listed as the consumer that is counted", async () => {
  const value = { "src-uri": "amqp://", "src-queue": "from", "dest-uri": "amqp://", "dest-queue": "to" };
  await http.ask("PUT", "parameters/shovel/%2F/local", { value });
  const source = async () => (await http.ask("GET", "queues/%2F/from")).body;
  await expect.poll(source).toMatchObject({ consumers: 1, consumer_details: [{ consumer_tag: "shovel" }] });
  await http.ask("DELETE", "parameters/shovel/%2F/local");
  await expect.poll(source).toMatchObject({ consumers: 0, consumer_details: [] });
});

it("a node has its memory by use", async () => {
  const [{ name }] = await http.get("nodes");
  const { memory } = await http.get(`nodes/${name}/memory`);
  expect(memory).toMatchObject({ binary: 0, other_system: memory.total.rss, strategy: "rss" });
  expect(memory.total.rss).toBeGreaterThan(2 ** 20);
  expect((await http.get(`nodes/${name}/memory/relative`)).memory).toMatchObject({ other_system: 100, total: 100 });
  expect((await http.ask("GET", "nodes/other/memory")).status).toBe(404);
});

it.each(["queues", "queues/%2F", "queues/detailed"])("%s has the time of each oldest message", async (path) => {
  const channel = await open();
  await channel.assertQueue("empty");
  await channel.assertQueue("filled");
  await publish(channel, "", "filled", "m");
  const { head_message_timestamp: time } = await http.get("queues/%2F/filled");
  expect(time).toBeGreaterThan(0);
  const expected = [
    ["empty", null],
    ["filled", time],
  ].map(([name, at]) => expect.objectContaining({ name, head_message_timestamp: at }));
  await expect.poll(() => http.get(path)).toEqual(expect.arrayContaining(expected));
});

it("a void argument is shown as RabbitMQ's word for it", async () => {
  const channel = await open();
  await channel.assertQueue("void", { arguments: { note: null } });
  await channel.assertExchange("void", "headers", { arguments: { note: null } });
  await channel.bindQueue("void", "void", "", { note: null });
  const shown = { arguments: { note: "undefined" } };
  for (const path of ["queues/%2F/void", "exchanges/%2F/void"]) expect(await http.get(path)).toMatchObject(shown);
  expect(await http.get("bindings/%2F/e/void/q/void")).toMatchObject([shown]);
});

it("definitions can be uploaded as a form", async () => {
  const upload = async (field: string): Promise<number> => {
    const body = new FormData();
    body.set(field, new Blob([JSON.stringify({ queues: [{ name: "uploaded", vhost: "/" }] })]), "definitions.json");
    const headers = { authorization: `Basic ${btoa("guest:guest")}` };
    return (await fetch(`${http.url}/api/definitions`, { method: "POST", headers, body })).status;
  };
  expect([await upload("other"), await upload("file")]).toEqual([400, 204]);
  expect(await http.get("queues/%2F/uploaded")).toMatchObject({ name: "uploaded" });
});

it("topology shows the limits of a policy", async () => {
  await (await open()).assertQueue("limited", { maxLength: 5 });
  const definition = { "max-length": 9, "max-length-bytes": 100, overflow: "reject-publish" };
  await http.ask("PUT", "policies/%2F/limits", { pattern: "^limited$", definition });
  const { out } = await start(["topology"], { NATS_URL: nats.url }).end;
  expect(out).toMatch(/limited .*x-max-length=5 x-max-length-bytes=100 x-overflow=reject-publish/);
});

it("an AMQP 1.0 connection that an operator closes gets RabbitMQ's words", async () => {
  const connection = await connectTo(gateway.port, { container_id: "closed" });
  const ended = once(connection, "connection_close");
  const { name } = (await http.get("connections")).find(
    (each: { container_id?: string }) => each.container_id === "closed",
  );
  await http.ask("DELETE", `connections/${encodeURIComponent(name)}`);
  await ended;
  expect(connection.error).toMatchObject({ description: expect.stringMatching(/^Connection forced: /) });
});

it("a 405 lists the allowed methods", async () => {
  expect((await http.ask("POST", "queues/%2F/any")).headers.get("allow")).toBe("GET, HEAD, PUT, DELETE");
  expect((await fetch(http.url, { method: "POST" })).headers.get("allow")).toBe("GET, HEAD");
});

/** What the rules of RabbitMQ's cluster operator and its overview dashboard read, without the prefix. */
const PUBLISHED_SERIES = [
  ...`alarms_memory_used_watermark alarms_free_disk_space_watermark alarms_file_descriptor_limit build_info identity_info
    channels channels_closed_total channels_opened_total connections connections_closed_total connections_opened_total
    channel_messages_unroutable_dropped_total channel_messages_unroutable_returned_total detailed_queue_consumers detailed_queue_messages
    disk_space_available_bytes disk_space_available_limit_bytes erlang_uptime_seconds global_consumers global_publishers message_size_bytes
    process_resident_memory_bytes queue_messages_ready queue_messages_unacked queues queues_created_total queues_declared_total
    queues_deleted_total resident_memory_limit_bytes`.split(/\s+/),
  ...`acknowledged confirmed delivered delivered_consume_auto_ack delivered_consume_manual_ack delivered_get_auto_ack get_empty routed
    delivered_get_manual_ack received received_confirm redelivered unroutable_dropped unroutable_returned`
    .split(/\s+/)
    .map((name) => `global_messages_${name}_total`),
  ...(process.platform === "linux" ? ["process_max_fds", "process_open_fds"] : []),
];

it("each series of RabbitMQ's published alerts and dashboard exists, or the manual names its replacement", async () => {
  const channel = await open();
  await channel.assertQueue("counted");
  await publish(channel, "amq.direct", "nobody", "m");
  const manual = readFileSync(new URL("../../docs/reference/metrics.md", import.meta.url), "utf8");
  const missing = async (): Promise<readonly string[]> => {
    const pages = ["", "/detailed?family=queue_coarse_metrics&family=queue_consumer_count"].map((path) =>
      scrape(opsPort, path),
    );
    const names = (await Promise.all(pages)).flatMap((page) => [...page.keys()].map((key) => key.replace(/\{.*/, "")));
    return PUBLISHED_SERIES.filter(
      (name) => !names.includes(`rabbitmq_${name}`) && !manual.includes(`| \`rabbitmq_${name}\` `),
    );
  };
  await expect.poll(missing, { interval: 500 }).toEqual([]);
  expect(Object.fromEntries(await scrape(opsPort))).toMatchObject({
    rabbitmq_channel_messages_unroutable_dropped_total: 1,
    rabbitmq_alarms_free_disk_space_watermark: 0,
  });
});

it("the detailed metrics have the node, the churn and each exchange", async () => {
  await publish(await open(), "amq.topic", "nowhere", "m");
  const families = ["node_coarse", "connection_churn", "channel_exchange"].map((name) => `family=${name}_metrics`);
  const text = await (await fetch(`http://127.0.0.1:${opsPort}/metrics/detailed?${families.join("&")}`)).text();
  expect(text).toMatch(/^rabbitmq_detailed_process_resident_memory_bytes [1-9]/m);
  expect(text).toMatch(/^rabbitmq_detailed_connections_opened_total [1-9]/m);
  expect(text).toMatch(/^rabbitmq_detailed_channel_messages_unroutable_dropped_total\{.*"amq.topic".*\} 1$/m);
});

it("the detailed metrics count the messages that reached each queue", async () => {
  const channel = await open();
  await channel.assertQueue("arrivals");
  for (const body of ["a", "b"]) await publish(channel, "", "arrivals", body);
  await channel.get("arrivals", { noAck: true });
  const url = `http://127.0.0.1:${opsPort}/metrics/detailed?family=channel_queue_exchange_metrics&queue=arrivals`;
  await expect
    .poll(async () => await (await fetch(url)).text())
    .toContain('rabbitmq_detailed_queue_messages_published_total{queue_vhost="/",queue="arrivals"} 2');
  const filtered = (pattern: string) => fetch(url.replace("=arrivals", `=${encodeURIComponent(pattern)}`));
  expect(await (await filtered("^arr.*s$")).text()).toContain('queue="arrivals"');
  expect(await (await filtered("^rrivals")).text()).not.toContain('queue="arrivals"');
  expect((await filtered("(")).status).toBe(400);
  await channel.deleteQueue("arrivals");
});

it("the disk's limit is the reserve at which publishers are refused", async () => {
  const limits = async (): Promise<readonly unknown[]> => [
    (await scrape(opsPort)).get("rabbitmq_disk_space_available_limit_bytes"),
    (await http.get("nodes"))[0].disk_free_limit,
  ];
  await expect.poll(limits, { interval: 500 }).toEqual([100_000_000, 100_000_000]);
});

it("a delayed exchange counts its messages, also for a monitor without rights", async () => {
  const channel = await open();
  for (const name of ["later", "other"]) await declareDelayed(channel, name, "topic");
  for (const name of ["later", "later", "other", "later"]) await publishDelayed(channel, name, "m", 3_600_000);
  await http.ask("PUT", "users/monitor", { password: "secret", tags: "monitoring" });
  await http.ask("PUT", "permissions/%2F/monitor", { configure: "", write: "", read: "" });
  expect(await new Http(http.url, "monitor:secret").get("exchanges/%2F/later")).toMatchObject({ messages_delayed: 3 });
});

if (isLongRun)
  it("the count of delayed messages goes on beyond those that are searched", async () => {
    await http.ask("PUT", "vhosts/deep", {});
    const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest", vhost: "deep" }));
    await declareDelayed(channel, "many");
    for (let sent = 0; sent < 10_500; sent++)
      channel.publish("many", "k", Buffer.alloc(0), { headers: { "x-delay": 3_600_000 } });
    await channel.waitForConfirms();
    expect(await http.get("exchanges/deep/many")).toMatchObject({
      messages_delayed: 10_500,
      messages_delayed_complete: false,
    });
  });

it("user set --no-password creates a user whom no password logs in", async () => {
  expect(await start(["user", "set", "CN=app", "--no-password", "--nats-url", nats.url]).end).toMatchObject({
    code: 0,
  });
  await expect.poll(() => http.get("users/CN=app")).toMatchObject({ password_hash: "" });
  await expect(login(gateway.port, { user: "CN=app", password: "" })).rejects.toThrow("403");
});

it("a protected user is neither changed nor deleted", async () => {
  await http.ask("PUT", "users/kept", { password: "secret", tags: "protected" });
  expect((await http.ask("PUT", "users/kept", { tags: "" })).status).toBe(400);
  expect((await http.ask("DELETE", "users/kept")).status).toBe(400);
  expect((await http.ask("POST", "users/bulk-delete", { users: ["kept"] })).status).toBe(204);
  expect(await http.get("users/kept")).toMatchObject({ tags: ["protected"] });
});
