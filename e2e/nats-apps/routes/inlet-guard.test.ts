// An inlet keeps the messages that NATS has confirmed, whatever happens to its parts, and completes their properties.
import { encodeProperties } from "@amqp/codec";
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain, drainMessages } from "../../harness/amqplib/drain.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { stateOf, toHeaders } from "../../shovels/call-fixtures.ts";
import { numbered, openSite, type Site, take } from "./site.ts";

let site: Site;
const inlet = (...args: string[]) => runCommand(["inlet", ...args], { NATS_URL: site.gateway.natsUrl });
const withProperties = (properties: Parameters<typeof encodeProperties>[0]) => ({
  headers: toHeaders({ "Amqp-Props": encodeProperties(properties).toString("base64") }),
});

beforeAll(async () => {
  site = await openSite("rabbitmq", { AMQP_VHOSTS: "shop", AMQP_NATS_HEADERS: "tenant" });
});
afterAll(releaseAll);

/** Declares the exchange `name` with the bound queue `to-NAME`, and the inlet `NAME-in`. */
async function declare(name: string, queueArguments: object = {}, ...options: string[]) {
  const channel = await site.open();
  await channel.assertExchange(name, "fanout");
  await channel.assertQueue(`to-${name}`, { arguments: queueArguments });
  await channel.bindQueue(`to-${name}`, name, "");
  expect(await inlet("set", `${name}-in`, "--exchange", name, ...options)).toMatchObject({ code: 0 });
  return channel;
}

const untilDepth = (queue: string, count: number) =>
  expect.poll(async () => (await site.http.get(`queues/%2F/${queue}`)).messages).toBe(count);

it.for(["policies", "operator-policies"])("of the %s, only one with its exact name applies", async (kind) => {
  const name = `${kind}.a`;
  const definition = { "max-length": 1 };
  await site.http.ask("PUT", `${kind}/%2F/wide`, { pattern: `^${kind}`, definition });
  await declare(name);
  const applied = async () => (await site.http.get(`queues/%2F/${name}-in`)).effective_policy_definition;
  expect(await applied()).toEqual({});
  await site.http.ask("PUT", `${kind}/%2F/exact`, { pattern: `^${kind}\\.a-in$`, definition });
  expect(await applied()).toEqual(definition);
});

it("its parts cannot be deleted or unbound, and the default exchange does not reach it", async () => {
  const channel = await declare("safe");
  await expect((await site.open()).deleteQueue("safe-in")).rejects.toThrow(/403.*belongs to an inlet/);
  await expect((await site.open()).deleteExchange("safe-in")).rejects.toThrow("belongs to an inlet");
  await expect((await site.open()).unbindQueue("safe-in", "safe-in", "")).rejects.toThrow("belongs to an inlet");
  for (const [key, CC] of [
    ["safe-in", []],
    ["other", ["safe-in"]],
  ] as const) {
    const refused = await site.open();
    refused.publish("", key, Buffer.from("smuggled"), { CC: [...CC] });
    await expect(refused.waitForConfirms()).rejects.toThrow();
  }
  await channel.assertQueue("dying", { messageTtl: 0, deadLetterExchange: "", deadLetterRoutingKey: "safe-in" });
  channel.sendToQueue("dying", Buffer.from("dead letter"));
  await expect.poll(() => site.http.get("discards")).toContainEqual(expect.objectContaining({ name: "dying" }));
  await channel.purgeQueue("safe-in");

  await site.nats.stream.publish("amqp.safe-in", "own");
  await untilDepth("to-safe", 1);
  expect(await drain(channel, "to-safe")).toEqual(["own"]);
  expect(await inlet("delete", "safe-in")).toMatchObject({ code: 0 });
  await channel.assertQueue("safe-in");
  await channel.deleteQueue("safe-in");
});

it("a message that can never be stored is rejected and reported, and blocks no other", async () => {
  const channel = await declare("picky");
  await site.nats.stream.publish("amqp.picky-in", "invalid", withProperties({ expiration: "soon" }));
  await site.nats.stream.publish("amqp.picky-in", Buffer.alloc((site.nats.nats.info?.max_payload ?? 0) - 500));
  await site.nats.stream.publish("amqp.picky-in", "valid");
  await untilDepth("to-picky", 1);
  expect(await drain(channel, "to-picky")).toEqual(["valid"]);
  expect(await stateOf(site.http, "picky-in")()).toMatchObject({ state: "running", failed: 2 });
  expect(await site.http.get("discards")).toContainEqual(
    expect.objectContaining({ name: "picky-in", reason: "rejected" }),
  );
  expect((await site.http.get("status")).troubles).toContainEqual(
    expect.objectContaining({ kind: "shovel-rejecting", remedy: "raise max_payload of NATS" }),
  );
});

it("a message that fits only without an added id is forwarded without it", async () => {
  const channel = await declare("tight");
  const sizes = [1_140, 1_150, 1_160].map((spare) => (site.nats.nats.info?.max_payload ?? 0) - spare);
  for (const size of sizes) await site.nats.stream.publish("amqp.tight-in", Buffer.alloc(size, "x"));
  await untilDepth("to-tight", sizes.length);
  expect((await drain(channel, "to-tight")).map((body) => body.length)).toEqual(sizes);
});

