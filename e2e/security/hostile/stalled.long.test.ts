// Peers that do not read, hardly write, or ask for far too much: what waits for them stays on NATS or in their own
// socket, the gateway's memory stays flat, and other connections do not notice. AMQP_HOSTILE_MIB makes it as large as
// one likes.
import { connect, type Socket } from "node:net";
import { PROTOCOL_HEADER } from "@amqp/codec";
import { encodeFrame, encodeProtocolHeader, type PerformativeInput } from "@amqp/codec10";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { releaseAll } from "../../harness/owned.ts";
import { openPublisher } from "../../harness/raw-load.ts";
import { AmqpSocket, methodOf } from "../../harness/socket.ts";
import { keepUnharmed, startCanary } from "./canary.ts";
import { cpuMilliseconds } from "./cpu.ts";
import { growthDuring, residentMiB } from "./memory.ts";

const MIB = Number(process.env.AMQP_HOSTILE_MIB ?? 200);
const BODY = Buffer.alloc(64 * 1024, "x");
const MESSAGES = MIB * 16;

let gateway: Gateway;
let at: { host: string; port: number };

beforeAll(async () => {
  gateway = await startGateway();
  at = { host: "127.0.0.1", port: gateway.port };
});
afterAll(releaseAll);

/** A connection that says all it has to say at once and then stops reading. */
async function deafClient(...frames: readonly Uint8Array[]): Promise<Socket> {
  const socket = connect(at.port, at.host);
  socket.on("error", () => undefined);
  socket.write(
    Buffer.concat([
      Buffer.from(PROTOCOL_HEADER),
      methodOf(0, "connection.start-ok", { mechanism: "PLAIN", response: "\0guest\0guest", locale: "en_US" }),
      methodOf(0, "connection.tune-ok", { channelMax: 2047, frameMax: 131_072 }),
      methodOf(0, "connection.open", { virtualHost: "/" }),
      methodOf(1, "channel.open", {}),
      ...frames,
    ]),
  );
  return await deafen(socket);
}

/** The same by AMQP 1.0: a link to that queue, with credit for all of it. */
async function deafClient10(queue: string): Promise<Socket> {
  const socket = connect(at.port, at.host);
  socket.on("error", () => undefined);
  const windows = { nextOutgoingId: 0, incomingWindow: 2 ** 31 - 1, outgoingWindow: 2 ** 31 - 1 };
  const frames: PerformativeInput[] = [
    { type: "open", containerId: "deaf" },
    { type: "begin", ...windows },
    { type: "attach", name: "l", handle: 0, role: true, source: { address: queue }, target: { type: "target" } },
    { type: "flow", ...windows, nextIncomingId: 0, handle: 0, deliveryCount: 0, linkCredit: 2 * MESSAGES },
  ];
  socket.write(Buffer.concat([encodeProtocolHeader(0), ...frames.map((frame) => encodeFrame(0, frame))]));
  return await deafen(socket);
}

/** Reads the first octets, so that the handshake goes on, and then no more. */
async function deafen(socket: Socket): Promise<Socket> {
  await new Promise((resolve) => socket.once("data", resolve));
  socket.pause();
  return socket;
}

async function fill(queue: string): Promise<AmqpSocket> {
  const socket = await openPublisher(gateway);
  socket.send(1, "queue.declare", { queue, durable: true });
  await socket.expect("queue.declare-ok");
  for (let sent = 0; sent < MESSAGES; sent += 100) {
    for (let one = 0; one < 100; one++) socket.publish(1, { routingKey: queue }, BODY);
    for (let one = 0; one < 100; one++) await socket.expect("basic.ack");
  }
  return socket;
}

async function ready(socket: AmqpSocket, queue: string): Promise<number> {
  socket.send(1, "queue.declare", { queue, durable: true, passive: true });
  return (await socket.expect("queue.declare-ok")).messageCount;
}

