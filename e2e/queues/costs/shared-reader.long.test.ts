// Classic queues under the profile, which share one reader. The simulation has the orders of events; these tests count
// real requests.
import { connect } from "@nats-io/transport-node";
import type { ConfirmChannel } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { account, burst, channelOn, gateway, server } from "../../harness/sites/site.ts";

async function start(conf = "") {
  const nats = await server(conf);
  const tap = await NatsTap.start(nats.port);
  const requests: string[] = [];
  tap.intercept = ({ subject, command }) => {
    if (subject.startsWith("$JS.API.")) requests.push(command);
    return false;
  };
  const open = () => gateway({ NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq", AMQP_SERVICEBUS_CONFIG: undefined });
  const first = await open();
  const cursors = () => requests.filter((each) => each.includes("CONSUMER.CREATE.AMQP.$cursor"));
  return { nats, tap, requests, cursors, open, first, channel: await channelOn(first) };
}

/**
 * The messages that were pulled for queues. The trim and the sizes list checkpoints or everything, at times of their
 * own.
 */
function pulled(requests: readonly string[]): number {
  const consumerOf = (request: string) => /\.(\$\w+-\w+)/.exec(request)?.[1];
  const routine = new Set(requests.filter((each) => /\$list-.*(\$pos|:">")/s.test(each)).map(consumerOf));
  return requests
    .filter((each) => !routine.has(consumerOf(each)))
    .reduce((sum, each) => sum + Number(/"batch":(\d+)/.exec(each)?.[1] ?? 0), 0);
}

async function receive(channel: ConfirmChannel, queue: string): Promise<string[]> {
  const texts: string[] = [];
  await channel.consume(queue, (message) => {
    if (message === null) return;
    texts.push(`${message.content}`);
    channel.ack(message);
  });
  return texts;
}

it("healthy queues beside distinct keys share one cursor, search nothing, and skip the backlog after a restart", async () => {
  const { channel, requests, cursors, first, open } = await start();
  const queues = Array.from({ length: 20 }, (_, index) => `step${index}`);
  for (const queue of [...queues, "created", "failed"])
    await channel.bindQueue((await channel.assertQueue(queue)).queue, "amq.topic", `order.*.${queue}`);
  for (const queue of queues) await receive(channel, queue);
  const ids = Array.from({ length: 12_000 }, (_, index) => `${index}`);
  const isFailed = (id: string) => Number(id) % 100 === 0;
  for (const id of ids)
    channel.publish("amq.topic", `order.${id}.${isFailed(id) ? "failed" : "created"}`, Buffer.from(id));
  await channel.waitForConfirms();
  for (const queue of queues) await channel.checkQueue(queue);
  await first.stop();

  requests.length = 0;
  const after = await channelOn(await open());
  for (const queue of queues) {
    await receive(after, queue);
    expect(await after.get(queue)).toBe(false);
  }
  const starts = cursors().map((request) => Number(/"opt_start_seq":(\d+)/.exec(request)?.[1]));
  expect(starts.filter((sequence) => sequence > 10_000).length).toBeOneOf([1, 2, 3]);
  expect(requests.filter((request) => request.includes("order.*.step"))).toEqual([]);
  // The count leaves both backlogs behind their lane: a dense one, and a sparse one.
  const counts = await Promise.all(["created", "failed"].map((queue) => after.checkQueue(queue)));
  expect(counts).toMatchObject([{ messageCount: 11_880 }, { messageCount: 120 }]);
  const [created, failed] = [await receive(after, "created"), await receive(after, "failed")];
  await until(() => created.length + failed.length >= ids.length);
  expect([created, failed]).toEqual([ids.filter((id) => !isFailed(id)), ids.filter(isFailed)]);
});

it("counts and purges a long backlog without reading it", async () => {
  const { channel, requests } = await start();
  await channel.assertQueue("q");
  await burst(channel, "q", 15_000, 1);
  expect([await channel.checkQueue("q"), await channel.purgeQueue("q")]).toMatchObject([
    { messageCount: 15_000 },
    { messageCount: 15_000 },
  ]);
  expect(pulled(requests)).toBeLessThan(5_000);
  await burst(channel, "q", 1, 1);
  expect(await channel.checkQueue("q")).toMatchObject({ messageCount: 1 });
});

it.for([0, 1])("a get from each of many backlogs reads only their heads, after %i were seen empty", async (seen) => {
  const { channel, requests } = await start();
  const queues = Array.from({ length: 20 }, (_, index) => `q${index}`);
  const ids = Array.from({ length: 1_500 }, (_, index) => `${index}`);
  for (const queue of queues) await channel.assertQueue(queue);
  for (const queue of queues.slice(0, seen)) await channel.checkQueue(queue);
  for (const id of ids) for (const queue of queues) channel.sendToQueue(queue, Buffer.from(id));
  await channel.waitForConfirms();
  for (const queue of queues)
    expect(await channel.get(queue, { noAck: true })).toMatchObject({ fields: { messageCount: ids.length - 1 } });
  expect(pulled(requests) / queues.length).toBeLessThan(300);
  const received = await Promise.all(queues.map((queue) => receive(channel, queue)));
  await until(() => received.every(({ length }) => length >= ids.length - 1));
  for (const texts of received) expect(texts).toEqual(ids.slice(1));
});

it("queues that were busy skip another queue's backlog together", async () => {
  const { channel, requests, first } = await start();
  const queues = Array.from({ length: 10 }, (_, index) => `q${index}`);
  for (const queue of [...queues, "deep"]) await channel.assertQueue(queue);
  for (const queue of queues) {
    await burst(channel, queue, 100, 1);
    expect(await channel.purgeQueue(queue)).toEqual({ messageCount: 100 });
  }
  await burst(channel, "deep", 40_000, 1);
  const channels = await Promise.all(queues.map(() => channelOn(first)));
  for (const queue of queues) await burst(channel, queue, 1, 1);
  requests.length = 0;
  const received = await Promise.all(channels.map((each, index) => receive(each, `q${index}`)));
  await until(() => received.every(({ length }) => length === 1));
  // A lane that has not been idle for a second reads on for 7,000 messages before its queues search.
  expect(pulled(requests)).toBeLessThan(20_000);
});

it("a large message reaches each queue whole, although the first has acknowledged it", async () => {
  const { channel } = await start();
  for (const queue of "abc") await channel.bindQueue((await channel.assertQueue(queue)).queue, "amq.fanout", "");
  await channel.checkQueue("b");
  const body = "x".repeat(300_000);
  channel.publish("amq.fanout", "", Buffer.from(body));
  for (const queue of "abc") {
    const texts = await receive(channel, queue);
    await until(() => texts.length > 0);
    await channel.checkQueue(queue);
    expect(texts[0] === body, queue).toBe(true);
  }
});

it("delivers while NATS has no consumer left for a cursor", async () => {
  const { channel } = await start(account("max_consumers: 1"));
  await channel.assertQueue("quorum", { arguments: { "x-queue-type": "quorum" } });
  await channel.assertQueue("q");
  await burst(channel, "q", 50, 1);
  const texts = await receive(channel, "q");
  await expect.poll(() => texts.length).toBe(50);
});

it("goes on behind messages that an operator has deleted from the stream", async () => {
  const { nats, channel } = await start();
  await channel.assertQueue("q");
  await burst(channel, "q", 3, 1);
  await channel.checkQueue("q");
  const operator = await connect({ port: nats.port });
  onTestFinished(() => operator.close());
  await operator.request("$JS.API.STREAM.PURGE.AMQP", "", { timeout: 10_000 });
  await expect.poll(() => channel.checkQueue("q"), { interval: 250 }).toMatchObject({ messageCount: 0 });
  await burst(channel, "q", 1, 2);
  expect(await channel.get("q")).toMatchObject({ content: Buffer.alloc(2) });
});
