// What libraries rarely send: no-wait, the channel's last queue, small frames, access.request, content too large,
// and what goes only to clients that announced it.
import { randomBytes } from "node:crypto";
import {
  decodeProperties,
  encodeProperties,
  type FieldsInput,
  FrameType,
  fromPlain,
  METHODS,
  type MethodName,
  type PropertiesInput,
} from "@amqp/codec";
import { describe, expect, it, onTestFinished } from "vitest";
import { differs } from "../harness/differences.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { target } from "../harness/gateways/target.ts";
import { AmqpSocket, type Handshake } from "../harness/socket.ts";

const DECLARE = { passive: false, durable: false, exclusive: true, autoDelete: false, nowait: false, arguments: [] };
const CONSUME = { consumerTag: "t", noLocal: false, noAck: false, exclusive: false, nowait: false, arguments: [] };
const unused = (): string => `test-w-${randomBytes(8).toString("hex")}`;

async function open(how: Handshake = {}): Promise<AmqpSocket> {
  const socket = await AmqpSocket.open(target(), how);
  onTestFinished(() => socket.destroy());
  await socket.channel();
  return socket;
}

async function declare(socket: AmqpSocket, fields: Partial<FieldsInput<"queue.declare">> = {}): Promise<string> {
  socket.send(1, "queue.declare", { ...DECLARE, queue: unused(), ...fields });
  return (await socket.expect("queue.declare-ok")).queue;
}

describe("no-wait", () => {
  it("is obeyed by declare, bind, consume, cancel, purge, delete and confirm.select: no answer, same effect", async () => {
    const socket = await open();
    const queue = unused();
    const exchange = unused();
    socket.send(1, "confirm.select", { nowait: true });
    const kind = { type: "fanout", passive: false, durable: false, autoDelete: true, internal: false };
    socket.send(1, "exchange.declare", { ...kind, exchange, nowait: true, arguments: [] });
    socket.send(1, "queue.declare", { ...DECLARE, queue, nowait: true });
    socket.send(1, "queue.bind", { queue, exchange, routingKey: "", nowait: true, arguments: [] });
    socket.send(1, "basic.consume", { ...CONSUME, queue, nowait: true });
    expect(await socket.collect(150)).toEqual([]);
    socket.publish(1, { exchange }, "hello");
    const kinds = [await socket.next(), await socket.next(), await socket.next(), await socket.next()].map(
      (received) => (received.kind === "method" ? received.method.name : received.kind),
    );
    expect(new Set(kinds)).toEqual(new Set(["basic.ack", "basic.deliver", "body", "header"]));
    socket.send(1, "basic.cancel", { consumerTag: "t", nowait: true });
    socket.send(1, "queue.purge", { queue, nowait: true });
    socket.send(1, "queue.delete", { queue, ifUnused: false, ifEmpty: false, nowait: true });
    expect(await socket.collect(150)).toEqual([]);
    socket.send(1, "queue.declare", { ...DECLARE, queue, passive: true });
    expect((await socket.expect("channel.close")).replyCode).toBe(404);
  });

  it("does not keep an error back", async () => {
    const socket = await open();
    socket.send(1, "queue.purge", { queue: "test-no-such-queue", nowait: true });
    expect(await socket.expect("channel.close")).toMatchObject({ replyCode: 404, classId: 50, methodId: 30 });
  });
});

