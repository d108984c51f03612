// The headers of AMQP_NATS_HEADERS cross between AMQP clients and NATS applications.
import { decodeProperties, toPlain } from "@amqp/codec";
import type { Msg } from "@nats-io/transport-node";
import type { Channel } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { type NatsClient, openNats } from "../harness/nats/client.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";
import { Transactor } from "../harness/transactor.ts";
import { TRACE, toHeaders } from "../shovels/call-fixtures.ts";

const LIST = "Content-Type,Message-Id,traceparent,tenant";

afterAll(releaseAll);

const get = (channel: Channel, queue: string) => until(() => channel.get(queue));

/** The headers of a message, without those of the gateway and of NATS. */
function plainHeaders({ headers }: Pick<Msg, "headers">): Record<string, string> {
  const names = headers?.keys().filter((name) => !/^(Amqp|Nats-)/.test(name)) ?? [];
  return Object.fromEntries(names.map((name) => [name, headers?.get(name) ?? ""]));
}

describe.each(["hip", "rabbitmq"])("under the profile %s", (profile) => {
  let gateway: BootedGateway;
  let native: NatsClient;

  beforeAll(async () => {
    const env = { AMQP_PROFILE: profile, AMQP_NATS_HEADERS: LIST, NATS_URL: (await startNats()).url };
    gateway = await bootGateway({ env });
    native = await openNats(gateway.natsUrl);
  });
  afterAll(() => native.close());

  const open = async () => await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));

  async function listen(subject: string): Promise<() => Promise<Msg>> {
    const messages: Msg[] = [];
    native.nats.subscribe(subject, { callback: (_, message) => void messages.push(message) });
    await native.nats.flush();
    return () => until(() => messages.shift() ?? false);
  }

  it("a NATS publisher's listed headers reach consumers of both AMQP versions", async () => {
    const channel = await open();
    await channel.assertQueue("in");
    const given = toHeaders({ "content-type": "application/json", traceparent: TRACE, Tenant: "acme", secret: "x" });
    for (const msgID of ["one", "two"]) await native.stream.publish("amqp._.in", "{}", { headers: given, msgID });
    const { properties } = await get(channel, "in");
    expect(properties).toMatchObject({ contentType: "application/json", messageId: "one" });
    expect(properties.headers).toEqual({ traceparent: TRACE, tenant: "acme" });
    const { messages } = await openReceiver(await connectTo(gateway.port), "/queues/in");
    expect(await until(() => messages[0] ?? false)).toMatchObject({
      content_type: "application/json",
      message_id: "two",
      application_properties: { traceparent: TRACE, tenant: "acme" },
    });
  });

  it("a NATS subscriber gets the listed headers of both AMQP versions, and Amqp-Props stays complete", async () => {
    const channel = await open();
    await channel.assertQueue("out");
    const next = await listen("amqp._.out");
    const own = { traceparent: TRACE, tenant: "größe\r\nNats-Rollup: all", secret: "x" };
    channel.sendToQueue("out", Buffer.from("a"), { contentType: "text/plain", headers: own });
    const first = await next();
    expect(plainHeaders(first)).toEqual({ "Content-Type": "text/plain", traceparent: TRACE });
    const { headers: stored = [] } = decodeProperties(Buffer.from(first.headers?.get("Amqp-Props") ?? "", "base64"));
    expect({ ...toPlain(stored) }).toEqual(own);
    expect((await get(channel, "out")).properties.headers).toEqual(own);

    const sender = await openSender(await connectTo(gateway.port), "/queues/out");
    await send(sender, { body: "b", message_id: "m", application_properties: { tenant: 7, secret: "x" } });
    const second = await next();
    expect([second.string(), plainHeaders(second)]).toEqual(["b", { "Message-Id": "m", tenant: "7" }]);
  });

  it("they cross in a transaction, and from the command line", async () => {
    const channel = await open();
    await channel.assertQueue("others");
    const next = await listen("amqp._.others");
    const args = ["publish", "", "others", "--body", "x", "--header", "tenant=cli"];
    expect(await runCommand(args, { NATS_URL: gateway.natsUrl })).toMatchObject({ code: 0 });
    expect(plainHeaders(await next())).toEqual({ tenant: "cli" });

    const client = await Transactor.connect(gateway.port);
    const transaction = await client.declare();
    await client.send(await client.sender("/queues/others"), "x", transaction, "committed");
    await client.discharge(transaction);
    client.destroy();
    expect(plainHeaders(await next())).toEqual({ "Message-Id": "committed" });
  });

  it("a NATS publisher's headers survive in its dead letter, for both kinds of reader", async () => {
    const channel = await open();
    await channel.assertExchange("dlx", "fanout");
    await channel.assertQueue("dead");
    await channel.bindQueue("dead", "dlx", "");
    await channel.assertQueue("dying", { deadLetterExchange: "dlx" });
    const next = await listen("amqp.dlx.>");
    await native.stream.publish("amqp._.dying", "x", { headers: toHeaders({ traceparent: TRACE }) });
    channel.reject(await get(channel, "dying"), false);
    expect(plainHeaders(await next())).toEqual({ traceparent: TRACE });
    expect((await get(channel, "dead")).properties.headers).toMatchObject({ traceparent: TRACE });
  });

  it("the largest message has its plain headers, and keeps x-death as a dead letter", async () => {
    const channel = await open();
    await channel.assertQueue("large-dead");
    await channel.assertQueue("large", { deadLetterExchange: "", deadLetterRoutingKey: "large-dead" });
    const next = await listen("amqp._.large");
    const headers = { tenant: "t".repeat(1_000), traceparent: "p".repeat(1_000) };
    // 1,100 bytes are reserved for the origin and 4,096 for x-death, and the properties take 2,720 as base64.
    const size = (native.nats.info?.max_payload ?? 0) - 1_100 - 4_096 - 26 - 2_720;
    channel.sendToQueue("large", Buffer.alloc(size), { headers });
    await channel.waitForConfirms();
    expect(plainHeaders(await next())).toEqual(headers);
    channel.reject(await get(channel, "large"), false);
    const letter = await get(channel, "large-dead");
    expect(letter.properties.headers).toMatchObject({ ...headers, "x-death": [{ reason: "rejected" }] });

    const refused = await open();
    refused.on("error", () => undefined).sendToQueue("large", Buffer.alloc(size + 100), { headers });
    await expect(refused.waitForConfirms()).rejects.toThrow();
  });

  it("a value from NATS may be any text", async () => {
    const channel = await open();
    await channel.assertQueue("cities");
    await native.stream.publish("amqp._.cities", "x", { headers: toHeaders({ tenant: "Zürich" }) });
    expect((await get(channel, "cities")).properties.headers).toEqual({ tenant: "Zürich" });
  });

  it("a message with Amqp-Props takes nothing from plain headers", async () => {
    const channel = await open();
    await channel.assertQueue("both");
    await native.stream.publish("amqp._.both", "x", { headers: toHeaders({ "Amqp-Props": "AAA=", tenant: "acme" }) });
    expect((await get(channel, "both")).properties.headers).toBeUndefined();
  });

  it.runIf(profile === "rabbitmq")("they cross for stream queues and delayed messages", async () => {
    const channel = await open();
    await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
    await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
    await channel.bindQueue("log", "later", "");
    const next = await listen("amqp-q._.log.*");
    channel.publish("later", "", Buffer.from("x"), { headers: { tenant: "acme", "x-delay": 50 } });
    expect(plainHeaders(await next())).toEqual({ tenant: "acme" });
  });
});

it("a gateway inherits the list, and status warns while gateways have different ones", async () => {
  const NATS_URL = (await startNats()).url;
  const kinds = async () => JSON.parse((await runCommand(["status", "--json"], { NATS_URL })).out).troubles;
  await bootGateway({ env: { NATS_URL, AMQP_NATS_HEADERS: "tenant,Type" } });
  await bootGateway({ env: { NATS_URL, AMQP_NATS_HEADERS: "Type, tenant" } });
  await bootGateway({ env: { NATS_URL } });
  expect(await kinds()).toEqual([]);
  await bootGateway({ env: { NATS_URL, AMQP_NATS_HEADERS: "none" } });
  await expect
    .poll(kinds)
    .toMatchObject([{ kind: "nats-headers-differ", text: expect.stringContaining("(none) and Type,tenant") }]);
});

it("a reserved name stops the start", async () => {
  expect(await refusalToBoot({ env: { AMQP_NATS_HEADERS: "tenant,Reply-To" } })).toContain(
    "AMQP_NATS_HEADERS has the name Reply-To, which is reserved",
  );
});
