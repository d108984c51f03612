// Whatever octets come, in whatever pieces: a proper close or a bounded wait, and other connections unharmed. Foreign
// protocols, lengths that lie, tables without end, more channels than there are, handshakes that stop half way.
// AMQP 4.2.
import { once } from "node:events";
import { connect } from "node:net";
import { type FieldsOf, FrameType, frame, PROTOCOL_HEADER } from "@amqp/codec";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { AmqpSocket, methodOf } from "../../harness/socket.ts";
import { keepUnharmed } from "./canary.ts";

let gateway: Gateway;
let at: { host: string; port: number };

beforeAll(async () => {
  gateway = await startGateway();
  at = { host: "127.0.0.1", port: gateway.port };
});
afterAll(releaseAll);
keepUnharmed(() => gateway);

/** Opens, writes, and waits for the broker to hang up; what it said before is returned. */
async function answerTo(octets: Uint8Array): Promise<Buffer> {
  const socket = connect(at.port, at.host);
  const chunks: Buffer[] = [];
  socket.on("data", (chunk: Buffer) => chunks.push(chunk));
  socket.on("error", () => undefined);
  socket.write(octets);
  await until(() => socket.closed);
  return Buffer.concat(chunks);
}

/** What the broker closes an open connection with when it gets these octets. */
async function closeOn(octets: Uint8Array): Promise<FieldsOf<"connection.close">> {
  const socket = await AmqpSocket.open(at);
  await socket.channel(1);
  socket.write(octets);
  const close = await socket.expect("connection.close");
  // Read only where the octets before it were a whole frame: else the broker waits for it, five seconds.
  socket.send(0, "connection.close-ok", {});
  await socket.expectClosed();
  return close;
}

/** A frame whose header says `size`, whatever follows. */
function lying(type: number, channel: number, size: number, payload: Uint8Array): Buffer {
  const header = Buffer.alloc(7);
  header.writeUInt8(type, 0);
  header.writeUInt16BE(channel, 1);
  header.writeUInt32BE(size, 3);
  return Buffer.concat([header, payload]);
}

describe.concurrent("a foreign protocol", () => {
  it.each([
    ["HTTP", Buffer.from("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")],
    ["TLS", Buffer.from("16030100ba010000b60303", "hex")],
    ["AMQP 0-10", Buffer.from("AMQP\x01\x01\0\x0a", "latin1")],
    ["SSH", Buffer.from("SSH-2.0-OpenSSH_9.2\r\n")],
    ["zeros", Buffer.alloc(64)],
  ])("%s is answered with our header, and hung up on", async (_, octets) => {
    const silent = connect(at.port, at.host);
    await once(silent, "connect");
    expect(await answerTo(octets)).toEqual(Buffer.from(PROTOCOL_HEADER));
    // At once, that is: who came before and says nothing still has the time of a handshake.
    expect(silent.closed).toBe(false);
    silent.destroy();
  });
});