describe("an empty queue name", () => {
  it("means the channel's last declared queue", async () => {
    const socket = await open();
    await declare(socket);
    const queue = await declare(socket);
    socket.publish(1, { routingKey: queue }, "a");
    socket.send(1, "basic.consume", { ...CONSUME, queue: "" });
    await socket.expect("basic.consume-ok");
    expect((await socket.expect("basic.deliver")).routingKey).toBe(queue);
    await socket.expectContent();
    socket.send(1, "basic.cancel", { consumerTag: "t", nowait: false });
    await socket.expect("basic.cancel-ok");
    socket.send(1, "queue.purge", { queue: "", nowait: false });
    expect(await socket.expect("queue.purge-ok")).toEqual({ messageCount: 0 });
    socket.send(1, "queue.delete", { queue: "", ifUnused: false, ifEmpty: false, nowait: false });
    await socket.expect("queue.delete-ok");
  });

  it("with an empty key binds under that queue's name", async () => {
    const socket = await open();
    const exchange = unused();
    const flags = { passive: false, durable: false, autoDelete: true, internal: false, nowait: false, arguments: [] };
    socket.send(1, "exchange.declare", { ...flags, exchange, type: "direct" });
    await socket.expect("exchange.declare-ok");
    const queue = await declare(socket);
    socket.send(1, "queue.bind", { queue: "", exchange, routingKey: "", nowait: false, arguments: [] });
    await socket.expect("queue.bind-ok");
    socket.send(1, "basic.consume", { ...CONSUME, queue });
    await socket.expect("basic.consume-ok");
    socket.publish(1, { exchange, routingKey: queue }, "a");
    expect((await socket.expect("basic.deliver")).routingKey).toBe(queue);
  });

  const bound = { queue: "", exchange: "x", routingKey: "k", arguments: [] } as const;
  it.each<[MethodName, (socket: AmqpSocket) => void]>([
    ["queue.bind", (socket) => socket.send(1, "queue.bind", { ...bound, nowait: false })],
    ["queue.unbind", (socket) => socket.send(1, "queue.unbind", bound)],
    ["queue.purge", (socket) => socket.send(1, "queue.purge", { queue: "", nowait: false })],
    [
      "queue.delete",
      (socket) => socket.send(1, "queue.delete", { queue: "", ifUnused: false, ifEmpty: false, nowait: false }),
    ],
    ["basic.get", (socket) => socket.send(1, "basic.get", { queue: "", noAck: true })],
    ["basic.consume", (socket) => socket.send(1, "basic.consume", { ...CONSUME, queue: "" })],
  ])("is refused with 404 by %s if the channel has declared none", async (name, act) => {
    const socket = await open();
    act(socket);
    const { classId, methodId } = METHODS[name];
    const replyText = "NOT_FOUND - no previously declared queue";
    expect(await socket.expect("channel.close")).toEqual({ replyCode: 404, replyText, classId, methodId });
  });
});

describe("frames", () => {
  /** The least that both brokers take. */
  const FRAME = differs("small-frames") ? 4_096 : 8_192;
  const PAYLOAD = FRAME - 8;

  // Some clients count frame-max without the eight octets around a payload; RabbitMQ calls it its fudge.
  it("are accepted up to eight bytes above frame-max, but never sent that large", async () => {
    const socket = await open({ frameMax: FRAME });
    const queue = await declare(socket);
    socket.send(1, "basic.consume", { ...CONSUME, queue, noAck: true });
    await socket.expect("basic.consume-ok");
    const header = Buffer.alloc(14);
    header.writeUInt16BE(60, 0);
    header.writeUInt32BE(2 * FRAME, 8);
    const body = randomBytes(2 * FRAME);
    socket.send(1, "basic.publish", { exchange: "", routingKey: queue });
    socket.frame(FrameType.HEADER, 1, header);
    socket.frame(FrameType.BODY, 1, body.subarray(0, FRAME));
    socket.frame(FrameType.BODY, 1, body.subarray(FRAME));
    await socket.expect("basic.deliver");
    const content = await socket.expectContent();
    expect(content.body.equals(body)).toBe(true);
    expect(Math.max(...content.frames)).toBe(FRAME);
  });

  it.each([0, 1, PAYLOAD - 1, PAYLOAD, PAYLOAD + 1, 2 * PAYLOAD, 2 * PAYLOAD + 1, 100_000])(
    "carry a body of %i bytes in parts",
    async (size) => {
      const socket = await open({ frameMax: FRAME });
      const queue = await declare(socket);
      const body = Buffer.alloc(size, "abc");
      socket.send(1, "basic.consume", { ...CONSUME, queue, noAck: true });
      await socket.expect("basic.consume-ok");
      socket.publish(1, { routingKey: queue }, body);
      await socket.expect("basic.deliver");
      const content = await socket.expectContent();
      expect(content.body.equals(body)).toBe(true);
      expect(content.frames.every((octets) => octets <= FRAME)).toBe(true);
    },
  );

  it("a body may arrive in frames of any size, including empty ones", async () => {
    const socket = await open();
    const queue = await declare(socket);
    socket.send(1, "basic.publish", { exchange: "", routingKey: queue, mandatory: false, immediate: false });
    socket.frame(FrameType.HEADER, 1, Buffer.from("003c000000000000000000050000", "hex"));
    for (const piece of ["h", "", "ell", "o"]) socket.frame(FrameType.BODY, 1, Buffer.from(piece));
    socket.send(1, "basic.consume", { ...CONSUME, queue, noAck: true });
    await socket.expect("basic.consume-ok");
    await socket.expect("basic.deliver");
    expect((await socket.expectContent()).body.toString()).toBe("hello");
  });

  it("of two channels may be mixed", async () => {
    const socket = await open();
    const queue = await declare(socket);
    await socket.channel(2);
    const to = { exchange: "", routingKey: queue, mandatory: false, immediate: false };
    const header = Buffer.from("003c000000000000000000020000", "hex");
    socket.send(1, "basic.publish", to);
    socket.send(2, "basic.publish", to);
    socket.frame(FrameType.HEADER, 1, header);
    socket.frame(FrameType.HEADER, 2, header);
    socket.frame(FrameType.BODY, 1, Buffer.from("1"));
    socket.frame(FrameType.BODY, 2, Buffer.from("22"));
    socket.frame(FrameType.BODY, 1, Buffer.from("1"));
    socket.send(1, "basic.consume", { ...CONSUME, queue, noAck: true });
    await socket.expect("basic.consume-ok");
    const bodies: string[] = [];
    for (let i = 0; i < 2; i++) {
      await socket.expect("basic.deliver");
      bodies.push((await socket.expectContent()).body.toString());
    }
    expect(new Set(bodies)).toEqual(new Set(["11", "22"]));
  });

  it("carry the properties byte for byte", async () => {
    const socket = await open();
    const queue = await declare(socket);
    socket.send(1, "basic.consume", { ...CONSUME, queue, noAck: true });
    await socket.expect("basic.consume-ok");
    socket.publish(1, { routingKey: queue }, "x", {
      deliveryMode: 1,
      priority: 255,
      timestamp: 2n ** 63n - 1n,
      appId: "a",
    });
    await socket.expect("basic.deliver");
    const { properties } = await socket.expectContent();
    expect(decodeProperties(properties)).toEqual({
      deliveryMode: 1,
      priority: 255,
      timestamp: 2n ** 63n - 1n,
      appId: "a",
    });
  });
});

