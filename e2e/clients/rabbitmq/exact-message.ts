// A message whose properties amqplib cannot read without loss, sent and received as bytes.
import { decodeProperties, encodeProperties } from "@amqp/codec";
import { AmqpSocket } from "../../harness/socket.ts";

export const EXACT_PROPERTIES: Buffer = encodeProperties({
  headers: [
    ["bytes", { type: "longstr", value: Uint8Array.of(0xff, 0xfe) }],
    ["nanoseconds", { type: "int64", value: 1_700_000_000_123_456_789n }],
    ["small", { type: "int64", value: 1n }],
  ],
  deliveryMode: 2,
  messageId: "exact",
  clusterId: "old",
});

/** Logs in as guest, and opens channel 1. */
async function open(url: string): Promise<AmqpSocket> {
  const { hostname, port, pathname } = new URL(url);
  const socket = await AmqpSocket.open(
    { host: hostname, port: Number(port) },
    { virtualHost: pathname.slice(1) || "/" },
  );
  await socket.channel();
  return socket;
}

export async function publishExact(url: string, exchange: string, routingKey: string): Promise<void> {
  const socket = await open(url);
  socket.send(1, "confirm.select", { nowait: false });
  await socket.expect("confirm.select-ok");
  socket.publish(1, { exchange, routingKey }, Buffer.alloc(200_000, 7), decodeProperties(EXACT_PROPERTIES));
  await socket.expect("basic.ack");
  socket.destroy();
}

/** Waits for the queue's next message. */
export async function nextExact(url: string, queue: string): Promise<{ properties: Buffer; size: number }> {
  const socket = await open(url);
  socket.send(1, "basic.consume", {
    queue,
    consumerTag: "",
    noLocal: false,
    noAck: true,
    exclusive: false,
    nowait: false,
    arguments: [],
  });
  await socket.expect("basic.consume-ok");
  await socket.expect("basic.deliver");
  const { properties, body } = await socket.expectContent();
  socket.destroy();
  return { properties, size: body.length };
}
