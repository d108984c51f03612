// Length limits that reject publishes, and dead letters whose target is missing or full.
import type { ConfirmChannel } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openSender, send } from "../harness/rhea/links.ts";
import { Transactor } from "../harness/transactor.ts";

const { gateway, open, http } = twoGateways(bootGateway);
const overflow = "reject-publish";
const numbers = (length: number) => Array.from({ length }, (_, n) => `${n}`);

/** Publishes without waiting, and resolves to the texts that were acknowledged. */
async function burst(channel: ConfirmChannel, key: string, texts: readonly string[], exchange = ""): Promise<string[]> {
  const one = (text: string) =>
    new Promise<string[]>((resolve) =>
      channel.publish(exchange, key, Buffer.from(text), {}, (error) => resolve(error ? [] : [text])),
    );
  return (await Promise.all(texts.map(one))).flat();
}

it.each([0, 3, 2_500])("takes exactly %i messages of a burst", async (maxLength) => {
  const [admin, channel] = [await open(), await open(1)];
  const { queue } = await admin.assertQueue(`burst-${maxLength}`, { maxLength, overflow });
  expect(await burst(channel, queue, numbers(maxLength + 50))).toEqual(numbers(maxLength));
  expect(await burst(admin, queue, ["more"])).toEqual([]);
  expect((await admin.checkQueue(queue)).messageCount).toBe(maxLength);
});

it.each([
  ["x-max-length", 2],
  ["x-max-length-bytes", 5],
])("%s counts ready messages, and other queues get what is rejected", async (name, limit) => {
  const [admin, channel] = [await open(), await open(1)];
  await admin.assertQueue(name, { overflow, arguments: { [name]: limit } });
  await admin.assertQueue("other");
  for (const queue of [name, "other"]) await admin.bindQueue(queue, "amq.direct", name);
  const [taken] = await Promise.all([
    burst(channel, name, ["aa", "bb", "cc"], "amq.direct"),
    burst(channel, "other", ["last"]),
  ]);
  expect(taken).toEqual(["aa", "bb"]);
  expect(await drain(admin, "other")).toEqual(["aa", "bb", "cc", "last"]);
  const held = await until(() => admin.get(name));
  expect(await burst(channel, name, ["dd", "ee"])).toEqual(["dd"]);
  await admin.get(name, { noAck: true });
  admin.nack(held);
  await admin.checkQueue(name);
  expect(await burst(channel, name, ["ff", "gg"])).toEqual([]);
  expect(await drain(admin, name)).toEqual(["aa", "dd"]);
});

it.each([
  [2, 99],
  [99, 5],
])("applies the lower of %i messages and %i bytes, also to a later publisher", async (maxLength, bytes) => {
  const [one, other] = [await open(), await open(1)];
  const limits = { maxLength, overflow, arguments: { "x-max-length-bytes": bytes } };
  const { queue } = await one.assertQueue(`lower-${bytes}`, limits);
  expect(await burst(one, queue, ["aa", "bb", "cc"])).toEqual(["aa", "bb"]);
  expect(await burst(other, queue, ["dd"])).toEqual([]);
});

it("takes exactly its limit from two gateways that publish at once, also to two queues together", async () => {
  const channels = [await open(), await open(1)] as const;
  for (let round = 0; round < 10; round++) {
    const queues = [`both-${round}-a`, `both-${round}-b`].slice(0, 1 + (round % 2));
    for (const queue of queues) {
      await channels[0].assertQueue(queue, { maxLength: 10, overflow });
      await channels[0].bindQueue(queue, "amq.direct", `both-${round}`);
    }
    const taken = await Promise.all(channels.map((each) => burst(each, `both-${round}`, numbers(20), "amq.direct")));
    expect(taken.flat()).toHaveLength(10);
    for (const queue of queues) expect((await channels[1].checkQueue(queue)).messageCount).toBe(10);
  }
});

it("rejects nothing while a consumer has credit", async () => {
  const [admin, channel] = [await open(), await open(1)];
  await admin.assertQueue("flowing", { maxLength: 2, overflow });
  const received: string[] = [];
  await admin.consume("flowing", (message) => received.push(`${message?.content}`), { noAck: true });
  expect(await burst(channel, "flowing", numbers(600))).toHaveLength(600);
  await expect.poll(() => received).toEqual(numbers(600));
});