describe("content too large", () => {
  it("is refused on the channel, and the connection stays open", async () => {
    const socket = await open();
    socket.send(1, "basic.publish", { exchange: "", routingKey: "x", mandatory: false, immediate: false });
    // Under the profile, a body may use the room that its properties leave.
    const limit = (differs("content-too-large") ? 8 : hasProfile() ? 17 : 16) * 1_048_576;
    const header = Buffer.from("003c000000000000000000000000", "hex");
    header.writeBigUInt64BE(BigInt(limit + 1), 4);
    socket.frame(FrameType.HEADER, 1, header);
    for (let left = limit + 1; left > 0; left -= 131_064) {
      socket.frame(FrameType.BODY, 1, Buffer.alloc(Math.min(left, 131_064)));
    }
    const close = await socket.expect("channel.close");
    expect(close).toMatchObject({ replyCode: differs("content-too-large") ? 311 : 406, classId: 60, methodId: 40 });
    if (hasProfile()) expect(close.replyText).toContain("larger than the maximum");
    else if (!differs("content-too-large")) {
      expect(close.replyText).toBe(
        `PRECONDITION_FAILED - message size ${limit + 1} is larger than configured max size ${limit}`,
      );
    }
    socket.send(1, "channel.close-ok", {});
    await socket.channel(1);
  });
});

describe("large properties", () => {
  const ofOctets = (octets: number): PropertiesInput => {
    const headers = (length: number) => fromPlain({ long: "x".repeat(length) });
    return { headers: headers(octets - encodeProperties({ headers: headers(0) }).length) };
  };

  it("of 48,750 bytes arrive unchanged", async () => {
    const socket = await open();
    const queue = await declare(socket);
    socket.send(1, "basic.consume", { ...CONSUME, queue, noAck: true });
    await socket.expect("basic.consume-ok");
    const properties = ofOctets(48_750);
    socket.publish(1, { routingKey: queue }, "x", properties);
    await socket.expect("basic.deliver");
    const content = await socket.expectContent();
    expect(content.properties).toHaveLength(48_750);
    expect(content.properties.equals(encodeProperties(properties))).toBe(true);
  });

  it("of one more are refused with both numbers", async () => {
    const socket = await open();
    const queue = await declare(socket);
    socket.send(1, "basic.consume", { ...CONSUME, queue, noAck: true });
    await socket.expect("basic.consume-ok");
    socket.publish(1, { routingKey: queue }, "x", ofOctets(48_751));
    if (differs("large-properties")) {
      const { replyCode, replyText } = await socket.expect("channel.close");
      expect(replyCode).toBe(311);
      expect(replyText).toMatch(
        /^CONTENT_TOO_LARGE - properties of 48751 octets are larger than the maximum \(48750\); /,
      );
    } else {
      await socket.expect("basic.deliver");
      expect((await socket.expectContent()).properties).toHaveLength(48_751);
    }
  });
});

