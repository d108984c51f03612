// AMQP over WebSocket: of each version, by the clients that speak it, under the same limits as over TCP.
import { readFileSync } from "node:fs";
import { AMQPWebSocketClient } from "@cloudamqp/amqp-client/amqp-websocket-client";
import { create_container } from "rhea";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { WebSocket as WebSocketOfNode } from "ws";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo, openReceiver, openSender } from "../harness/rhea/links.ts";
import { connect, entityFile } from "../harness/servicebus/namespace.ts";

afterAll(releaseAll);

let gateway: BootedGateway;

beforeAll(async () => {
  gateway = await bootGateway({
    env: {
      AMQP_WEBSOCKET: "1",
      AMQP_WEBSOCKET_ORIGINS: "https://shop.example",
      AMQP_HANDSHAKE_OCTETS: "4096",
    },
  });
});

it("carries AMQP 0-9-1", async () => {
  const client = new AMQPWebSocketClient(`ws://127.0.0.1:${gateway.port}/ws/amqp`, "/", "guest", "guest");
  const connection = await client.connect();
  const channel = await connection.channel();
  const { name } = await channel.queueDeclare("", { exclusive: true });
  await channel.confirmSelect();
  const body = "x".repeat(100_000);
  await channel.basicPublish("", name, body);
  expect((await channel.basicGet(name))?.bodyString()).toBe(body);
  await connection.close();
});

it.each(["amqp", "AMQPWSB10"])("carries AMQP 1.0 as %s", async (subprotocol) => {
  const dial = create_container().websocket_connect(WebSocketOfNode);
  const details = dial(`ws://127.0.0.1:${gateway.port}/$servicebus/websocket`, [subprotocol], {});
  const connection = await connectTo(gateway.port, { connection_details: details });
  const received = await openReceiver(connection, { source: { address: "/queues/none" } }).catch((error) => error);
  expect(String(received.condition ?? received)).toContain("not-found");
  const sender = await openSender(connection, { target: {} });
  expect(sender.is_open()).toBe(true);
});

it("accepts the links that an AMQP 1.0 client attaches together with its open", async () => {
  const container = create_container();
  const dial = container.websocket_connect(WebSocketOfNode);
  const details = dial(`ws://127.0.0.1:${gateway.port}/`, ["amqp"], {});
  const login = { username: "guest", password: "guest", reconnect: false };
  // Cast: rhea's option types reject its own WebSocket details.
  const connection = container.connect({ ...login, connection_details: details } as never);
  const senders = Array.from({ length: 500 }, () => connection.open_sender("/exchanges/amq.direct/key"));
  await new Promise((resolve, reject) => {
    connection.on("sendable", () => senders.every((sender) => sender.sendable()) && resolve(undefined));
    connection.on("disconnected", () => reject(new Error("disconnected")));
  });
  connection.close();
});

it.skipIf(missingOpenssl() !== undefined)("carries Azure's SDK", async () => {
  const authority = new Authority();
  const { cert, key } = authority.issue("gateway");
  const { port } = await bootGateway({
    env: {
      AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders" }]),
      ...{ AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0" },
    },
  });
  const login = "SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE";
  const client = connect(`Endpoint=sb://localhost:${port};${login}`, {
    webSocketOptions: {
      webSocket: WebSocketOfNode,
      webSocketConstructorOptions: { ca: readFileSync(authority.ca) },
    },
  });
  await client.createSender("orders").sendMessages({ body: "over a WebSocket" });
  const [message] = await client.createReceiver("orders").receiveMessages(1);
  expect(message?.body).toBe("over a WebSocket");
});

/** How a WebSocket ends: its status where it was refused, its code where it was closed. */
function outcome(
  options: object,
  talk: (socket: WebSocketOfNode) => void = (socket) => socket.close(),
): Promise<number> {
  return new Promise((resolve) => {
    const socket = new WebSocketOfNode(`ws://127.0.0.1:${gateway.port}/`, options);
    socket.on("open", () => talk(socket));
    socket.on("unexpected-response", (_, response) => resolve(response.statusCode ?? 0));
    socket.on("close", (code) => resolve(code));
    socket.on("error", () => undefined);
  });
}

describe("a page", () => {
  it.each([
    ["that is listed", "https://shop.example", 1005],
    ["that is not", "https://evil.example", 403],
    ["whose name was made to point here", "http://evil.example:5672", 403, "evil.example:5672"],
    ["without an address", "null", 403],
  ])("%s", async (_, origin, ends, host?: string) => {
    expect(await outcome({ origin, headers: host === undefined ? {} : { host } })).toBe(ends);
  });

  it("is ignored if a client names the server itself, as Python's does", async () => {
    expect(await outcome({ origin: `http://127.0.0.1:${gateway.port}` })).toBe(1005);
  });
});

it("takes AMQP in binary messages only, and little of it before the login", async () => {
  expect(await outcome({}, (socket) => socket.send("AMQP"))).toBe(1003);
  expect(await outcome({}, (socket) => socket.send(Buffer.alloc(100_000)))).toBe(1006);
});
