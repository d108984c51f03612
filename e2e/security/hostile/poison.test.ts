// Messages that are stored and then cannot be handed on as they are: what they cost is their own, and no other
// client's.

import { once } from "node:events";
import { DEATH_RESERVE_BYTES } from "@amqp/core/ports";
import type { Message } from "rhea";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { releaseAll } from "../../harness/owned.ts";
import { connectTo, openReceiver, openSender, send } from "../../harness/rhea/links.ts";
import { AmqpSocket } from "../../harness/socket.ts";

let gateway: BootedGateway;
let socket: AmqpSocket;

beforeAll(async () => {
  gateway = await bootGateway();
  socket = await AmqpSocket.open({ host: "127.0.0.1", port: gateway.port });
  await socket.channel(1);
  socket.send(1, "confirm.select", {});
  await socket.expect("confirm.select-ok");
});
afterAll(releaseAll);
/** Nothing that a client sends is a bug of the gateway, nor ends its connection to NATS. */
afterEach(() => {
  const logged = gateway.lines.filter(
    ({ level, msg }) => level === "error" || level === "fatal" || /connection to NATS/i.test(msg),
  );
  expect(logged).toEqual([]);
});

/** A queue whose dead letters go to another one. */
async function declareWithLetters(queue: string): Promise<string> {
  const letters = `${queue}-letters`;
  socket.send(1, "queue.declare", { queue: letters, durable: true });
  await socket.expect("queue.declare-ok");
  const text = (value: string) => ({ type: "longstr", value }) as const;
  const args = [
    ["x-dead-letter-exchange", text("")],
    ["x-dead-letter-routing-key", text(letters)],
  ] as const;
  socket.send(1, "queue.declare", { queue, durable: true, arguments: args });
  await socket.expect("queue.declare-ok");
  return letters;
}

/** Rejects the next message of the queue, and resolves with its dead letter. */
async function rejected(queue: string, letters: string): Promise<{ properties: Buffer; body: Buffer }> {
  socket.send(1, "basic.consume", { queue, consumerTag: queue });
  await socket.expect("basic.consume-ok");
  const { deliveryTag } = await socket.expect("basic.deliver");
  await socket.expectContent();
  socket.send(1, "basic.consume", { queue: letters, consumerTag: letters, noAck: true });
  await socket.expect("basic.consume-ok");
  socket.send(1, "basic.reject", { deliveryTag, requeue: false });
  await socket.expect("basic.deliver");
  return await socket.expectContent();
}

describe("a dead letter is sent", () => {
  it.each([
    ["application properties that are none", "005374c10302ff01"],
    ["a character that does not exist", "005374c10902a1016b73ffffffff"],
  ])("of an AMQP 1.0 message with %s", async (what, section) => {
    const queue = what.replaceAll(" ", "-");
    const letters = await declareWithLetters(queue);
    const sender = await openSender(await connectTo(gateway.port), `/queues/${queue}`);
    const octets = Buffer.from(`${section}005375a00178`, "hex");
    const accepted = once(sender, "accepted");
    // Cast: rhea sends raw bytes if a format is given.
    sender.send(octets as unknown as Message, undefined, 0);
    await accepted;
    expect((await rejected(queue, letters)).body.toString()).toBe("x");
  });

  it("of a message whose headers have no room for more", async () => {
    const letters = await declareWithLetters("full-headers");
    const value = "x".repeat(48_700);
    socket.publish(1, { routingKey: "full-headers" }, "x", { headers: [["k", { type: "longstr", value }]] });
    await socket.expect("basic.ack");
    expect((await rejected("full-headers", letters)).body.toString()).toBe("x");
  });

  it("of a message that is as large as a client may send", async () => {
    const letters = await declareWithLetters("full-body");
    const body = Buffer.alloc(8 * 1024 * 1024 - 1_200 - DEATH_RESERVE_BYTES, "x");
    socket.publish(1, { routingKey: "full-body" }, body);
    await socket.expect("basic.ack");
    expect((await rejected("full-body", letters)).body.length).toBe(body.length);
  });
});

describe("a name that is too long for a subject is refused", () => {
  const long = "x".repeat(10_000);

  it("in CC", async () => {
    const at = { host: "127.0.0.1", port: gateway.port };
    const other = await AmqpSocket.open(at);
    await other.channel(1);
    const value = [{ type: "longstr", value: long }] as const;
    other.publish(1, { routingKey: "a" }, "x", { headers: [["CC", { type: "array", value }]] });
    expect((await other.expect("channel.close")).replyCode).toBe(406);
  });

  it("in an AMQP 1.0 message", async () => {
    const sender = await openSender(await connectTo(gateway.port), "amq.topic");
    const receiver = await openReceiver(await connectTo(gateway.port), "/exchanges/amq.topic/%23");
    expect(await send(sender, { subject: long, body: "x" })).toBe("rejected");
    expect(await send(sender, { subject: "short", body: "x" })).toBe("accepted");
    if (receiver.texts.length === 0) await once(receiver.receiver, "message");
    expect(receiver.texts).toEqual(["x"]);
  });
});
