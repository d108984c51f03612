// Quorum queues as in RabbitMQ 4.3: which returns count as failures, and which consumer is the active one.

import { once } from "node:events";
import type { Message } from "amqplib";
import { expect, it } from "vitest";
import { publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";

const { gateway, open, http } = twoGateways(bootGateway);
const LIMITED = { arguments: { "x-queue-type": "quorum", "x-delivery-limit": 2 } };

it.for([
  ["reject", [0, 1, 2]],
  ["close", [0, 1, 2]],
  ["nack", [0, 0, 0, 0, 0]],
  ["recover", [0, 0, 0, 0, 0]],
] as const)("counts deliveries after %s as %j", async ([queue, expected]) => {
  const writer = await open();
  await writer.assertQueue(queue, LIMITED);
  await publish(writer, "", queue, "m");
  const counts: number[] = [];
  for (let round = 0; round < 5; round++) {
    const channel = await open(round % 2);
    const message = await channel.get(queue);
    if (!message) break;
    counts.push(message.properties.headers?.["x-delivery-count"] ?? 0);
    await (queue === "reject" || queue === "nack" ? channel[queue](message) : channel[queue]());
    await writer.checkQueue(queue);
    if (queue !== "close") await channel.checkQueue(queue);
  }
  expect(counts).toEqual(expected);
});

it("gives nothing to a waiting AMQP 1.0 receiver that drains", async () => {
  const channel = await open();
  await channel.assertQueue("drained", { arguments: { "x-single-active-consumer": true } });
  await publish(channel, "", "drained", "m");
  const connection = await connectTo(gateway(1).port);
  const attach = () => openReceiver(connection, { source: "/queues/drained", credit_window: 0 });
  const [active, waiting] = [await attach(), await attach()];
  for (const { receiver } of [waiting, active]) {
    receiver.add_credit(5);
    receiver.drain_credit();
    await once(receiver, "receiver_drained");
  }
  expect([active.texts, waiting.texts]).toEqual([["m"], []]);
});

it.for([
  ["quorum", 0],
  ["quorum", 1],
  ["classic", 1],
] as const)(
  "chooses the single active consumer of a %s queue, with the higher one on gateway %i",
  async ([type, at]) => {
    const [low, high] = [await open(0), await open(at)];
    const queue = `${type}-${at}`;
    await low.assertQueue(queue, { arguments: { "x-queue-type": type, "x-single-active-consumer": true } });
    for (const text of ["a", "b", "c"]) await publish(low, "", queue, text);
    const received: string[] = [];
    const receive = (message: Message | null) => received.push(`${message?.fields.consumerTag} ${message?.content}`);
    const expectActive = async (active: string, waiting: string) => {
      const consumer = (fields: object) => expect.objectContaining({ queue: { name: queue, vhost: "/" }, ...fields });
      expect(await http().get("consumers")).toEqual(
        expect.arrayContaining([
          consumer({ consumer_tag: active, active: true, activity_status: "single_active" }),
          consumer({ consumer_tag: waiting, active: false, activity_status: "waiting" }),
        ]),
      );
    };
    await low.prefetch(1);
    await low.consume(queue, receive, { consumerTag: "low" });
    await expect.poll(() => received).toEqual(["low a"]);
    await high.consume(queue, receive, { consumerTag: "high", priority: 100, noAck: true });
    await expectActive("low", "high");
    expect(received.splice(0)).toEqual(["low a"]);
    low.nackAll();
    await expect.poll(() => received).toEqual(type === "classic" ? ["low a"] : ["high a", "high b", "high c"]);
    if (type === "classic") return;
    await expectActive("high", "low");
    await high.cancel("high");
    await publish(low, "", queue, "d");
    await expect.poll(() => received.at(-1)).toBe("low d");
  },
);
