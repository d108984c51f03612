// What no client of AMQP 1.0 should send: each ends the link, session or connection that it is on, and nothing else.
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import {
  encodeFrame,
  encodeMessage,
  encodeProtocolHeader,
  FrameReader,
  type Performative,
  type PerformativeInput,
} from "@amqp/codec10";
import { type Message, type Sender, types } from "rhea";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

let gateway: BootedGateway;

beforeAll(async () => {
  gateway = await bootGateway();
});
afterAll(releaseAll);

/** A peer that sends whatever it likes, and hears what is answered. */
class RawPeer {
  readonly socket: Socket = connect(gateway.port, "127.0.0.1");
  readonly heard: Performative[] = [];
  readonly #reader = new FrameReader({ maxFrameSize: 1 << 20 });
  #header: boolean = false;

  constructor() {
    this.socket.on("error", () => undefined);
    this.socket.on("data", (chunk: Buffer) => {
      this.#reader.push(chunk);
      if (!this.#header) this.#header = this.#reader.nextHeader() !== undefined;
      for (let frame = this.#reader.next(); frame !== undefined; frame = this.#reader.next()) {
        if (frame.performative !== undefined) this.heard.push(frame.performative);
      }
    });
  }

  write(...frames: (PerformativeInput | Uint8Array)[]): void {
    for (const frame of frames) this.socket.write(frame instanceof Uint8Array ? frame : encodeFrame(0, frame));
  }

  /** Opens a connection and a session without SASL, and attaches a sender to the anonymous terminus. */
  async attach(): Promise<void> {
    const windows = { nextOutgoingId: 0, incomingWindow: 100, outgoingWindow: 100 };
    this.write(encodeProtocolHeader(0), { type: "open", containerId: "raw" }, { type: "begin", ...windows });
    this.write({
      type: "attach",
      name: "l",
      handle: 0,
      role: false,
      initialDeliveryCount: 0,
      target: { type: "target" },
    });
    await this.hears("flow");
  }

  async hears(type: Performative["type"]): Promise<Performative> {
    return await until(() => this.heard.find((each) => each.type === type) ?? false);
  }
}

const MESSAGE = Buffer.from("005375a00178", "hex");

describe("on an open connection", () => {
  it.each<[string, PerformativeInput[], "detach" | "end" | "close", string]>([
    ["a transfer without delivery-id", [{ type: "transfer", handle: 0 }], "detach", "amqp:invalid-field"],
    ["a transfer on no link", [{ type: "transfer", handle: 9 }], "end", "amqp:session:unattached-handle"],
    [
      "a disposition that runs backwards",
      [{ type: "disposition", role: true, first: 0, last: 2 ** 32 - 1 }],
      "end",
      "amqp:invalid-field",
    ],
    ["a frame on no session", [{ type: "end" }, { type: "transfer", handle: 0 }], "close", "amqp:illegal-state"],
  ])("%s is answered with an error", async (_, frames, type, condition) => {
    const peer = new RawPeer();
    await peer.attach();
    peer.write(...frames);
    expect(await peer.hears(type)).toMatchObject({ error: { condition } });
    peer.socket.destroy();
  });

  it("a disposition of 2^31 deliveries costs nothing", async () => {
    const peer = new RawPeer();
    await peer.attach();
    for (let n = 0; n < 1_000; n++)
      peer.write({ type: "disposition", role: true, first: 0, last: 2 ** 31 - 1, settled: true });
    peer.write({ type: "detach", handle: 0, closed: true });
    await peer.hears("detach");
    peer.socket.destroy();
  });

  it("a malformed message is rejected, and the link stays open", async () => {
    const peer = new RawPeer();
    await peer.attach();
    const transfer = (deliveryId: number, payload: Uint8Array) =>
      encodeFrame(0, { type: "transfer", handle: 0, deliveryId, deliveryTag: Buffer.of(deliveryId) }, payload);
    // A header whose descriptor is a long one, and whose durable is a text; properties that end too early; no address.
    const malformed = ["ffff", "008000000000000000" + "70c00401a10178", "005373c00302a1ff"].map((hex) =>
      Buffer.from(hex, "hex"),
    );
    for (const [id, octets] of [...malformed.map((each) => Buffer.concat([each, MESSAGE])), MESSAGE].entries()) {
      peer.write(transfer(id, octets));
    }
    const dispositions = await until(() => {
      const all = peer.heard.filter((each) => each.type === "disposition");
      return all.length === 4 && all;
    });
    const conditions = dispositions.map(
      (each) => each.type === "disposition" && each.state?.type === "rejected" && each.state.error?.condition,
    );
    expect(conditions).toEqual(["amqp:decode-error", "amqp:decode-error", "amqp:decode-error", "amqp:invalid-field"]);
    peer.socket.destroy();
  });

  it("an unroutable message with malformed annotations is released, and the link stays open", async () => {
    const peer = new RawPeer();
    await peer.attach();
    const annotations = Buffer.from("005372c10702a30161a101ff", "hex"); // a text that is not UTF-8
    const message = encodeMessage({ properties: { to: "/queues/missing" }, body: Buffer.from("x") });
    const transfer = { type: "transfer", handle: 0, deliveryId: 0, deliveryTag: Buffer.of(0) } as const;
    peer.write(encodeFrame(0, transfer, Buffer.concat([annotations, message])));
    expect(await peer.hears("disposition")).toMatchObject({ state: { type: "released" } });
    peer.socket.destroy();
  });
});

describe("before a connection is open", () => {
  it.each([
    ["an array of 2^32 - 1 booleans", Buffer.from("0000001802000000005310c00b01f000000005ffffffff56", "hex")],
    ["a frame of 2 GiB", Buffer.from("800000000200000000531000", "hex")],
    ["a frame of 3 octets", Buffer.from("0000000302000000", "hex")],
    ["40 KiB of frames", Buffer.concat(Array.from({ length: 5_000 }, () => Buffer.from("0000000802000000", "hex")))],
  ])("%s ends it", async (_, octets) => {
    const peer = new RawPeer();
    peer.write(encodeProtocolHeader(0), octets);
    await once(peer.socket, "close");
  });
});

it("other clients are served meanwhile", async () => {
  const connection = await connectTo(gateway.port);
  const { receiver, texts } = await openReceiver(connection, { source: { dynamic: true } });
  expect(await send(await openSender(connection, receiver.source.address), { body: "still there" })).toBe("accepted");
  await until(() => texts.length === 1);
  expect(gateway.lines.filter(({ level }) => level === "error")).toEqual([]);
});

/** The links on which requests to /management go and responses come. */
async function openPair(): Promise<{ readonly sender: Sender; readonly messages: readonly Message[] }> {
  const connection = await connectTo(gateway.port);
  const session = connection.create_session();
  session.begin();
  // Cast: a session opens links as a connection does.
  const { messages } = await openReceiver(session as unknown as typeof connection, {
    name: "pair",
    source: "/management",
  });
  return { sender: await openSender(connection, { name: "pair", target: "/management" }), messages };
}

it.each([
  ["that is too large", "x".repeat(200_000)],
  ["with a character that does not exist", types.wrap_char(0x7fff_ffff)],
])("a request to /management %s is refused", async (_, ttl) => {
  const { sender, messages } = await openPair();
  const body = { arguments: { "x-message-ttl": ttl } };
  await send(sender, { subject: "PUT", to: "/queues/odd", reply_to: "$me", message_id: "1", body });
  await until(() => messages.length === 1);
  expect(messages[0]?.subject).toMatch(hasProfile() ? /^40[09]$/ : /^400$/);
});

it("a request to /management that is no message is refused, and no error of the gateway", async () => {
  const { sender, messages } = await openPair();
  sender.send(Buffer.from("no message"), undefined, 0);
  await until(() => messages.length === 1);
  expect(messages[0]).toMatchObject({ subject: "400" });
  expect(gateway.lines.filter(({ level }) => level === "error")).toEqual([]);
});

it("requests to /management wait until their responses are read", async () => {
  const connection = await connectTo(gateway.port);
  const session = connection.create_session(); // rhea takes links of one name in one session for one link
  session.begin();
  // Cast: a session opens links as a connection does.
  const { receiver, messages } = await openReceiver(session as unknown as typeof connection, {
    name: "pair",
    source: "/management",
    credit_window: 0,
    properties: { paired: true },
  });
  const sender = await openSender(connection, { name: "pair", target: "/management", properties: { paired: true } });
  const request = { subject: "GET", to: "/queues/none", reply_to: "$me", body: null };
  for (let sent = 0; sent < 100; sent++) await send(sender, { ...request, message_id: sent });
  const other = await openSender(connection, "/exchanges/amq.fanout");
  await send(other, { body: "round trip" });
  expect(sender.sendable()).toBe(false);
  receiver.add_credit(100);
  await until(() => messages.length === 100);
  expect(await send(sender, request)).toBe("accepted");
});
