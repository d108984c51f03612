// The order of direct replies and the confirms of their channel.

import { encodeProperties, FrameType, frame, methodFrame } from "@amqp/codec";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { REPLY_TO, type Subscriber } from "../../../../core/src/ports/virtual-host.ts";
import { HANDSHAKE, Peer, quietVerbs } from "../rig.ts";

const MAX_UNSENT = 10_000;
const CONSUME = { queue: REPLY_TO, consumerTag: "t", noLocal: false, noAck: true, exclusive: false, nowait: false };

/** A caller whose request JetStream has not confirmed yet. */
async function call({ confirms = true } = {}) {
  let subscriber: Subscriber | undefined;
  let stored = (): void => undefined;
  const verbs = quietVerbs();
  verbs.publish = (_route, _properties, _body, sink, tag) => {
    stored = () => sink.published(tag, "stored");
  };
  verbs.openReplies = (opened) => {
    subscriber = opened;
    return { address: `${REPLY_TO}.a.b`, close: () => undefined };
  };
  const peer = new Peer(verbs, { unsent: MAX_UNSENT });
  const header = Buffer.alloc(12);
  header.writeUInt16BE(60, 0);
  const send = async (...frames: Uint8Array[]): Promise<void> => {
    peer.connection.receive(Buffer.concat(frames));
    await peer.settle();
  };
  await send(
    HANDSHAKE,
    methodFrame(1, "channel.open", {}),
    ...(confirms ? [methodFrame(1, "confirm.select", { nowait: false })] : []),
    methodFrame(1, "basic.consume", { ...CONSUME, arguments: [] }),
    methodFrame(1, "basic.publish", { exchange: "", routingKey: "q", mandatory: false, immediate: false }),
    frame(FrameType.HEADER, 1, Buffer.concat([header, encodeProperties({ replyTo: REPLY_TO })])),
  );
  const reply = (routingKey: string, bytes = 1): void => {
    const content = { properties: encodeProperties({}), format: "amqp-0-9-1" as const, body: Buffer.alloc(bytes) };
    subscriber?.deliver(fake({ exchange: "", routingKey, redelivered: false, ...content }));
  };
  /** What followed consume-ok, with each reply as its routing key. */
  const received = async (): Promise<string[]> => {
    await peer.settle();
    return peer.methods
      .slice(peer.names.indexOf("basic.consume-ok") + 1)
      .map((method) => (method.name === "basic.deliver" ? method.fields.routingKey : method.name));
  };
  return { send, reply, stored, received };
}

it("replies follow the confirm of the request, in their order", async () => {
  const { reply, stored, received } = await call();
  reply("first");
  expect(await received()).toEqual([]);
  stored();
  reply("second");
  expect(await received()).toEqual(["basic.ack", "first", "second"]);
});

it("a reply does not wait outside of confirm mode", async () => {
  const { reply, received } = await call({ confirms: false });
  reply("first");
  expect(await received()).toEqual(["first"]);
});

it("replies that exceed the connection's memory stop waiting, and none is dropped or repeated", async () => {
  const { reply, stored, received } = await call();
  reply("first", MAX_UNSENT * 0.6);
  expect(await received()).toEqual([]);
  reply("second", MAX_UNSENT * 0.6);
  expect(await received()).toEqual(["first", "second"]);
  reply("third", MAX_UNSENT * 0.6);
  expect(await received()).toEqual(["first", "second"]);
  stored();
  expect(await received()).toEqual(["first", "second", "basic.ack", "third"]);
});

it("a waiting reply precedes the answer to basic.cancel", async () => {
  const { send, reply, stored, received } = await call();
  reply("first");
  await send(methodFrame(1, "basic.cancel", { consumerTag: "t", nowait: false }));
  stored();
  expect(await received()).toEqual(["first", "basic.cancel-ok", "basic.ack"]);
});

it("no reply follows the error that closes its channel", async () => {
  const { send, reply, received } = await call();
  reply("first");
  await send(methodFrame(1, "basic.ack", { deliveryTag: 9, multiple: false }));
  expect(await received()).toEqual(["basic.nack", "channel.close"]);
});
