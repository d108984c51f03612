// A queue has one owner, so its clients on two gateways see what they would see on one.
import { setTimeout as sleep } from "node:timers/promises";
import type { ConfirmChannel, Message } from "amqplib";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";
import { consumerOf } from "../harness/rhea/jms.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

// The management API tells gateways apart by their processes.
const { gateway, open, http } = twoGateways(startGateway);

const get = (channel: ConfirmChannel, queue: string) => until(() => channel.get(queue));
const facts = ({ content, fields, properties }: Message) => [
  `${content}`,
  fields.redelivered,
  properties.headers?.["x-delivery-count"] ?? 0,
];

async function consume(channel: ConfirmChannel, queue: string, options: object = {}) {
  const received: Message[] = [];
  const { consumerTag } = await channel.consume(queue, (message) => message && received.push(message), options);
  return {
    received,
    texts: () => received.map(({ content }) => `${content}`),
    cancel: () => channel.cancel(consumerTag),
  };
}

it("returns messages to their positions with their flags and counts, whichever gateway requeues first", async () => {
  const [a, b] = [await open(0), await open(1)];
  await a.assertQueue("order", { arguments: { "x-queue-type": "quorum" } });
  for (let round = 0; round < 20; round++) {
    for (const text of "012") await publish(a, "", "order", text);
    const held = [await get(a, "order"), await get(b, "order")] as const;
    b.reject(held[1], true);
    await b.checkQueue("order");
    a.reject(held[0], true);
    await a.checkQueue("order");
    const again = [await get(b, "order"), await get(a, "order"), await get(b, "order")];
    expect(again.map(facts)).toEqual([
      ["0", true, 1],
      ["1", true, 1],
      ["2", false, 0],
    ]);
    for (const channel of [a, b]) channel.ackAll();
  }
});

it("serves the higher consumer priority first, on whichever gateway", async () => {
  const [a, b] = [await open(0), await open(1)];
  await a.assertQueue("ranked");
  const low = await consume(a, "ranked", { priority: 1 });
  await b.prefetch(5);
  const high = await consume(b, "ranked", { priority: 9 });
  await b.checkQueue("ranked");
  for (const text of "abcdefg") await publish(a, "", "ranked", text);
  await expect.poll(() => [high.texts().join(""), low.texts().join("")]).toEqual(["abcde", "fg"]);
});

it("passes the single active role on in the order of subscribing, with the requeued messages first", async () => {
  const channels = [await open(0), await open(1), await open(0)] as const;
  await channels[0].assertQueue("single", { arguments: { "x-single-active-consumer": true } });
  const consumers = [];
  for (const channel of channels) consumers.push(await consume(channel, "single"));
  for (const [turn, channel] of channels.entries()) {
    await publish(channel, "", "single", `${turn}`);
    await expect.poll(consumers[turn]?.texts ?? Array).toEqual(["0", "1", "2"].slice(0, turn + 1));
    expect(consumers.slice(turn + 1).flatMap(({ texts }) => texts())).toEqual([]);
    await channel.close();
  }
});

it("does not count an expired message at the head", async () => {
  const [a, b] = [await open(0), await open(1)];
  await a.assertQueue("stale");
  a.sendToQueue("stale", Buffer.from("old"), { expiration: 1 });
  await publish(a, "", "stale", "new");
  await sleep(5);
  expect((await b.checkQueue("stale")).messageCount).toBe(1);
});

it.for([0, 1])("sends a backlog of all priorities at once, to gateway %i", async (number) => {
  const [a, reader] = [await open(0), await open(number)];
  const { queue } = await a.assertQueue(`levels-${number}`, { maxPriority: 6 });
  for (let priority = 1; priority <= 6; priority++) a.sendToQueue(queue, Buffer.from(`${priority}`), { priority });
  await a.waitForConfirms();
  await a.checkQueue(queue);
  const texts: string[] = [];
  const { promise: cancelled, resolve } = Promise.withResolvers<unknown>();
  const received = (message: Message | null) =>
    texts.push(`${message?.content}`) === 1 && resolve(reader.cancel("all"));
  await reader.consume(queue, received, { consumerTag: "all" });
  await cancelled;
  expect(texts.join("")).toBe("654321");
});

