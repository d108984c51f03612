// The gateway's own work needs none of the limits that only the embedded server raises: this nats-server has no
// configuration.

import type { ConfirmChannel } from "amqplib";
import { expect, it } from "vitest";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { openNats } from "../harness/nats/client.ts";
import { until } from "../harness/patience.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { channelOn, consume, gateway, MIB, server } from "../harness/sites/site.ts";

const names = (count: number): string[] => Array.from({ length: count }, (_, index) => `q${index}`);

async function start(env: Record<string, string> = {}) {
  const { url } = await server("");
  const booted = await gateway({ NATS_URL: url, AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0", ...env });
  const [channel, http] = [await channelOn(booted), new Http(managementUrl(booted))];
  const move = async (path: string, target: object, moved: number) =>
    expect((await http.ask("POST", `${path}/move`, target)).body).toMatchObject({ moved });
  const shovel = async (destination: object) => {
    const value = { "src-uri": "amqp://", "src-queue": "source", "dest-uri": "amqp://", ...destination };
    expect((await http.ask("PUT", "parameters/shovel/%2F/s", { value })).status).toBe(201);
  };
  const expectCount = (queue: string, messageCount: number) =>
    expect.poll(() => channel.checkQueue(queue)).toMatchObject({ messageCount });
  await channel.assertQueue("source");
  return { booted, channel, move, shovel, expectCount };
}

/** A headers exchange stores a copy for each of these queues. */
async function bindCopies(channel: ConfirmChannel, queues: readonly string[]): Promise<void> {
  for (const queue of queues) {
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, "amq.headers", "", { city: "Bern" });
  }
}

it.for([
  ["shovel", 1_000, 5],
  ["move", 300, 5],
  ["move and a shovel", 2, 1_001],
] as const)("a %s of %i messages to %i queues delivers each once, in order", async ([tools, count, queueCount]) => {
  const { channel, move, shovel, expectCount } = await start();
  const queues = names(queueCount);
  await bindCopies(channel, queues);
  const sent: string[] = [];
  for (const tool of ["move", "shovel"].filter((each) => tools.includes(each))) {
    const texts = names(count).map((name) => `${tool} ${name}`);
    sent.push(...texts);
    for (const text of texts) channel.sendToQueue("source", Buffer.from(text), { headers: { city: "Bern" } });
    await channel.waitForConfirms();
    if (tool === "move") await move("queues/%2F/source", { to_exchange: "amq.headers" }, count);
    else await shovel({ "dest-exchange": "amq.headers" });
  }
  for (const queue of [...queues.slice(0, 2), ...queues.slice(-2)]) {
    await expectCount(queue, sent.length);
    const received: string[] = [];
    await consume(channel, queue, sent.length, ({ content }) => received.push(`${content}`));
    expect(received).toEqual(sent);
  }
  await expectCount("source", 0);
});

it.for([
  ["more messages than fit into a batch", 1_200, 1, {}],
  ["messages near max_payload", 3, MIB - 2_048, {}],
  ["messages without room for x-death", 3, MIB - 1_200, { to_queue: "work" }],
] as const)("%s are shovelled, dead-lettered and replayed", async ([, count, bytes, target]) => {
  const { booted, channel, move, shovel, expectCount } = await start();
  await channel.assertQueue("dead");
  await channel.assertQueue("work", { deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  // Only a NATS application can use the room that AMQP clients must leave for x-death.
  const { stream, close } = await openNats(booted.natsUrl);
  await Promise.all(names(count).map(() => stream.publish("amqp._.source", Buffer.alloc(bytes)))).finally(close);
  await shovel({ "dest-queue": "work", "src-prefetch-count": 5_000 });
  await consume(channel, "work", count, (message) => channel.reject(message, false));
  await expectCount("dead", count);
  await move("queues/%2F/dead", target, count);
  await expectCount("work", count);
  await expectCount("dead", 0);
});

it("a move of Service Bus messages to a topic stores more copies than fit into a batch", async () => {
  const Subscriptions = names(6).map((Name) => ({ Name }));
  const file = entityFile([{ Name: "jobs" }], [{ Name: "events", Subscriptions }]);
  const { booted, move } = await start({ AMQP_SERVICEBUS_CONFIG: file });
  const client = connect(connectionString(booted.port));
  await client.createSender("jobs").sendMessages(names(200).map((body) => ({ body })));
  await move("servicebus/jobs", { to_queue: "events" }, 200);
  const receiver = client.createReceiver("events", "q5");
  const bodies: unknown[] = [];
  await until(async () => bodies.push(...(await receiver.peekMessages(250)).map(({ body }) => body)) >= 200);
  expect(bodies).toEqual(names(200));
});