describe("a reader that does not read", () => {
  it.each([
    ["without acks", true, "0-9-1"],
    ["with acks and no prefetch", false, "0-9-1"],
    ["with credit for all in AMQP 1.0", false, "1.0"],
  ])(`with ${MIB} MiB behind it, %s, leaves memory flat and the rest of them on NATS`, async (_, noAck, protocol) => {
    const queue = `deaf-${noAck}`;
    const publisher = await fill(queue);
    const canary = await startCanary(gateway);
    const growth = await growthDuring(gateway.pid, async () => {
      const consume = methodOf(1, "basic.consume", { queue, consumerTag: "t", noAck });
      const deaf = await (protocol === "1.0" ? deafClient10(queue) : deafClient(consume));
      await new Promise((resolve) => setTimeout(resolve, 4_000));
      await canary.sung(21);
      deaf.destroy();
    });
    await canary.end();
    expect(growth).toBeLessThan(120);
    // With acks all of it is ready again at once; without them only what went to the socket is gone.
    const left = await ready(publisher, queue);
    if (noAck) expect(left).toBeGreaterThan(MESSAGES - 40 * 16);
    else await expect.poll(() => ready(publisher, queue)).toBe(MESSAGES);
    publisher.send(1, "queue.delete", { queue });
    await publisher.expect("queue.delete-ok");
    publisher.destroy();
  });

  it("while it asks and asks is not answered without end", async () => {
    const canary = await startCanary(gateway);
    const ask = methodOf(1, "queue.declare", { queue: "asked", autoDelete: true });
    const growth = await growthDuring(gateway.pid, async () => {
      const deaf = await deafClient();
      const many = Buffer.concat(Array.from({ length: 10_000 }, () => ask));
      for (let burst = 0; burst < 30; burst++) deaf.write(many);
      await new Promise((resolve) => setTimeout(resolve, 4_000));
      await canary.sung(21);
      deaf.destroy();
    });
    await canary.end();
    expect(growth).toBeLessThan(150);
  });

  it("of returns that it provoked itself leaves memory flat", async () => {
    const canary = await startCanary(gateway);
    const growth = await growthDuring(gateway.pid, async () => {
      const deaf = await deafClient();
      const publisher = methodOf(1, "basic.publish", { routingKey: "nobody-at-all", mandatory: true });
      const header = Buffer.alloc(22);
      header.writeUInt8(2, 0);
      header.writeUInt16BE(1, 1);
      header.writeUInt32BE(14, 3);
      header.writeUInt16BE(60, 7);
      header.writeBigUInt64BE(BigInt(BODY.length), 11);
      header.writeUInt8(0xce, 21);
      const bodyHead = Buffer.from([3, 0, 1, 0, 1, 0, 0]);
      const message = Buffer.concat([publisher, header, bodyHead, BODY, Buffer.from([0xce])]);
      for (let sent = 0; sent < MESSAGES; sent++) deaf.write(message);
      await new Promise((resolve) => setTimeout(resolve, 4_000));
      deaf.destroy();
    });
    await canary.end();
    expect(growth).toBeLessThan(150);
  });
});