it("follows its consumers to the other gateway, and keeps their deliveries", async () => {
  const [a, b] = [await open(0), await open(1)];
  const owner = async () => (await http().get("queues/%2F/moving")).owner_gateway;
  await a.assertQueue("moving", { arguments: { "x-queue-type": "quorum" } });
  for (const text of "012") await publish(a, "", "moving", text);
  const held = await get(a, "moving");
  const before = await until(async () => (await owner()) ?? false);
  await b.prefetch(1);
  const worker = await consume(b, "moving");
  await expect.poll(owner).toSatisfy((now) => typeof now === "string" && now !== before);
  a.reject(held, true);
  await a.checkQueue("moving");
  for (const count of [1, 2]) b.ack(await until(() => worker.received[count - 1] ?? false));
  await expect
    .poll(() => worker.received.map(facts))
    .toEqual([
      ["1", false, 0],
      ["0", true, 1],
      ["2", false, 0],
    ]);
});

it.for(["SIGTERM", "SIGKILL"] as const)("goes on after its owner ends by %s", async (signal) => {
  const third = await startGateway({ env: { AMQP_PROFILE: "rabbitmq", NATS_URL: gateway(0).natsUrl } });
  const [owner, other] = [
    await channelOf(await login(third.port, { user: "guest", password: "guest" })),
    await open(0),
  ];
  const { queue } = await owner.assertQueue(signal, { arguments: { "x-queue-type": "quorum" } });
  for (const text of "0123") await publish(owner, "", queue, text);
  await owner.prefetch(1);
  const lost = await consume(owner, queue);
  await until(() => lost.received.length === 1);
  await other.prefetch(2);
  const worker = await consume(other, queue);
  await until(() => worker.received.length === 2);
  await third.kill(signal);
  other.ackAll();
  await expect.poll(worker.texts).toEqual(["1", "2", "0", "3"]);
  expect(worker.received[2]?.fields.redelivered).toBe(true);
  if (signal === "SIGTERM")
    expect(worker.received.slice(2).map(facts)).toEqual([
      ["0", true, 1],
      ["3", false, 0],
    ]);
  other.ackAll();
  expect(await drain(other, queue)).toEqual([]);
});

it("reads requeued messages again that exceed its memory budget, up to the largest size", async () => {
  const [a, b] = [await open(0), await open(1)];
  await a.assertQueue("heavy");
  await a.checkQueue("heavy");
  const pinning = await a.consume("heavy", () => undefined, { priority: -1 });
  const sizes = Array.from({ length: 45 }, (_, at) => 1_000_000 + at);
  const first = await consume(b, "heavy");
  for (const size of sizes) a.sendToQueue("heavy", Buffer.alloc(size, size));
  await a.waitForConfirms();
  await a.cancel(pinning.consumerTag);
  await a.recover();
  await until(() => first.received.length === sizes.length);
  await b.close();
  const second = await consume(await open(1), "heavy");
  await until(() => second.received.length === sizes.length);
  expect(second.received.map(({ content }) => [content.length, content.at(-1)])).toEqual(
    sizes.map((size) => [size, size % 256]),
  );
});

it("applies selectors on both gateways, and keeps a message group with one JMS consumer until it leaves", async () => {
  await (await open(0)).assertQueue("grouped");
  const connections = [await connectTo(gateway(0).port), await connectTo(gateway(1).port)] as const;
  const [one, other] = await Promise.all(
    connections.map((connection) => openReceiver(connection, consumerOf("grouped", "queue", "kind = 'work'"))),
  );
  const rest = await openReceiver(connections[1], consumerOf("grouped", "queue", "kind <> 'work'"));
  const sender = await openSender(connections[0], "/queues/grouped");
  const sendAll = async (groups: string) => {
    for (const group of groups)
      await send(sender, { body: group, group_id: group, application_properties: { kind: "work" } });
  };
  await send(sender, { body: "rest", application_properties: { kind: "other" } });
  await sendAll("abbaaab");
  await expect.poll(() => [one?.texts.join(""), other?.texts.join("")].sort()).toEqual(["aaaa", "bbb"]);
  expect(rest.texts).toEqual(["rest"]);
  const [left, staying] = one?.texts[0] === "a" ? [one, other] : [other, one];
  left?.receiver.close();
  await sendAll("ab");
  await expect.poll(() => staying?.texts.toSorted().join("")).toBe("abbbb");
});
