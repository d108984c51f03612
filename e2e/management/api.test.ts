// RabbitMQ's HTTP API as tools use it: shapes, pages, errors, and operations. Two workers: one of them serves it for
// both.

import { connect } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo } from "../harness/rhea/links.ts";

let http: Http;
let amqpUrl: string;

beforeAll(async () => {
  const gateway = await startGateway({ args: ["--workers", "2", "--management-port", "0", "--vhosts", "acme"] });
  http = new Http(managementUrl(gateway));
  amqpUrl = gateway.url;
});
afterAll(releaseAll);

it("keeps 64-bit integers in headers and arguments exact", async () => {
  const table = '{"id": 9007199254740993, "more": [-9223372036854775808, 1e19, 10000000000000000000]}';
  const reported = { id: "9007199254740993", more: ["-9223372036854775808", 1e19, 1e19] };
  const bindings = "bindings/acme/e/amq.direct/q/exact";
  await http.ask("PUT", "queues/acme/exact", {});
  const { headers } = await http.ask("POST", bindings, `{"routing_key": "k", "arguments": ${table}}`);
  expect(await http.get(bindings)).toMatchObject([{ arguments: reported }]);
  const message = `{"routing_key": "k", "payload": "", "properties": {"headers": ${table}}}`;
  expect((await http.ask("POST", "exchanges/acme/amq.direct/publish", message)).body).toEqual({ routed: true });
  expect(await http.get("queues/acme/exact/peek")).toMatchObject([{ properties: { headers: reported } }]);
  await http.ask("DELETE", `bindings/acme/e/amq.direct/q/${headers.get("location")}`);
  expect(await http.get(bindings)).toEqual([]);
  await http.ask("DELETE", "queues/acme/exact");
});