it("follows a policy, over AMQP 1.0, its transactions and HTTP", async () => {
  const admin = await open();
  await admin.assertQueue("ruled");
  await http().ask("PUT", "policies/%2F/ruled", { pattern: "^ruled$", definition: { "max-length": 1, overflow } });
  const client = await Transactor.connect(gateway(1).port);
  onTestFinished(() => client.destroy());
  const [link, transaction] = [await client.sender("/queues/ruled"), await client.declare()];
  for (const text of ["a", "b"]) await client.send(link, text, transaction);
  expect(await client.discharge(transaction)).toMatchObject({
    error: { description: expect.stringContaining("length limit") },
  });
  const sender = await openSender(await connectTo(gateway(1).port), "/queues/ruled");
  expect([await send(sender, { body: "c" }), await send(sender, { body: "d" })]).toEqual(["accepted", "rejected"]);
  expect(
    await http().ask("POST", "exchanges/%2F/amq.default/publish", { routing_key: "ruled", payload: "e" }),
  ).toMatchObject({ status: 400, body: { reason: expect.stringContaining("length limit") } });
  await http().ask("DELETE", "policies/%2F/ruled");
  expect(await send(sender, { body: "f" })).toBe("accepted");
  expect((await admin.checkQueue("ruled")).messageCount).toBe(2);
});

it("counts all messages of a transaction towards a limit of bytes", async () => {
  const admin = await open();
  await admin.assertQueue("sized", { arguments: { "x-max-length-bytes": 250, "x-overflow": overflow } });
  const client = await Transactor.connect(gateway(1).port);
  onTestFinished(() => client.destroy());
  const [link, transaction] = [await client.sender("/queues/sized"), await client.declare()];
  for (const letter of "abc") await client.send(link, letter.repeat(100), transaction);
  expect(await client.discharge(transaction)).toMatchObject({
    error: { description: expect.stringContaining("length limit") },
  });
  expect((await admin.checkQueue("sized")).messageCount).toBe(0);
});

it("dead-letters a rejected message once with reject-publish-dlx, also if the queue is its own target", async () => {
  const channel = await open(1);
  await channel.assertQueue("spilling", {
    maxLength: 1,
    overflow: "reject-publish-dlx",
    deadLetterExchange: "amq.fanout",
  });
  await channel.assertQueue("spilled");
  for (const queue of ["spilling", "spilled"]) await channel.bindQueue(queue, "amq.fanout", "");
  expect(await burst(channel, "spilling", numbers(4))).toEqual(["0"]);
  expect(await channel.get("spilled")).toMatchObject({
    properties: { headers: { "x-death": [{ queue: "spilling", reason: "maxlen", count: 1 }] } },
  });
  expect(await drain(channel, "spilled")).toEqual(["2", "3"]);
});

it.each(["at-least-once", "at-most-once"])("dead letters with a missing, then a full target: %s", async (strategy) => {
  const channel = await open(1);
  const name = `app.${strategy}`;
  const args = { "x-queue-type": "quorum", "x-dead-letter-strategy": strategy };
  const [full, free] = [`${name}-full`, `${name}-free`];
  const next = async (queue: string) => `${(await until(() => channel.get(queue, { noAck: true }))).content}`;
  const discard = async (text: string) => {
    await publish(channel, "", name, text);
    channel.reject(await until(() => channel.get(name)), false);
  };
  const keeps = strategy === "at-least-once";
  const kept = async () => (await http().get(`queues/%2F/${name}`)).messages;
  await channel.assertQueue(name, { overflow, deadLetterExchange: name, arguments: args });
  await discard("early");
  if (keeps)
    await until(() =>
      [...gateway(0).lines, ...gateway(1).lines].some(
        ({ msg, queue }) => msg.startsWith("dead letters wait") && queue === name,
      ),
    );
  else await expect.poll(kept).toBe(0);
  await channel.assertExchange(name, "fanout");
  await channel.assertQueue(free);
  await channel.bindQueue(free, name, "");
  if (keeps) expect(await next(free)).toBe("early");

  await channel.assertQueue(full, { maxLength: 1, overflow });
  await publish(channel, "", full, "filler");
  await channel.bindQueue(full, name, "");
  await discard("late");
  expect([await next(free), await next(full)]).toEqual(["late", "filler"]);
  if (keeps) expect(await next(full)).toBe("late");
  await expect.poll(kept).toBe(0);
  expect([await drain(channel, free), await drain(channel, full)]).toEqual([[], []]);
});