describe("basic.cancel from the server", () => {
  async function deleteUnder(how: Handshake): Promise<AmqpSocket> {
    const socket = await open(how);
    const queue = await declare(socket);
    socket.send(1, "basic.consume", { ...CONSUME, queue });
    await socket.expect("basic.consume-ok");
    await socket.channel(2);
    socket.send(2, "queue.delete", { queue, ifUnused: false, ifEmpty: false, nowait: false });
    return socket;
  }

  it("is sent to a client that announced consumer_cancel_notify", async () => {
    const socket = await deleteUnder({});
    const received = [await socket.next(), await socket.next()];
    const names = received.map((each) => (each.kind === "method" ? each.method.name : each.kind));
    expect(new Set(names)).toEqual(new Set(["basic.cancel", "queue.delete-ok"]));
  });

  it("does not go to one that did not", async () => {
    const socket = await deleteUnder({ capabilities: {} });
    await socket.expect("queue.delete-ok");
    expect(await socket.collect(300)).toEqual([]);
  });
});

describe("requests of old clients", () => {
  it("access.request is answered", async () => {
    const socket = await open();
    const fields = { realm: "/data", exclusive: false, passive: true, active: true, write: true, read: true };
    socket.send(1, "access.request", fields);
    await socket.expect("access.request-ok");
    await declare(socket);
  });

  it("a ticket in any method is ignored", async () => {
    await declare(await open(), { ticket: 101 });
  });

  it("confirm.select may be sent twice", async () => {
    const socket = await open();
    for (let i = 0; i < 2; i++) {
      socket.send(1, "confirm.select", { nowait: false });
      await socket.expect("confirm.select-ok");
    }
  });

  it("basic.cancel of an unknown tag is answered", async () => {
    const socket = await open();
    socket.send(1, "basic.cancel", { consumerTag: "nobody", nowait: false });
    expect(await socket.expect("basic.cancel-ok")).toEqual({ consumerTag: "nobody" });
  });

  it("a user-id that is the login's own", async () => {
    const socket = await open();
    const queue = await declare(socket);
    socket.publish(1, { routingKey: queue, mandatory: true }, "x", { userId: "guest" });
    socket.send(1, "basic.qos", { prefetchSize: 0, prefetchCount: 0, global: false });
    await socket.expect("basic.qos-ok");
  });
});

describe("delivery tags", () => {
  it("0 without multiple is unknown", async () => {
    const socket = await open();
    socket.send(1, "basic.ack", { deliveryTag: 0, multiple: false });
    expect(await socket.expect("channel.close")).toEqual({
      replyCode: 406,
      replyText: "PRECONDITION_FAILED - unknown delivery tag 0",
      classId: 60,
      methodId: 80,
    });
  });

  it("may be acknowledged before they are read, and still arrive whole", async () => {
    const [consumer, publisher] = [await open(), await open()];
    const queue = await declare(consumer, { exclusive: false, autoDelete: true });
    const count = 16; // more than the operating system takes of them
    publisher.send(1, "confirm.select", { nowait: true });
    for (let each = 1; each <= count; each++)
      publisher.publish(1, { routingKey: queue }, Buffer.alloc(2 ** 20 - 1000, each));
    for (let stored = 0; stored < count;) {
      const { deliveryTag, multiple } = await publisher.expect("basic.ack");
      stored = multiple ? Number(deliveryTag) : stored + 1;
    }
    consumer.pause();
    consumer.send(1, "basic.consume", { ...CONSUME, queue });
    await expect
      .poll(async () => {
        publisher.send(1, "queue.declare", { ...DECLARE, queue, passive: true });
        return (await publisher.expect("queue.declare-ok")).messageCount;
      })
      .toBeLessThan(count);
    consumer.send(1, "basic.ack", { deliveryTag: 0n, multiple: true });
    await consumer.collect(100);
    consumer.resume();
    await consumer.expect("basic.consume-ok");
    for (let each = 1; each <= count; each++) {
      await consumer.expect("basic.deliver");
      const { body } = await consumer.expectContent();
      expect(body.equals(Buffer.alloc(2 ** 20 - 1000, each))).toBe(true);
    }
  });

  it("of 64 bits are named exactly", async () => {
    const socket = await open();
    socket.send(1, "basic.ack", { deliveryTag: 2n ** 53n + 1n, multiple: false });
    const { replyText } = await socket.expect("channel.close");
    expect(replyText).toBe("PRECONDITION_FAILED - unknown delivery tag 9007199254740993");
  });
});
