// Queues with many messages or bindings, judged by their results and by the number of NATS messages.
import { connect } from "@nats-io/transport-node";
import type { Message } from "amqplib";
import { afterEach, expect, it } from "vitest";
import { consume, declareBound, EXCHANGE, openChannel, publish } from "../../harness/amqplib/traffic.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

afterEach(releaseAll);

async function setUp() {
  const { url } = await startNats();
  const start = () => startGateway({ env: { NATS_URL: url } });
  const gateway = await start();
  const channel = await openChannel(gateway.url);
  await declareBound(channel, "work", "work.*");
  const countMessages = async (work: () => Promise<unknown>) => {
    const nats = await connect({ servers: url });
    const requests = nats.subscribe("$JS.ACK.>", { callback: () => undefined });
    await nats.flush();
    await work();
    await nats.drain();
    return requests.getReceived();
  };
  return { start, gateway, channel, countMessages };
}

async function takeKeys(url: string) {
  const channel = await openChannel(url);
  const keys: string[] = [];
  for (let message = await channel.get("work"); message; message = await channel.get("work"))
    keys.push(message.fields.routingKey);
  return keys;
}

it("a takeover finds a held message without a request for each settled one", async () => {
  const { start, gateway, channel, countMessages } = await setUp();
  await declareBound(channel, "audit", "#");
  await publish(channel, 20_001, (index) => (index === 0 ? "work.held" : "work.done"));
  await channel.get("work");
  await consume(gateway.url, "work", 20_000, "ack");
  await channel.checkQueue("work");
  await gateway.crash();
  const takeOver = async () => expect(await takeKeys((await start()).url)).toEqual(["work.held"]);
  expect(await countMessages(takeOver)).toBeLessThan(1_000);
});

it("a purge skips a long backlog while clients hold messages, which survive a crash", async () => {
  const { start, gateway, channel, countMessages } = await setUp();
  await publish(channel, 50_100, (index) => (index < 100 ? "work.held" : "work.purged"));
  const held: (Message | null)[] = [];
  await channel.prefetch(100);
  await channel.consume("work", (message) => held.push(message));
  await until(() => held.length === 100);
  const purge = async () => expect(await channel.purgeQueue("work")).toEqual({ messageCount: 50_000 });
  expect(await countMessages(purge)).toBeLessThan(5_000);
  await publish(channel, 1, () => "work.new");
  expect(await channel.checkQueue("work")).toMatchObject({ messageCount: 1 });
  await gateway.crash();
  expect(await takeKeys((await start()).url)).toEqual([...Array(100).fill("work.held"), "work.new"]);
});

it.for([2_000, 3_000, 10_000])(
  "a queue with %i bindings gets exactly their messages, also after a restart",
  async (count) => {
    const [last, added] = [`user.${count - 1}`, `user.${count}`];
    const { start, gateway, channel } = await setUp();
    await declareBound(channel, "audit", "#");
    for (let index = 0; index < count; index++) await channel.bindQueue("work", EXCHANGE, `user.${index}`);
    const keys = ["user.0", "user.7", last, added];
    await publish(channel, keys.length, (index) => `${keys[index]}`);
    await channel.unbindQueue("work", EXCHANGE, "user.7");
    await channel.bindQueue("work", EXCHANGE, added);
    await publish(channel, keys.length, (index) => `${keys[index]}`);
    expect(await channel.checkQueue("work")).toMatchObject({ messageCount: 6 });
    await gateway.stop();
    expect(await takeKeys((await start()).url)).toEqual(["user.0", "user.7", last, "user.0", last, added]);
  },
);