describe("queues", () => {
  it("name the gateway that owns them, on either worker", async () => {
    await http.ask("PUT", "queues/acme/unowned", {});
    expect(await http.get("queues/acme/unowned")).toMatchObject({ owner_gateway: null });
    await http.ask("DELETE", "queues/acme/unowned");
    const connections = [await connect(`${amqpUrl}/acme`), await connect(`${amqpUrl}/acme`)];
    for (const [number, connection] of connections.entries()) {
      const channel = await connection.createChannel();
      const { queue } = await channel.assertQueue(`owned-${number}`, { autoDelete: true });
      await channel.consume(queue, () => undefined);
      await channel.checkQueue(queue);
      const report = await http.get(`queues/acme/${queue}`);
      const { connection_name: name } = report.consumer_details[0].channel_details;
      const owned = { name: queue, owner_gateway: (await http.get(`connections/${encodeURIComponent(name)}`)).node };
      expect(report).toMatchObject(owned);
      await expect.poll(() => http.get("queues/acme")).toContainEqual(expect.objectContaining(owned));
    }
    await Promise.all(connections.map((connection) => connection.close()));
  });

  it("are declared, filled, counted, read, purged and deleted", async () => {
    const queue = "queues/%2F/jobs";
    const declaration = { durable: true, arguments: { "x-message-ttl": 60_000 } };
    expect(await http.ask("PUT", queue, declaration)).toMatchObject({ status: 201 });
    expect(await http.ask("PUT", queue, declaration)).toMatchObject({ status: 204 });
    expect(await http.ask("PUT", queue, {})).toMatchObject({ status: 400, body: { error: "bad_request" } });
    for (const payload of ["one", "two"]) {
      const message = { routing_key: "jobs", payload, payload_encoding: "string", properties: { priority: 3 } };
      expect((await http.ask("POST", "exchanges/%2F/amq.default/publish", message)).body).toEqual({ routed: true });
    }
    expect(await http.get(queue)).toMatchObject({
      name: "jobs",
      vhost: "/",
      messages: 2,
      messages_ready: 2,
      messages_unacknowledged: 0,
      consumers: 0,
      arguments: { "x-queue-type": "classic", "x-message-ttl": 60_000 },
    });
    const peeked = await http.get(`${queue}/peek?count=5&truncate=2`);
    expect(peeked).toMatchObject([
      { payload: "on", payload_bytes: 3, payload_encoding: "string", redelivered: false, properties: { priority: 3 } },
      { payload: "tw" },
    ]);
    for (const misspelled of ["peek?txet=one", "dead-letters?limt=1"])
      expect(await http.ask("GET", `${queue}/${misspelled}`)).toMatchObject({
        status: 400,
        body: { reason: expect.stringMatching(/unknown field "(txet|limt)": use /) },
      });
    const request = { count: "1", ackmode: "ack_requeue_false", encoding: "auto" };
    expect((await http.ask("POST", `${queue}/get`, request)).body).toMatchObject([
      { payload: "one", routing_key: "jobs", exchange: "", message_count: 1 },
    ]);
    expect(await http.ask("DELETE", `${queue}?if-empty=true`)).toMatchObject({ status: 400 });
    expect(await http.ask("DELETE", `${queue}/contents`)).toMatchObject({ status: 204 });
    expect(await http.ask("DELETE", `${queue}?if-empty=true`)).toMatchObject({ status: 204 });
    expect(await http.ask("GET", queue)).toMatchObject({ status: 404, body: { error: "Object Not Found" } });
    expect(await http.ask("DELETE", queue)).toMatchObject({ status: 404 });
  });

  it("tell what an imported policy gives them, beside their own arguments", async () => {
    const policy = { name: "old", vhost: "/", pattern: "^aged$", definition: { "message-ttl": 60_000 } };
    const queues = [{ name: "aged", vhost: "/", durable: true, arguments: { "x-expires": 3_600_000 } }];
    expect(await http.ask("POST", "definitions", { queues, policies: [policy] })).toMatchObject({ status: 204 });
    expect(await http.get("queues/%2F/aged")).toMatchObject({
      arguments: { "x-expires": 3_600_000 },
      effective_policy_definition: { "x-message-ttl": 60_000 },
    });
    await http.ask("DELETE", "queues/%2F/aged");
  });

  it("are listed in pages, sorted, with some columns, by name or expression, as KEDA asks", async () => {
    for (const name of ["other", "keda-2", "keda-1"]) await http.ask("PUT", `queues/%2F/${name}`, {});
    await http.ask("PUT", "queues/acme/keda-3", {});
    for (let n = 0; n < 3; n++)
      await http.ask("POST", "exchanges/%2F/amq.default/publish", { routing_key: "keda-2", payload: "x" });
    const byRegex = "queues/%2F?page=1&use_regex=true&pagination=false&name=%5Ekeda-%5Cd%24&page_size=100";
    await expect
      .poll(async () => (await http.get(byRegex)).items.map(({ messages }: { messages: number }) => messages))
      .toEqual([0, 3]);
    expect(await http.get(byRegex)).toMatchObject({ page_count: 1, filtered_count: 2, item_count: 2 });
    // No name means every queue.
    expect((await http.get("queues/%2F?page=1&use_regex=true&name=")).items).toHaveLength(3);
    expect(await http.get("queues/%2F/")).toHaveLength(3);
    const rest = ["1", "2"].map((page) => http.get(`queues?columns=name&sort=durable&page=${page}&page_size=2`));
    expect((await Promise.all(rest)).flatMap(({ items }) => items)).toEqual(
      ["keda-1", "keda-2", "other", "keda-3"].map((name) => ({ name })),
    );
    const columns = "columns=name,vhost,arguments.none";
    const sorted = await http.get(`queues?${columns}&sort=name&sort_reverse=true&page=1&page_size=2&name=KEDA`);
    expect(sorted).toMatchObject({ total_count: 4, filtered_count: 3, page_count: 2, page_size: 2 });
    expect(sorted.items).toEqual([
      { name: "keda-3", vhost: "acme" },
      { name: "keda-2", vhost: "/" },
    ]);
    expect(await http.get("queues/acme?columns=name")).toEqual([{ name: "keda-3" }]);
    expect(await http.ask("GET", "queues?page=9")).toMatchObject({ status: 400, body: { error: "page_out_of_range" } });
    expect(await http.ask("GET", "queues?page=one")).toMatchObject({ status: 400 });
    // Matching this expression against this name would take hours, so any answer shows that it was cut short.
    const evil = encodeURIComponent("^(([a-z0-9-])+.)+[A-Z]([a-z])+$");
    await http.ask("PUT", `queues/%2F/${"a".repeat(60)}`, {});
    const { status } = await http.ask("GET", `queues?page=1&use_regex=true&name=${evil}`);
    expect([200, 400]).toContain(status);
  });
});

