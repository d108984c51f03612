// Length limits with drop-head, against an eager model.
import { setTimeout as sleep } from "node:timers/promises";
import type { Message } from "amqplib";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";
import { randomOf } from "../harness/random.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";
import * as site from "../harness/sites/site.ts";

const { gateway, open, http } = twoGateways(bootGateway);

it.for([
  [1, 3, 1_000],
  [2, 1_000, 25],
  [3, 4, 30],
  [4, 0, 1_000],
] as const)(
  "gets and counts agree with the model: seed %i, %i messages, %i bytes",
  async ([seed, maxLength, maxBytes]) => {
    const random = randomOf(seed, "drop-head");
    const [publisher, reader] = [await open(0), await open(1)];
    const queue = `model-${seed}`;
    await reader.assertQueue(queue, { maxLength, arguments: { "x-max-length-bytes": maxBytes } });
    // Overlapping filters, under which JetStream counts a message twice.
    for (const key of [`${queue}.*.b`, `${queue}.a.*`]) await reader.bindQueue(queue, "amq.topic", key);
    const ready: string[] = [];
    const held: Message[] = [];
    for (let step = 100; step < 250; step++) {
      const operation = random.pick(["publish", "publish", "publish", "get", "get", "requeue", "count"]);
      if (operation === "publish") {
        ready.push(`${step}`.padEnd(random.pick([3, 5, 8, 13, 28])));
        await publish(publisher, "amq.topic", `${queue}.a.b`, ready.at(-1) ?? "");
      } else if (operation === "get") {
        const message = await reader.get(queue);
        expect(message && `${message.content}`, `step ${step}`).toBe(ready.shift() ?? false);
        if (message) held.push(message);
      } else if (operation === "requeue" && held.length > 0) {
        const message = held.pop() as Message;
        reader.reject(message, true);
        ready.push(`${message.content}`);
        ready.sort();
      }
      while (ready.length > maxLength || ready.join("").length > maxBytes) ready.shift();
      if (operation === "count" || operation === "requeue")
        expect((await reader.checkQueue(queue)).messageCount, `step ${step}`).toBe(ready.length);
    }
  },
);

it("dead-letters the oldest messages of an unread queue, in order, and serves the rest over AMQP 1.0", async () => {
  const channel = await open(1);
  await channel.assertQueue("overflow");
  await channel.assertQueue("unread", { maxLength: 200, deadLetterExchange: "", deadLetterRoutingKey: "overflow" });
  const sent = Array.from({ length: 1_500 }, (_, n) => `${n}`);
  for (const text of sent) channel.sendToQueue("unread", Buffer.from(text));
  const dead: string[] = [];
  await channel.consume("overflow", (letter) =>
    dead.push(`${letter?.content} ${letter?.properties.headers?.["x-first-death-reason"]}`),
  );
  await expect.poll(() => dead).toEqual(sent.slice(0, -200).map((text) => `${text} maxlen`));
  const { messages } = await openReceiver(await connectTo(gateway(0).port), "/queues/unread");
  await expect.poll(() => messages.map(({ body }) => `${body.content}`)).toEqual(sent.slice(-200));
});

it("drops nothing of a burst for which a consumer has credit, while another gateway counts", async () => {
  const [publisher, consumer] = [await open(0), await open(1)];
  await publisher.assertQueue("burst", { maxLength: 10 });
  let received = 0;
  await consumer.consume("burst", () => received++, { noAck: true });
  for (let round = 0; round < 5; round++) {
    for (let n = 0; n < 1_000; n++) publisher.sendToQueue("burst", Buffer.from("m"));
    await publisher.checkQueue("burst");
  }
  await expect.poll(() => received).toBe(5_000);
});

it("gives a slow consumer the newest message, and does not bring dropped ones back under a higher limit", async () => {
  const channel = await open(1);
  const limit = (length: number) =>
    http().ask("PUT", "policies/%2F/latest", { pattern: "^latest$", definition: { "max-length": length } });
  await limit(1);
  await channel.assertQueue("latest");
  await channel.prefetch(1);
  const received: Message[] = [];
  await channel.consume("latest", (message) => message && received.push(message));
  for (const text of "abcd") await publish(channel, "", "latest", text);
  // Past the interval in which a check is not repeated.
  await sleep(20);
  channel.ack(await until(() => received[0] ?? false));
  expect(`${(await until(() => received[1] ?? false)).content}`).toBe("d");
  for (const text of "efg") await publish(channel, "", "latest", text);
  await limit(10);
  expect(await drain(channel, "latest")).toEqual(["g"]);
});

it("gets the oldest message while another gateway drops from the same queue", async () => {
  const [counter, reader] = [await open(0), await open(1)];
  await reader.assertQueue("shared", { maxLength: 3 });
  for (let round = 0; round < 60; round++) {
    for (const text of "abcd") await publish(reader, "", "shared", text);
    const [texts] = await Promise.all([
      drain(reader, "shared"),
      sleep(round % 6).then(() => counter.checkQueue("shared")),
    ]);
    expect(texts, `round ${round}`).toEqual(["b", "c", "d"]);
  }
});

it("keeps a limit that is too large for memory, by count and by bytes", async () => {
  const [publisher, reader] = [await open(0), await open(1)];
  await reader.assertQueue("large-dead");
  const deadLetter = { deadLetterExchange: "", deadLetterRoutingKey: "large-dead" };
  await reader.assertQueue("large-count", { maxLength: 1_500, ...deadLetter });
  await reader.assertQueue("large-bytes", { arguments: { "x-max-length-bytes": 1_500_000 }, ...deadLetter });
  for (const queue of ["large-count", "large-bytes"]) await site.burst(publisher, queue, 1_700, 1_000);
  // Without a reader too.
  await expect.poll(async () => (await reader.checkQueue("large-dead")).messageCount).toBe(400);
  for (const queue of ["large-count", "large-bytes"]) {
    await site.burst(publisher, queue, 50, 1_000);
    expect((await reader.checkQueue(queue)).messageCount).toBe(1_500);
  }
});
