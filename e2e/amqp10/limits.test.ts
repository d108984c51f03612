// The limits of a connection and of its login are those of AMQP 0-9-1: each is answered with the error that names it.
import { once } from "node:events";
import { connect } from "node:net";
import { encodeProtocolHeader } from "@amqp/codec10";
import { message } from "rhea";
import { afterAll, beforeAll, expect, it } from "vitest";
import { login } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, refusedOpen } from "../harness/rhea/links.ts";
import { openManagement } from "../harness/rhea/management-links.ts";

let gateway: BootedGateway;

beforeAll(async () => {
  const limits = {
    AMQP_MAX_CONNECTIONS: "3",
    AMQP_MAX_CONSUMERS: "2",
    AMQP_MAX_QUEUES: "1",
    AMQP_HANDSHAKE_TIMEOUT: "1",
  };
  gateway = await bootGateway({ env: limits, args: ["--management-port", "0"] });
});
afterAll(releaseAll);

const DYNAMIC = { source: { dynamic: true } };

it("connections of both protocols are counted together", async () => {
  const [first] = [await connectTo(gateway.port), await connectTo(gateway.port)];
  await login(gateway.port, { user: "guest", password: "guest" });
  await expect(connectTo(gateway.port)).rejects.toMatchObject(
    refusedOpen({ description: expect.stringMatching(/connections/) }),
  );
  first.close();
  await until(async () => (await connectTo(gateway.port).catch(() => undefined)) !== undefined);
});

it("a connection has so many queues and links to receive", async () => {
  const connection = await until(async () => (await connectTo(gateway.port).catch(() => undefined)) ?? false);
  const { receiver } = await openReceiver(connection, DYNAMIC);
  const limit = { condition: "amqp:resource-limit-exceeded" };
  await expect(openReceiver(connection, DYNAMIC)).rejects.toMatchObject(limit);
  const { address } = receiver.source;
  await openReceiver(connection, { source: address, name: "second" });
  await expect(openReceiver(connection, { source: address, name: "third" })).rejects.toMatchObject(limit);
  expect(connection.is_open()).toBe(true);
});

it("each way to declare an exchange meets the limit of its virtual host", async () => {
  const { port } = await bootGateway({ env: { AMQP_MAX_NAMESPACE_EXCHANGES: "1", AMQP_AUTO_CREATE: "1" } });
  const connection = await connectTo(port);
  const topic = (address: string) => ({ target: { address, capabilities: ["topic"] } });
  await openSender(connection, topic("first"));
  const limit = { condition: "amqp:resource-limit-exceeded", description: expect.stringContaining("1 exchanges") };
  await expect(openSender(connection, topic("second"))).rejects.toMatchObject(limit);
  const temporary = { source: { dynamic: true, capabilities: ["temporary-topic"] } };
  await expect(openReceiver(connection, temporary)).rejects.toMatchObject(limit);
  const request = await openManagement(connection);
  expect(await request("PUT", "/exchanges/third", { type: "topic" })).toMatchObject({ body: limit.description });
});

it("tells operators why a link was ended", async () => {
  const connection = await until(async () => (await connectTo(gateway.port).catch(() => undefined)) ?? false);
  const endOf = async (body: Buffer, tag?: Buffer): Promise<unknown> => {
    const sender = await openSender(connection, { target: { dynamic: true } });
    const closed = once(sender, "sender_close");
    sender.send({ body: message.data_section(body) }, tag);
    await closed;
    return sender.error;
  };
  const large = `a message of more than ${hasProfile() ? 17034138 : 8383386} octets`;
  expect(await endOf(Buffer.alloc(hasProfile() ? 18_000_000 : 9_000_000))).toMatchObject({ description: large });
  expect(await endOf(Buffer.from("x"), Buffer.alloc(37))).toMatchObject({ condition: "amqp:invalid-field" });
  const expected = [
    { name: "link-error", text: expect.stringContaining("delivery-tag of up to 32 octets") },
    { name: "message-too-large", text: large },
  ];
  expect((await new Http(managementUrl(gateway)).get("overview")).refusals.slice(0, 2)).toMatchObject(expected);
  const logged = gateway.lines.filter(({ refusal }) => expected.some(({ name }) => name === refusal));
  expect(logged.map(({ msg }) => msg)).toEqual([`refused: ${large}`, expect.stringContaining("delivery-tag")]);
});

it("a client that does not finish its handshake is dropped", async () => {
  const socket = connect(gateway.port, "127.0.0.1");
  socket.write(encodeProtocolHeader(3));
  socket.resume();
  await once(socket, "close");
});

it.for([
  ["AMQP_MAX_CONSUMERS", { dynamic: true }],
  ["AMQP_MAX_CONSUMERS", { address: "/exchanges/amq.topic/key" }],
  ["AMQP_MAX_QUEUES", { dynamic: true }],
  ["AMQP_MAX_QUEUES", { address: "/exchanges/amq.topic/key" }],
] as const)("%s holds for links to %j that are attached at once", async ([setting, source]) => {
  const { port } = await bootGateway({ env: { [setting]: "3" } });
  const connection = await connectTo(port);
  const links = await Promise.allSettled(Array.from({ length: 6 }, () => openReceiver(connection, { source })));
  expect(links.filter(({ status }) => status === "fulfilled")).toHaveLength(3);
});