describe("exchanges and bindings", () => {
  it("are declared, listed, tried out and deleted", async () => {
    await http.ask("PUT", "queues/%2F/paid", {});
    expect(await http.ask("PUT", "exchanges/%2F/orders", { type: "topic" })).toMatchObject({ status: 201 });
    const between = "bindings/%2F/e/orders/q/paid";
    const made = await http.ask("POST", between, { routing_key: "*.paid", arguments: {} });
    expect([made.status, made.headers.get("location")]).toEqual([201, "paid/%252A.paid"]);
    expect(await http.get(between)).toEqual([
      {
        source: "orders",
        vhost: "/",
        destination: "paid",
        destination_type: "queue",
        routing_key: "*.paid",
        arguments: {},
        properties_key: "%2A.paid",
      },
    ]);
    expect(await http.get("queues/%2F/paid/bindings")).toHaveLength(2);
    expect(await http.get("exchanges/%2F/orders/bindings/source")).toHaveLength(1);
    expect(await http.get("exchanges/%2F/orders/route?routing_key=eu.paid")).toEqual({ queues: ["paid"] });
    expect(await http.get("exchanges/%2F/orders/route?routing_key=eu.open")).toEqual({ queues: [] });
    const nobody = { routing_key: "eu.open", payload: "x" };
    expect((await http.ask("POST", "exchanges/%2F/orders/publish", nobody)).body).toEqual({ routed: false });
    expect(await http.ask("DELETE", "exchanges/%2F/orders?if-unused=true")).toMatchObject({ status: 400 });
    expect(await http.ask("DELETE", `${between}/*.paid`)).toMatchObject({ status: 204 });
    expect(await http.ask("DELETE", `${between}/*.paid`)).toMatchObject({ status: 404 });
    expect(await http.ask("DELETE", "exchanges/%2F/orders")).toMatchObject({ status: 204 });
    expect((await http.get("exchanges/%2F")).map(({ name }: { name: string }) => name)).toContain("amq.topic");
  });
});