describe("a writer that hardly writes", () => {
  it("gets its message through, an octet at a time", async () => {
    const canary = await startCanary(gateway);
    const reader = await AmqpSocket.open(at);
    await reader.channel(1);
    reader.send(1, "queue.declare", { queue: "slowly", exclusive: true });
    await reader.expect("queue.declare-ok");
    const frames: Buffer[] = [];
    const body = Buffer.from("at last");
    frames.push(methodOf(1, "basic.publish", { routingKey: "slowly" }));
    const header = Buffer.from([2, 0, 1, 0, 0, 0, 14, 0, 60, 0, 0, 0, 0, 0, 0, 0, 0, 0, body.length, 0, 0, 0xce]);
    frames.push(header, Buffer.from([3, 0, 1, 0, 0, 0, body.length]), body, Buffer.from([0xce]));
    const writer = await AmqpSocket.open(at);
    await writer.channel(1);
    for (const octet of Buffer.concat(frames)) {
      writer.write(Buffer.of(octet));
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    reader.send(1, "basic.consume", { queue: "slowly", noAck: true });
    await reader.expect("basic.consume-ok");
    await reader.expect("basic.deliver");
    expect((await reader.expectContent()).body.toString()).toBe("at last");
    for (const socket of [reader, writer]) socket.destroy();
    await canary.end();
  });

  it("and is reset in the middle of a body leaves nothing behind", async () => {
    const canary = await startCanary(gateway);
    const growth = await growthDuring(gateway.pid, async () => {
      for (let round = 0; round < 30; round++) {
        const header = Buffer.from([2, 0, 1, 0, 0, 0, 14, 0, 60, 0, 0, 0, 0, 0, 0, 0, 0x70, 0, 0, 0, 0, 0xce]);
        const bodyHead = Buffer.from([3, 0, 1, 0, 1, 0, 0]);
        const half = await deafClient(
          methodOf(1, "basic.publish", { routingKey: "nobody" }),
          header,
          ...Array.from({ length: 16 }, () => Buffer.concat([bodyHead, BODY, Buffer.from([0xce])])),
        );
        half.resetAndDestroy();
      }
    });
    expect(growth).toBeLessThan(150);
    await canary.end();
  });
});

describe("too much of something", () => {
  keepUnharmed(() => gateway);

  it("is refused at the channel above the agreed number, after 2,047 were given", async () => {
    const socket = await AmqpSocket.open(at);
    for (let number = 1; number <= 0xffff; number++) socket.send(number, "channel.open", {});
    for (let number = 1; number <= 2_047; number++) await socket.expect("channel.open-ok");
    expect((await socket.expect("connection.close")).replyCode).toBe(530);
    socket.destroy();
  });

  it("as 300 sockets that come and go costs nothing that lasts", async () => {
    const before = residentMiB(gateway.pid);
    for (let round = 0; round < 3; round++) {
      const sockets = Array.from({ length: 100 }, () => AmqpSocket.connect(at));
      for (const socket of sockets) socket.write(Buffer.from(PROTOCOL_HEADER));
      await Promise.all(sockets.map((socket) => socket.expect("connection.start")));
      for (const socket of sockets) socket.destroy();
    }
    expect(residentMiB(gateway.pid) - before).toBeLessThan(100);
  });

  it("as commands that are never waited for is read no faster than it is answered", async () => {
    const socket = await AmqpSocket.open(at);
    await socket.channel(1);
    const growth = await growthDuring(gateway.pid, async () => {
      const one = methodOf(1, "queue.declare", { queue: "one-and-only", exclusive: true });
      for (let burst = 0; burst < 5; burst++) socket.write(Buffer.concat(Array.from({ length: 1_000 }, () => one)));
      for (let answers = 0; answers < 5_000; answers++) await socket.expect("queue.declare-ok");
    });
    expect(growth).toBeLessThan(150);
    socket.destroy();
  });

  it("as 10,000 consumers of one queue makes the last of them no dearer than the first, whatever their prefetch", async () => {
    // Processor time: what else the machine does is not in it. Of three thousands each, the cheapest: the others may
    // have paid for collecting garbage.
    const consume = async (prefetchCount: number): Promise<{ first: number; last: number }> => {
      const socket = await AmqpSocket.open(at);
      await socket.channel(1);
      socket.send(1, "queue.declare", { queue: "crowded", exclusive: true });
      await socket.expect("queue.declare-ok");
      socket.send(1, "basic.qos", { prefetchCount });
      await socket.expect("basic.qos-ok");
      const costs: number[] = [];
      for (let thousand = 0; thousand < 10; thousand++) {
        const before = cpuMilliseconds(gateway.pid);
        for (let n = 0; n < 1_000; n++)
          socket.send(1, "basic.consume", { queue: "crowded", consumerTag: `${thousand}-${n}` });
        for (let n = 0; n < 1_000; n++) await socket.expect("basic.consume-ok");
        costs.push(cpuMilliseconds(gateway.pid) - before);
      }
      socket.send(0, "connection.close", { replyCode: 200 });
      await socket.expect("connection.close-ok");
      return { first: Math.min(...costs.slice(0, 3)), last: Math.min(...costs.slice(-3)) };
    };
    await consume(0); // compiles the code
    for (const prefetchCount of [0, 1]) {
      const { first, last } = await consume(prefetchCount);
      expect(last).toBeLessThan(3 * first);
    }
  });
});
