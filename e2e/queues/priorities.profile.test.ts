// Message priorities. The expected orders are those of RabbitMQ 4.3.
import type { Message } from "amqplib";
import { expect, it } from "vitest";
import { channelOf } from "../harness/amqplib/logins.ts";
import { byPriority, consume, drained, mixed, publish, texts } from "../harness/amqplib/priorities.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { openNats } from "../harness/nats/client.ts";
import { randomOf } from "../harness/random.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

const { gateway, connect, open, http } = twoGateways(bootGateway);
const QUORUM = { arguments: { "x-queue-type": "quorum" } };

async function levelRecords(): Promise<string[]> {
  const nats = await openNats(gateway(0).natsUrl);
  const keys = await nats.keys("q.");
  await nats.close();
  return keys.filter((key) => key.startsWith("q.priority-")).map((key) => key.slice("q.".length));
}

it("deletes the levels with their queue, however it ends", async () => {
  const owner = await connect(1);
  const channel = await channelOf(owner);
  const queues = { deleted: {}, exclusive: { exclusive: true }, auto: { autoDelete: true }, unused: {} };
  for (const [queue, options] of Object.entries(queues)) {
    await channel.assertQueue(queue, { maxPriority: 9, ...options });
    await publish(channel, queue, "1 2 none");
  }
  expect(await levelRecords()).toHaveLength(8);
  expect(await channel.deleteQueue("deleted")).toEqual({ messageCount: 3 });
  await channel.assertQueue("deleted", { maxPriority: 9 });
  await publish(channel, "deleted", "2again");
  await expect((await open()).deleteQueue("deleted", { ifEmpty: true })).rejects.toThrow("406");
  expect(await drained(channel, "deleted")).toBe("2again");
  await channel.deleteQueue("deleted");
  await consume(channel, "auto", 1);
  await http().ask("PUT", "policies/%2F/unused", { pattern: "^unused$", definition: { expires: 100 } });
  await owner.close();
  await expect.poll(levelRecords).toEqual([]);
});

it("orders one publish by the range and default of each queue", async () => {
  const [writer, reader] = [await open(1), await open(0)];
  for (const [queue, options] of Object.entries({ classic: { maxPriority: 9 }, quorum: QUORUM, plain: {} })) {
    await reader.assertQueue(queue, options);
    await reader.bindQueue(queue, "amq.fanout", "");
  }
  await publish(writer, "key", "0 none 4 3 9 31 200 5", "amq.fanout");
  expect(await reader.get("classic", { noAck: true })).toMatchObject({
    fields: { exchange: "amq.fanout", routingKey: "key" },
    properties: { priority: 9 },
  });
  expect(await drained(reader, "classic")).toBe("31 200 5 4 3 0 none");
  expect(await drained(reader, "quorum")).toBe("31 200 9 5 none 4 3 0");
  expect(await drained(reader, "plain")).toBe("0 none 4 3 9 31 200 5");
});

it.for([1, 50, 0])("delivers a backlog in order at prefetch %i", async (prefetch) => {
  const writer = await open(0);
  const { queue } = await writer.assertQueue(`backlog-${prefetch}`, { maxPriority: 9 });
  await publish(writer, queue, mixed(500).join(" "));
  expect((await writer.checkQueue(queue)).messageCount).toBe(500);
  const received = await consume(await open(1), queue, prefetch);
  await expect.poll(() => texts(received)).toBe(byPriority(mixed(500)).join(" "));
  expect(received.filter(({ fields }) => fields.redelivered)).toEqual([]);
});

it("lets urgent messages overtake for a running consumer, and keeps the order of requeued ones", async () => {
  const [writer, reader] = [await open(0), await open(1)];
  await writer.assertQueue("running", { maxPriority: 9 });
  const received = await consume(reader, "running", 4, false);
  await publish(writer, "running", "5a 5b 5c");
  await expect.poll(() => texts(received)).toBe("5a 5b 5c");
  await publish(writer, "running", "x y");
  await expect.poll(() => received).toHaveLength(4);
  await publish(writer, "running", "9");
  expect((await reader.checkQueue("running")).messageCount).toBe(2);
  received.length = 0;
  reader.nackAll();
  await expect.poll(() => texts(received)).toBe("9 5a 5b 5c");
});