describe("the broker", () => {
  it("tells of its nodes, connections, channels and consumers, and closes a connection", async () => {
    const connections = [await connect(amqpUrl), await connect(amqpUrl)];
    const channels = await Promise.all(connections.map((connection) => connection.createConfirmChannel()));
    await channels[0]?.assertQueue("watched");
    for (const channel of channels) await channel.prefetch(7);
    for (const channel of channels) await channel.consume("watched", () => undefined, { consumerTag: "watch" });
    expect(await http.get("nodes")).toHaveLength(2);
    const listed = await http.get("connections");
    expect(listed).toHaveLength(2);
    expect(listed[0]).toMatchObject({ user: "guest", vhost: "/", protocol: "AMQP 0-9-1", channels: 1 });
    expect(new Set(listed.map(({ node }: { node: string }) => node)).size).toBe(2);
    expect(await http.get("channels")).toMatchObject([{ prefetch_count: 7 }, { prefetch_count: 7 }]);
    const consumers = await http.get("consumers/%2F");
    expect(consumers).toMatchObject([{ queue: { name: "watched" }, consumer_tag: "watch", ack_required: true }, {}]);
    expect((await http.get("queues/%2F/watched")).consumer_details).toHaveLength(2);
    const overview = await http.get("overview");
    expect(overview.object_totals).toMatchObject({ connections: 2, channels: 2, consumers: 2 });

    // amqplib takes an operator's close for no error.
    const closed = connections.map((connection) => new Promise((resolve) => connection.once("close", resolve)));
    const path = `connections/${encodeURIComponent(listed[0].name)}`;
    expect(await http.ask("DELETE", path)).toMatchObject({ status: 204 });
    expect(String(await Promise.race(closed))).toContain("Closed via management plugin");
    await expect.poll(async () => (await http.get("connections")).length).toBe(1);
    expect(await http.ask("DELETE", path)).toMatchObject({ status: 404 });
    const other = (await http.get("connections?columns=name"))[0].name;
    await http.ask("DELETE", `connections/${encodeURIComponent(other)}`);
    await Promise.all(closed);
  });

  it("answers health checks, and says what is set elsewhere", async () => {
    expect(await http.get("whoami")).toEqual({ name: "guest", tags: ["administrator"] });
    expect(await http.get("health/checks/alarms")).toEqual({ status: "ok" });
    expect(await http.get("aliveness-test/%2F")).toEqual({ status: "ok" });
    const port = Number(new URL(amqpUrl).port);
    expect(await http.get(`health/checks/port-listener/${port}`)).toEqual({ status: "ok", port });
    expect(await http.ask("GET", "health/checks/port-listener/1")).toMatchObject({ status: 503, body: { missing: 1 } });
    expect(await http.get("health/checks/protocol-listener/amqp091")).toEqual({ status: "ok", protocol: "amqp091" });
    expect(await http.ask("GET", "health/checks/protocol-listener/mqtt")).toMatchObject({ status: 503 });
    expect((await http.get("vhosts?columns=name")).map(({ name }: { name: string }) => name)).toEqual(["/", "acme"]);
    expect((await http.ask("PUT", "vhosts/more", {})).body.reason).toContain("AMQP_VHOSTS");
    expect(await http.ask("GET", "queues/missing")).toMatchObject({ status: 404 });
    expect(await http.get("shovels")).toEqual([]);
    expect((await http.ask("PUT", "parameters/shovel/%2F/s", { value: {} })).body.reason).toContain("AMQP_PROFILE");
    for (const [list, name] of [
      ["users", "guest"],
      ["permissions", "%2F/guest"],
      ["policies", "%2F/limits"],
    ]) {
      expect(await http.ask("GET", `${list}`)).toMatchObject({ status: 200, body: [] });
      expect(await http.ask("GET", `${list}/${name}`)).toMatchObject({ status: 404 });
      expect(await http.ask("PUT", `${list}/${name}`, {})).toMatchObject({ status: 400 });
    }
    expect(await http.ask("POST", "overview")).toMatchObject({ status: 405 });
    expect(await http.ask("PUT", "queues/%2F/bad", "{")).toMatchObject({ status: 400 });
    expect(await http.ask("PUT", "queues/%2F/bad", { durable: 1 })).toMatchObject({ status: 400 });
  });
});

describe("who asks", () => {
  it("has to log in, and no other site asks for a browser's user", async () => {
    const anonymous = await fetch(`${http.url}/api/overview`);
    expect([anonymous.status, await anonymous.json()]).toEqual([
      401,
      { error: "not_authorized", reason: "Login failed" },
    ]);
    const foreign = { origin: "http://evil.example" };
    expect(await http.ask("PUT", "queues/%2F/stolen", {}, foreign)).toMatchObject({ status: 403 });
    expect(await http.ask("GET", "queues/%2F/stolen")).toMatchObject({ status: 404 });
  });
});

it("tells at once that NATS is away, and what is known without it", async () => {
  const nats = await startNats();
  const gateway = await bootGateway({ args: ["--management-port", "0"], env: { NATS_URL: nats.url } });
  const client = new Http(managementUrl(gateway));
  await client.ask("PUT", "exchanges/%2F/known", {});
  await nats.kill();
  for (const [method, path] of [
    ["GET", "queues"],
    ["PUT", "queues/%2F/new"],
  ] as const) {
    const { status, body } = await client.ask(method, path, method === "PUT" ? {} : undefined);
    expect({ status, body }).toMatchObject({
      status: 503,
      body: { reason: expect.stringMatching("^NATS is disconnected") },
    });
  }
  expect(await client.get("exchanges/%2F/known")).toMatchObject({ name: "known" });
});

it("lists the container id of an AMQP 1.0 connection", async () => {
  await connectTo(Number(new URL(amqpUrl).port), { container_id: "billing" });
  await expect.poll(() => http.get("connections")).toContainEqual(expect.objectContaining({ container_id: "billing" }));
});
