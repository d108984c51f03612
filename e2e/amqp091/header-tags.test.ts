// Python's py-amqp tags large integers with `L`, which other clients cannot read. RabbitMQ delivers them with `l`.
import { randomUUID } from "node:crypto";
import { decodeProperties, type FieldTable, type FieldValue } from "@amqp/codec";
import { expect, it } from "vitest";
import { hasProfile, isReference } from "../harness/gateways/reference.ts";
import { target } from "../harness/gateways/target.ts";
import { AmqpSocket } from "../harness/socket.ts";

function inEveryPlace(field: FieldValue): FieldTable {
  return [
    ["a", { type: "array", value: [field] }],
    ["b", { type: "table", value: [["inner", field]] }],
    ["c", field],
  ];
}

it("a return, a get and a delivery have the tag l under the profile, and the publisher's without it", async () => {
  const socket = await AmqpSocket.open(target());
  const [channel, queue, value] = [await socket.channel(), randomUUID(), 1_798_982_835_925n];
  const expected = inEveryPlace({ type: hasProfile() || isReference ? "int64" : "int64-standard", value });
  const publish = (): void =>
    socket.publish(channel, { routingKey: queue, mandatory: true }, "", {
      headers: inEveryPlace({ type: "int64-standard", value }),
    });
  const receive = async (method: "basic.return" | "basic.get-ok" | "basic.deliver"): Promise<void> => {
    await socket.expect(method);
    expect(decodeProperties((await socket.expectContent()).properties).headers, method).toEqual(expected);
  };
  publish();
  await receive("basic.return");
  socket.send(channel, "queue.declare", { queue, exclusive: true });
  await socket.expect("queue.declare-ok");
  socket.send(channel, "confirm.select", {});
  await socket.expect("confirm.select-ok");
  for (const _ of [1, 2]) {
    publish();
    await socket.expect("basic.ack");
  }
  socket.send(channel, "basic.get", { queue, noAck: true });
  await receive("basic.get-ok");
  socket.send(channel, "basic.consume", { queue, noAck: true });
  await socket.expect("basic.consume-ok");
  await receive("basic.deliver");
  socket.send(0, "connection.close", { replyCode: 200 });
  await socket.expect("connection.close-ok");
});