it("a full queue beside a stream queue repeats no copies", async () => {
  const channel = await declare("narrow", { "x-max-length": 2, "x-overflow": "reject-publish" });
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  await channel.bindQueue("log", "narrow", "");
  await site.setOutlet("copies", { exchange: "narrow" });
  const texts = numbered("job", 5);
  for (const text of texts) await site.nats.stream.publish("amqp.narrow-in", text);
  await expect.poll(stateOf(site.http, "narrow-in")).toMatchObject({ state: "blocked" });
  const received: string[] = [];
  await expect.poll(async () => received.push(...(await drain(channel, "to-narrow")))).toBe(5);
  expect(received).toEqual(texts);
  expect(await take(site.nats, "outlet+copies")).toEqual(texts);
  await untilDepth("log", 5);
});

it("its properties join a message's own, and a missing id is added", async () => {
  const properties = JSON.stringify({ type: "Shop.Placed", headers: { "MT-MessageType": "urn:Placed" } });
  const channel = await declare("typed", {}, "--properties", properties);
  await site.nats.stream.publish("amqp.typed-in", "1", { headers: toHeaders({ tenant: "acme" }) });
  await site.nats.stream.publish("amqp.typed-in", "2");
  await site.nats.stream.publish("amqp.typed-in", "3", withProperties({ messageId: "own" }));
  await untilDepth("to-typed", 3);
  const [first, second, third] = (await drainMessages(channel, "to-typed")).map((each) => each.properties);
  expect(first).toMatchObject({ type: "Shop.Placed", headers: { tenant: "acme", "MT-MessageType": "urn:Placed" } });
  expect(first?.messageId).toMatch(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/);
  expect(second?.messageId).not.toBe(first?.messageId);
  expect(third?.messageId).toBe("own");
});

it("an inlet whose shovel was deleted keeps its messages, is listed, and can be restored", async () => {
  const channel = await declare("bare");
  await site.http.ask("DELETE", "parameters/shovel/%2F/bare-in");
  await until(async () => (await channel.checkQueue("bare-in")).consumerCount === 0);
  await site.nats.stream.publish("amqp.bare-in", "4");
  expect(await inlet("list")).toMatchObject({
    out: expect.stringContaining("bare-in"),
    err: expect.stringContaining("has no shovel"),
  });
  expect(await inlet("delete", "bare-in")).toMatchObject({
    code: 1,
    err: expect.stringContaining("run inlet set again"),
  });
  expect(await inlet("set", "bare-in", "--exchange", "bare")).toMatchObject({ code: 0 });
  await untilDepth("to-bare", 1);
});

it.for(["[]", "{", '{"colour":"red"}', '{"expiration":"soon"}'])("the properties %s are refused", async (text) => {
  const refused = await inlet("set", "bad-in", "--exchange", "jobs", "--properties", text);
  expect(refused).toMatchObject({ err: expect.stringContaining("--properties") });
  expect(refused.code).not.toBe(0);
});

it("an imported inlet is guarded and bound when its shovel starts", async () => {
  const uri = "amqp:///%2F";
  const value = {
    "src-uri": uri,
    "src-queue": "old-in",
    "dest-uri": uri,
    "dest-exchange": "amq.fanout",
    "reconnect-delay": 1,
  };
  const channel = await site.open();
  await channel.assertExchange("old-in", "fanout");
  await site.http.ask("PUT", "parameters/shovel/%2F/old-in", { value });
  await expect.poll(stateOf(site.http, "old-in")).toMatchObject({ state: "running" });
  expect(await site.http.get("exchanges/%2F/old-in/bindings/source")).toMatchObject([{ destination: "old-in" }]);
  await expect(channel.deleteQueue("old-in")).rejects.toThrow("belongs to an inlet");
});

it("an inlet works where queues are streams by default, and ends with its virtual host", async () => {
  await site.http.ask("PUT", "vhosts/logs", { default_queue_type: "stream" });
  await site.setOutlet("all", { exchange: "amq.fanout" }, "logs");
  expect(await inlet("set", "in", "--exchange", "amq.fanout", "--vhost", "logs")).toMatchObject({ code: 0 });
  await site.nats.stream.publish("amqp.@logs.in", "line");
  await expect.poll(() => take(site.nats, "logs@outlet+all")).toEqual(["line"]);

  for (const kind of ["inlet", "shovel"]) {
    const listed = await runCommand([kind, "list", "--json", "--vhost", "logs"], { NATS_URL: site.gateway.natsUrl });
    expect(JSON.parse(listed.out)).toMatchObject([{ vhost: "logs", name: "in" }]);
  }
  expect((await site.http.ask("DELETE", "vhosts/logs")).status).toBe(204);
});

it("a routing key over 255 bytes is discarded with its true reason", async () => {
  await declare("long");
  await site.nats.stream.publish(`amqp.long-in.${"k".repeat(256)}`, "");
  await expect
    .poll(() => site.http.get("discards"))
    .toContainEqual(expect.objectContaining({ name: "long-in", reason: "invalid_subject" }));
});