it.for([3, 1_000])("gets, counts and purges agree with a model at length limit %i", async (maxLength) => {
  const random = randomOf(maxLength, "priorities");
  const [writer, reader] = [await open(0), await open(1)];
  const { queue } = await reader.assertQueue(`model-${maxLength}`, { maxPriority: 3, maxLength });
  let ready: string[] = [];
  const held: Message[] = [];
  for (let step = 100; step < 220; step++) {
    const operation = random.pick(["publish", "publish", "publish", "get", "get", "requeue"]);
    if (operation === "publish") {
      ready.push(`${random.integer(0, 3)}/${step}`);
      await publish(writer, queue, ready.at(-1) ?? "");
    } else if (operation === "get") {
      const message = await reader.get(queue);
      expect(message && `${message.content}`, `step ${step}`).toBe(ready.shift() ?? false);
      if (message) held.push(message);
    } else {
      for (const message of held.splice(-1)) {
        reader.reject(message, true);
        ready.push(`${message.content}`);
      }
      expect((await reader.checkQueue(queue)).messageCount, `step ${step}`).toBe(Math.min(ready.length, maxLength));
    }
    ready = byPriority(ready.sort()).slice(-maxLength);
  }
  expect(await reader.purgeQueue(queue)).toEqual({ messageCount: ready.length });
  expect(await reader.get(queue)).toBe(false);
});

it.for([{ "x-max-length": 3 }, { "x-max-length-bytes": 3 }])("limits all levels together by %j", async (limit) => {
  const channel = await open(1);
  const declare = (overflow: string) =>
    channel.assertQueue("", { maxPriority: 9, arguments: { ...limit, "x-overflow": overflow } });
  const [dropping, rejecting] = [(await declare("drop-head")).queue, (await declare("reject-publish")).queue];
  await publish(channel, dropping, "1 5 9 2 7 0");
  expect(await drained(channel, dropping)).toBe("2 1 0");
  await expect(publish(channel, rejecting, "1 5 9 2")).rejects.toThrow("nacked");
  expect(await drained(channel, rejecting)).toBe("9 5 1");
});

it("applies the queue's policy to its levels, and names the queue in dead letters", async () => {
  const channel = await open(1);
  for (const queue of ["dying", "dead"]) await channel.assertQueue(queue, { maxPriority: 9 });
  await http().ask("PUT", "policies/%2F/levels", { pattern: "^priority-", definition: { "max-length": 0 } });
  await publish(channel, "dying", "none 3");
  await channel.purgeQueue("dying");
  const definition = { "message-ttl": 10, "dead-letter-exchange": "", "dead-letter-routing-key": "dead" };
  await http().ask("PUT", "policies/%2F/dying", { pattern: "^dying$", definition });
  await publish(channel, "dying", "none 3 7");
  await expect.poll(() => channel.checkQueue("dead")).toMatchObject({ messageCount: 3 });
  expect(await channel.get("dead")).toMatchObject({
    properties: { priority: 7, headers: { "x-death": [{ queue: "dying", "routing-keys": ["dying"] }] } },
  });
  await http().ask("DELETE", "policies/%2F/levels");
});

it("serves AMQP 1.0 and HTTP, and shows no level", async () => {
  const channel = await open();
  await channel.assertQueue("shown", QUORUM);
  const connection = await connectTo(gateway(1).port);
  const sender = await openSender(connection, "/queues/shown");
  for (const priority of [1, 4, 8]) await send(sender, { priority, body: `${priority}` });
  const message = { routing_key: "shown", payload: "9", payload_encoding: "string", properties: { priority: 9 } };
  await http().ask("POST", "exchanges/%2F/amq.default/publish", message);
  const browser = await openReceiver(connection, { source: { address: "/queues/shown", distribution_mode: "copy" } });
  await expect.poll(() => browser.texts).toEqual(["9", "8", "4", "1"]);
  await channel.get("shown");
  const counts = { name: "shown", messages_ready: 3, messages_unacknowledged: 1, consumers: 0 };
  expect(await http().get("queues/%2F/shown")).toMatchObject(counts);
  await expect.poll(() => http().get("queues")).toContainEqual(expect.objectContaining(counts));
  for (const path of ["queues", "bindings", "definitions", "overview"])
    expect(JSON.stringify(await http().get(`${path}`))).not.toContain("priority-");
  const levels = (await levelRecords()).map((name) => name.replace("=09", "\t"));
  for (const level of levels) expect(await channel.deleteQueue(level)).toEqual({ messageCount: 0 });
  await expect(publish(await open(), levels[0] ?? "", "x")).rejects.toThrow();
  const receiver = await openReceiver(connection, "/queues/shown");
  await expect.poll(() => receiver.texts).toEqual(["8", "4", "1"]);
});
