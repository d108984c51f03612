// Details of RabbitMQ on which its own clients and their frameworks depend.
import { once } from "node:events";
import { connect as connectTls } from "node:tls";
import { PROTOCOL_HEADER } from "@amqp/codec";
import type { ConsumeMessage } from "amqplib";
import { types } from "rhea";
import { beforeAll, expect, it } from "vitest";
import { WebSocket } from "ws";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { until } from "../../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../../harness/rhea/links.ts";
import { openManagement } from "../../harness/rhea/management-links.ts";
import { AmqpSocket, methodOf } from "../../harness/socket.ts";

const ADMIN = { user: "admin", username: "admin", password: "secret-1" };
const ARGS = ["--profile", "rabbitmq", "--websocket", "--login-delay", "0", "--management-port", "0"];
let gateway: BootedGateway;
let http: Http;
beforeAll(async () => {
  gateway = await bootGateway({
    args: [...ARGS, "--tls-development", "localhost", "--tls-port", "0"],
    env: { AMQP_USER: "admin:secret-1", AMQP_MAX_MESSAGE_SIZE: "9000" },
  });
  http = new Http(managementUrl(gateway), "admin:secret-1");
});
const open = async () => await channelOf(await login(gateway.port, ADMIN));
const open10 = () => connectTo(gateway.port, ADMIN);

it("lets a client that has closed end its socket first, but does not wait for ever", async () => {
  const tcp = await AmqpSocket.open({ host: "127.0.0.1", port: gateway.port }, { response: "\0admin\0secret-1" });
  const web = new WebSocket(`ws://127.0.0.1:${gateway.port}`);
  await once(web, "open");
  const secure = { host: "127.0.0.1", port: gateway.tlsPort ?? 0, rejectUnauthorized: false };
  const tls = connectTls(secure).resume();
  await once(tls, "secureConnect");
  const amqp10 = [
    await open10(),
    await connectTo(secure.port, { ...ADMIN, ...secure, servername: "localhost", transport: "tls" }),
  ];
  // rhea would end its socket at the answer.
  for (const { socket } of amqp10) socket.removeAllListeners("data");
  const start = performance.now();
  tcp.send(0, "connection.close", { replyCode: 200 });
  const closing = Buffer.concat([Buffer.from(PROTOCOL_HEADER), methodOf(0, "connection.close", { replyCode: 200 })]);
  web.send(closing);
  tls.write(closing);
  for (const connection of amqp10) connection.close();
  const ends = [
    tcp.expectClosed(),
    once(web, "close"),
    once(tls, "end"),
    ...amqp10.map(({ socket }) => once(socket, "end")),
  ];
  for (const waited of await Promise.all(ends.map((end) => end.then(() => performance.now() - start))))
    expect(waited).toBeGreaterThan(1_000);
});

it("announces one version, and a listed node that leads each queue", async () => {
  const connection = await open10();
  const { node, version } = connection.properties ?? {};
  expect(await http.get("nodes")).toMatchObject([{ name: node }]);
  expect((await http.get("overview")).rabbitmq_version).toBe(version);
  expect((await login(gateway.port, ADMIN)).connection.serverProperties.version).toBe(version);
  const request = await openManagement(connection);
  const received: Buffer[] = [];
  connection.socket.prependListener("data", (chunk: Buffer) => received.push(chunk));
  const declared = { arguments: { "x-queue-type": "quorum", "x-delivery-limit": types.wrap_int(12) } };
  expect((await request("PUT", "/queues/led", declared)).body).toMatchObject({ leader: node, replicas: [node] });
  // rhea hides the type of a number: 0x54 is an int.
  expect(Buffer.concat(received).includes("x-delivery-limit\x54\x0c")).toBe(true);
  expect((await request("PUT", "/queues/aged", { arguments: { "x-max-age": "1s" } })).status).toBe(409);
});

it("prefers the receiver with the higher rabbitmq:priority", async () => {
  const [channel, connection] = [await open(), await open10()];
  await channel.assertQueue("ranked");
  const receive = (priority: number) =>
    openReceiver(connection, {
      source: "/queues/ranked",
      properties: { "rabbitmq:priority": types.wrap_int(priority) },
    });
  const [low, high] = [await receive(2), await receive(9)];
  const sender = await openSender(connection, "/queues/ranked");
  for (let sent = 0; sent < 20; sent++) await send(sender, { body: "a" });
  await expect.poll(() => low.texts.length + high.texts.length).toBe(20);
  expect(low.texts).toEqual([]);
});

it("checks ANONYMOUS as guest:guest, with that user's rights, unless it is turned off", async () => {
  const anonymous10 = (port: number) => connectTo(port, { username: "anonymous", password: undefined });
  const admits = async ({ port } = gateway): Promise<readonly boolean[]> => {
    const old = AmqpSocket.open({ host: "127.0.0.1", port }, { mechanism: "ANONYMOUS", response: "" });
    const results = await Promise.allSettled([old.then((socket) => socket.destroy()), anonymous10(port)]);
    return results.map(({ status }) => status === "fulfilled");
  };
  expect(await admits()).toEqual([false, false]);
  await http.ask("PUT", "users/guest", { password: "another" });
  await http.ask("PUT", "permissions/%2F/guest", { configure: "^$", write: "^$", read: "^$" });
  expect(await admits()).toEqual([false, false]);
  await http.ask("PUT", "users/guest", { password: "guest" });
  expect(await admits()).toEqual([true, true]);
  await expect(openReceiver(await anonymous10(gateway.port), "/queues/any")).rejects.toMatchObject({
    condition: "amqp:unauthorized-access",
  });
  for (const args of [[...ARGS, "--anonymous-as-guest=0"], []])
    expect(await admits(await bootGateway({ args, env: { AMQP_USER: "guest:guest" } }))).toEqual([false, false]);
});