describe.concurrent("octets after the handshake", () => {
  it.each([
    ["a frame type that is none", frame(7 as FrameType, 0, new Uint8Array(0)), 501],
    ["a frame that ends in another octet", Buffer.from([1, 0, 1, 0, 0, 0, 4, 0, 20, 0, 10, 0]), 501],
    ["a frame of 2^31 octets", lying(FrameType.METHOD, 1, 0x8000_0000, Buffer.alloc(16)), 501],
    ["a frame of 2^32 - 1 octets", lying(FrameType.BODY, 1, 0xffff_ffff, Buffer.alloc(16)), 501],
    // Up to eight octets above it are taken: see wire-basic.test.ts.
    ["a frame nine octets above what was agreed", lying(FrameType.METHOD, 1, 131_073, Buffer.alloc(131_074)), 501],
    ["HTTP", Buffer.from("GET / HTTP/1.1\r\n\r\n"), 501],
    ["a method of three octets", frame(FrameType.METHOD, 1, Buffer.from([0, 60, 0])), 501],
    ["an empty method", frame(FrameType.METHOD, 1, new Uint8Array(0)), 501],
    ["a method of no known class", frame(FrameType.METHOD, 1, Buffer.from([0, 99, 0, 1])), 503],
    ["a method of no known number", frame(FrameType.METHOD, 1, Buffer.from([0, 60, 0, 99])), 503],
    ["arguments cut short", frame(FrameType.METHOD, 1, Buffer.from([0, 50, 0, 10, 0, 0, 5, 65, 66])), 502],
    ["arguments and more", frame(FrameType.METHOD, 1, Buffer.from([0, 20, 0, 20, 1, 9, 9])), 502],
    ["a string longer than its frame", frame(FrameType.METHOD, 1, Buffer.from([0, 60, 0, 70, 0, 0, 255, 65, 0])), 502],
    [
      "a table longer than its frame",
      frame(FrameType.METHOD, 1, declareWith(Buffer.from([0xff, 0xff, 0xff, 0xff]))),
      502,
    ],
    ["a field of no known type", frame(FrameType.METHOD, 1, declareWith(Buffer.from([0, 0, 0, 3, 1, 97, 0x7a]))), 502],
    ["a content header without a publish", frame(FrameType.HEADER, 1, Buffer.alloc(14)), 505],
    ["a body without a publish", frame(FrameType.BODY, 1, Buffer.from("x")), 505],
  ])("%s", async (_, octets, code) => {
    const close = await closeOn(octets);
    // Where RabbitMQ says 501 for what cannot be decoded, 502 is AMQP's own word: either is a proper close.
    const codes: readonly number[] = code === 502 || code === 503 ? [501, 502, 503, 540] : [code];
    expect(codes).toContain(close.replyCode);
    expect(close.replyText).toMatch(/^[A-Z_]+ - ./);
  });

  it("of 10,000 nested tables", async () => {
    let table = Buffer.alloc(0);
    for (let depth = 0; depth < 10_000; depth++) {
      const size = Buffer.alloc(4);
      size.writeUInt32BE(table.length);
      table = Buffer.concat([Buffer.from([1, 97, 70]), size, table]);
    }
    const size = Buffer.alloc(4);
    size.writeUInt32BE(table.length);
    const close = await closeOn(frame(FrameType.METHOD, 1, declareWith(Buffer.concat([size, table]))));
    expect([501, 502]).toContain(close.replyCode);
  });

  it("of 10,000 nested tables in a message's properties", async () => {
    let table = Buffer.alloc(0);
    for (let depth = 0; depth < 10_000; depth++) {
      const size = Buffer.alloc(4);
      size.writeUInt32BE(table.length);
      table = Buffer.concat([Buffer.from([1, 97, 70]), size, table]);
    }
    const head = Buffer.alloc(14);
    head.writeUInt16BE(60, 0);
    head.writeUInt16BE(0x2000, 12);
    const size = Buffer.alloc(4);
    size.writeUInt32BE(table.length);
    const publish = methodOf(1, "basic.publish", { routingKey: "nobody" });
    const header = frame(FrameType.HEADER, 1, Buffer.concat([head, size, table]));
    const socket = await AmqpSocket.open(at);
    await socket.channel(1);
    socket.write(Buffer.concat([publish, header]));
    const answer = await socket.next();
    expect(answer.kind === "method" && answer.method.name).toMatch(/^(channel|connection)\.close$/);
    socket.destroy();
  });

  it("one at a time are the same as all at once", async () => {
    const socket = connect(at.port, at.host);
    socket.setNoDelay(true);
    const conversation = Buffer.concat([
      Buffer.from(PROTOCOL_HEADER),
      methodOf(0, "connection.start-ok", { mechanism: "PLAIN", response: "\0guest\0guest", locale: "en_US" }),
      methodOf(0, "connection.tune-ok", { channelMax: 2047, frameMax: 131_072 }),
      methodOf(0, "connection.open", { virtualHost: "/" }),
      methodOf(1, "channel.open", {}),
      methodOf(1, "queue.declare", { exclusive: true }),
      methodOf(0, "connection.close", { replyCode: 200 }),
    ]);
    let answer = Buffer.alloc(0);
    socket.on("data", (chunk: Buffer) => {
      answer = Buffer.concat([answer, chunk]);
    });
    const closed = new Promise((resolve) => socket.once("close", resolve));
    for (const octet of conversation) {
      socket.write(Buffer.of(octet));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await closed;
    expect(answer.subarray(-12).equals(methodOf(0, "connection.close-ok", {}))).toBe(true);
  });
});

/** queue.declare of a server-named queue with these octets as its arguments. */
function declareWith(table: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([0, 50, 0, 10, 0, 0, 0, 0]), table]);
}

// AMQP 4.2.3: fatal, and no further data is sent. Once a connection is open it hears why, as of RabbitMQ.
describe("octets that are no frame, before connection.open", () => {
  const started = [
    Buffer.from(PROTOCOL_HEADER),
    methodOf(0, "connection.start-ok", { mechanism: "PLAIN", response: "\0guest\0guest", locale: "en_US" }),
    methodOf(0, "connection.tune-ok", { channelMax: 2047, frameMax: 131_072 }),
  ];

  it.each([
    ["HTTP", Buffer.from("GET / HTTP/1.1\r\n\r\n")],
    ["a frame type that is none", frame(7 as FrameType, 0, new Uint8Array(0))],
    ["a frame that ends in another octet", Buffer.from([1, 0, 0, 0, 0, 0, 4, 0, 10, 0, 40, 0])],
  ])("%s: a closed socket, and no answer", async (_, octets) => {
    const names = ["connection.start", "connection.tune"] as const;
    for (const said of [1, 2, 3]) {
      const socket = AmqpSocket.connect(at);
      socket.write(started[0] as Buffer);
      await socket.expect("connection.start");
      socket.write(Buffer.concat(started.slice(1, said)));
      if (said > 1) await socket.expect("connection.tune");
      socket.write(octets);
      expect(await socket.expectClosed(), `after ${names[said - 1] ?? "tune-ok"}`).toEqual([]);
    }
  });
});

describe.concurrent("a handshake", () => {
  it("that stops after the protocol header is given up, the socket too", async () => {
    const said = await answerTo(Buffer.from(PROTOCOL_HEADER));
    expect(said.length).toBeGreaterThan(0);
  });

  it("that never begins is given up", async () => {
    await answerTo(new Uint8Array(0));
  });

  it("that stops in the middle of a frame is given up", async () => {
    await answerTo(Buffer.concat([Buffer.from(PROTOCOL_HEADER), Buffer.from([1, 0, 0, 0, 0, 1, 0, 0, 10])]));
  });

  it("with a frame above 8 KiB is refused before it is read", async () => {
    const socket = AmqpSocket.connect(at);
    socket.write(Buffer.concat([Buffer.from(PROTOCOL_HEADER), lying(FrameType.METHOD, 0, 1 << 20, Buffer.alloc(64))]));
    await socket.expect("connection.start");
    expect((await socket.expect("connection.close")).replyCode).toBe(501);
    socket.destroy();
  });
});
