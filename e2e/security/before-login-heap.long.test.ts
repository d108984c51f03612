// A thousand clients without a login cannot exhaust a heap of 512 MiB, or shut out a client that has a key.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import { join } from "node:path";
import { encodeFrame } from "@amqp/codec10";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { connect, entityFile } from "../harness/servicebus/namespace.ts";

const KEY = "b3duIGtleQ==";
const STRANGERS = 1_000;
const OPEN = [Buffer.from("AMQP\x00\x01\x00\x00"), encodeFrame(0, { type: "open", containerId: "stranger" })];
const begin = (channel: number): Uint8Array =>
  encodeFrame(channel, { type: "begin", incomingWindow: 9, nextOutgoingId: 0, outgoingWindow: 9 });

/** The header of a masked binary message with that many bytes. */
function webSocketHeader(bytes: number): Buffer {
  const header = Buffer.alloc(14);
  header.writeUInt16BE(0x82ff);
  header.writeBigUInt64BE(BigInt(bytes), 2);
  return header;
}

const UPGRADE =
  "GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
  "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: amqp\r\n\r\n";
const OPENING = Buffer.concat(OPEN);

/** What a stranger sends, within the limits of one connection. It waits for an answer before each further part. */
const FLOODS: Readonly<Record<string, readonly Uint8Array[]>> = {
  "2,000 sessions": [OPENING, Buffer.concat(Array.from({ length: 2_000 }, (_, channel) => begin(channel)))],
  "an unfinished message on a WebSocket": [
    Buffer.from(UPGRADE),
    Buffer.concat([webSocketHeader(OPENING.length), OPENING]),
    Buffer.concat([webSocketHeader(100_000), Buffer.alloc(90_000)]),
  ],
};

let gateway: Gateway;

beforeAll(async () => {
  const keys = join(temporaryFolder("keys"), "keys.json");
  writeFileSync(keys, JSON.stringify({ RootManageSharedAccessKey: { key: KEY, rights: ["Manage"] } }));
  gateway = await startGateway({
    env: {
      NODE_OPTIONS: "--max-old-space-size=512",
      AMQP_USER: "admin:secret",
      AMQP_SERVICEBUS_KEYS: keys,
      AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders" }]),
      AMQP_SERVICEBUS_ADMIN_PORT: "none",
      AMQP_HANDSHAKE_TIMEOUT: "600",
    },
  });
});
afterAll(releaseAll);

async function logInAndSend(): Promise<void> {
  const endpoint = `Endpoint=sb://127.0.0.1:${gateway.port};UseDevelopmentEmulator=true`;
  const client = connect(`${endpoint};SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=${KEY}`);
  await client.createSender("orders").sendMessages({ body: "order" });
  await client.close();
}

it.for(Object.keys(FLOODS))("an SDK logs in beside strangers that each send %s", async (flood) => {
  const open = new Set<ReturnType<typeof createConnection>>();
  const intrude = async (): Promise<void> => {
    const socket = createConnection(gateway.port, "127.0.0.1").on("error", () => undefined);
    open.add(socket.on("close", () => open.delete(socket)).resume());
    for (const [at, part] of (FLOODS[flood] ?? []).entries()) {
      if (at > 0) await once(socket, "data");
      socket.write(part);
    }
  };
  try {
    for (let count = 0; count < STRANGERS; count += 100)
      await Promise.all([...Array.from({ length: 100 }, intrude), logInAndSend()]);
    await expect.poll(() => open.size).toBeLessThan(STRANGERS / 4);
    await logInAndSend();
  } finally {
    for (const socket of open) socket.destroy();
  }
});
