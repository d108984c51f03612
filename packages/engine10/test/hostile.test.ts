// Frames that have crashed, hung or filled other AMQP 1.0 servers: each costs its peer the connection at most, and this
// side next to nothing.
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { encodeFrame, type PerformativeInput } from "@amqp/codec10";
import { expect, test } from "vitest";
import { type Event, LinkRegistry } from "../src/index.ts";
import { Side, welcome } from "./pair.ts";
import { ATTACH_RECEIVER, ATTACH_SENDER, BEGIN, framesOf, HEADER, OPEN, octetsOf, Server } from "./wire.ts";

/** The size of the heap without garbage, whose amount depends on when V8 last collected. */
function retainedBytes(): number {
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  return process.memoryUsage().heapUsed;
}

/** An open whose offered-capabilities are an array of 2^32 - 1 elements without width. */
function bomb(): Buffer {
  const array = Buffer.from("f000000005ffffffff41", "hex");
  const fields = Buffer.concat([Buffer.from("a10163", "hex"), Buffer.alloc(6, 0x40), array]);
  const body = Buffer.concat([Buffer.from([0x00, 0x53, 0x10, 0xc0, fields.length + 1, 8]), fields]);
  const head = Buffer.from([0, 0, 0, body.length + 8, 2, 0, 0, 0]);
  return Buffer.concat([head, body]);
}

test("an open with an array of four billion elements is refused", () => {
  const server = new Side({ containerId: "server", server: { mechanisms: [], saslOptional: true } });
  const before = retainedBytes();
  for (let n = 0; n < 100; n++) {
    const one = new Side({ containerId: "server", server: { mechanisms: [], saslOptional: true } });
    one.feed(Buffer.concat([HEADER.amqp, bomb()]));
    expect(one.told.at(-1)).toMatch(/^close by engine/);
  }
  expect(retainedBytes() - before).toBeLessThan(50_000_000);
  server.feed(octetsOf([HEADER.amqp, OPEN]));
  expect(server.told).toEqual(["open peer undefined"]);
});

test("a disposition over two billion deliveries settles those that there are, at once", () => {
  const server = new Server();
  const widest: PerformativeInput = { type: "disposition", role: true, first: 0, last: 2 ** 31 - 1, settled: true };
  const answer = server.answer(BEGIN, ATTACH_RECEIVER, ...Array.from({ length: 10_000 }, () => widest));
  expect(answer.map(({ type }) => type)).toEqual(["begin", "attach"]);
});

test("a message that comes octet by octet costs its octets", () => {
  const server = new Server({ limits: { messageSize: 100_000 } });
  const part = encodeFrame(0, { type: "transfer", handle: 0, more: true }, Buffer.from("x"));
  const first = { type: "transfer", handle: 0, deliveryId: 0, deliveryTag: Buffer.from("t"), more: true } as const;
  server.answer(BEGIN, ATTACH_SENDER, first);
  const burst = Buffer.concat(Array.from({ length: 1000 }, () => part));
  for (let n = 0; n < 99; n++) server.feed(Buffer.from(burst));
  server.answer([{ type: "transfer", handle: 0 }, "end"]);
  expect(server.last("delivery").message).toHaveLength(99_003);
});

test("links that come and go leave nothing behind", () => {
  const links = new LinkRegistry();
  const server = new Side({ containerId: "server", server: { mechanisms: [], saslOptional: true } });
  const usual = welcome(server);
  server.handle = (event: Event) => {
    if (event.type === "attach") links.claim(event.link);
    usual(event);
  };
  server.feed(octetsOf([HEADER.amqp, OPEN, BEGIN]));
  for (let n = 0; n < 3000; n++) {
    const attach = { ...ATTACH_SENDER, name: `link-${n}` } as PerformativeInput;
    server.feed(octetsOf([attach, { type: "detach", handle: 0, closed: n % 2 === 0 }]));
  }
  expect(links.size).toBe(0);
  server.feed(octetsOf([ATTACH_SENDER, { type: "end" }, BEGIN, ATTACH_SENDER]));
  expect(links.size).toBe(1);
  server.engine.disconnected();
  expect(links.size).toBe(0);
  expect(server.told.filter((line) => line.includes("by engine"))).toEqual([]);
});

test("sessions that come and go are not counted against the limits", () => {
  const server = new Server({ limits: { sessions: 1, links: 2 } });
  for (let n = 0; n < 50; n++) {
    const answer = server.answer(BEGIN, ATTACH_SENDER, ATTACH_RECEIVER, { type: "end" });
    expect(answer.map(({ type }) => type)).toEqual(["begin", "attach", "attach", "end"]);
  }
});

test("the links of all sessions are counted", () => {
  const server = new Server({ limits: { links: 3 } });
  const names = [ATTACH_SENDER, ATTACH_RECEIVER].map((attach, n) => ({ ...attach, name: `other-${n}` }));
  const other = octetsOf([BEGIN, ...(names as PerformativeInput[])], 1);
  const answer = server.answer(BEGIN, ATTACH_SENDER, ATTACH_RECEIVER, other);
  expect(answer.find(({ type }) => type === "end")).toMatchObject({
    channel: 1,
    error: { condition: "amqp:resource-limit-exceeded" },
  });
  expect(server.last("begin").session.ended).toBe(true);
});

test("a peer that takes small frames and no error text is still answered", () => {
  const server = new Side({ containerId: "server", server: { mechanisms: [], saslOptional: true } });
  server.handle = welcome(server);
  server.feed(octetsOf([HEADER.amqp, { type: "open", containerId: "c", maxFrameSize: 512 }, BEGIN]));
  server.take();
  const filter = [["f", "x".repeat(600)]] as const;
  server.feed(octetsOf([{ ...ATTACH_RECEIVER, source: { address: "q", filter } } as PerformativeInput]));
  expect(framesOf(server.take())).toMatchObject([
    { type: "attach", source: undefined },
    { type: "detach", error: { condition: "amqp:frame-size-too-small" } },
  ]);
});