it("names the profile in the first refusal, and once in the log", async () => {
  const { port, lines } = await bootGateway();
  const connection = await login(port, ADMIN);
  for (const name of ["Shop.Contracts:Paid", "Shop.Contracts:Sent"])
    await expect((await channelOf(connection)).assertExchange(name, "fanout")).rejects.toThrow("AMQP_PROFILE=rabbitmq");
  expect(lines.filter(({ level, msg }) => level === "warn" && msg.includes("AMQP_PROFILE"))).toHaveLength(1);
});

it("points JMS selectors to Qpid JMS", async () => {
  await expect((await open()).assertExchange("selectors", "x-jms-topic")).rejects.toThrow(/540.*Qpid JMS/);
});

it.each([1, 10])("shares a channel's prefetch of %i among its queues", async (prefetch) => {
  const channel = await open();
  const queues = ["a", "b", "c"].map((name) => `shared-${prefetch}-${name}`);
  const held: ConsumeMessage[] = [];
  await channel.prefetch(prefetch, true);
  for (const queue of queues) {
    await channel.assertQueue(queue);
    for (let sent = 0; sent < 200; sent++) channel.sendToQueue(queue, Buffer.from(queue));
    await channel.waitForConfirms();
    await channel.consume(queue, (message) => message && held.push(message));
  }
  for (let acked = 0; acked < 150; acked++) {
    await until(() => held.length === acked + prefetch);
    channel.ack(held[acked] as ConsumeMessage);
  }
  const shares = queues.map((queue) => held.filter(({ content }) => `${content}` === queue).length);
  expect(Math.min(...shares), `${shares}`).toBeGreaterThan(15);
});

it("counts every return to a quorum queue, and keeps a dead letter's failure", async () => {
  const [channel, connection] = [await open(), await open10()];
  const quorum = { arguments: { "x-queue-type": "quorum" } };
  await channel.assertQueue("dead", quorum);
  await channel.assertQueue("counted", { ...quorum, deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  await publish(channel, "", "counted", "a");
  for (const count of [undefined, 1, 2]) {
    const { properties } = await until(() => channel.get("counted", { noAck: count === 2 }));
    expect(properties.headers).toEqual({ "x-acquired-count": count });
    await channel.recover();
  }
  await send(await openSender(connection, "/queues/counted"), { body: "b" });
  const { messages, deliveries } = await openReceiver(connection, { source: "/queues/counted", autoaccept: false });
  (await until(() => deliveries[0] ?? false)).release();
  (await until(() => deliveries[1] ?? false)).reject();
  expect(messages[1]?.message_annotations).toMatchObject({ "x-acquired-count": 1 });
  expect(messages[1]?.delivery_count ?? 0).toBe(0);
  const dead = await openReceiver(connection, "/queues/dead");
  await expect.poll(() => dead.messages).toMatchObject([{ body: "b", delivery_count: 1 }]);
});

it("routes through exchanges and keys of 255 bytes in any script", async () => {
  const vhost = "v".repeat(63);
  await http.ask("PUT", `vhosts/${vhost}`, {});
  const channel = await channelOf(await login(gateway.port, { ...ADMIN, vhost }));
  const [outer, inner, key] = ["語".repeat(85), `${"λ".repeat(127)}:`, " ".repeat(255)];
  await channel.assertExchange(outer, "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
  await channel.assertExchange(inner, "topic");
  await channel.assertQueue("long");
  await channel.bindExchange(inner, outer, key);
  await channel.bindQueue("long", inner, key);
  for (const exchange of [inner, outer]) {
    channel.publish(exchange, key, Buffer.from("a"), { headers: { "x-delay": 1 } });
    expect((await until(() => channel.get("long", { noAck: true }))).fields).toMatchObject({
      exchange,
      routingKey: key,
    });
  }
  for (const exchange of [inner, outer]) await channel.deleteExchange(exchange);
  expect((await http.ask("PUT", `exchanges/${vhost}/${"a".repeat(256)}`, {})).status).toBe(400);
});

it("refuses a message above the size limit with 406", async () => {
  const channel = await open();
  channel.sendToQueue("any", Buffer.alloc(9_001));
  await expect.poll(() => channel.codes).toEqual([406]);
});

it("ends the link to a deleted exchange as not found", async () => {
  const channel = await open();
  await channel.assertExchange("gone", "fanout");
  const sender = await openSender(await open10(), "/exchanges/gone");
  await channel.deleteExchange("gone");
  sender.send({ body: "a" });
  expect(await until(() => sender.error ?? false)).toMatchObject({ condition: "amqp:not-found" });
});

it("treats an empty filter value in a stream as none", async () => {
  const channel = await open();
  await channel.assertQueue("fruit", { arguments: { "x-queue-type": "stream" } });
  for (const value of ["apple", "", "banana"])
    channel.sendToQueue("fruit", Buffer.from(value), { headers: { "x-stream-filter-value": value } });
  await channel.prefetch(9);
  const texts: string[] = [];
  const filters = { "x-stream-offset": "first", "x-stream-filter": "banana", "x-stream-match-unfiltered": true };
  await channel.consume("fruit", (message) => texts.push(`${message?.content}`), { arguments: filters });
  await until(() => texts.includes("banana"));
  expect(texts).toEqual(["", "banana"]);
});
