// A queue's owner keeps to the queue's rules after a restart, a purge by NATS's tools, a lost stream, and while its
// reader lags.
import type { ConsumeMessage, GetMessage } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { drainMessages } from "../../harness/amqplib/drain.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { openNats } from "../../harness/nats/client.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { burst, channelOn, gateway, server } from "../../harness/sites/site.ts";
import { Transactor } from "../../harness/transactor.ts";

async function site(settings: Record<string, string> = {}) {
  const nats = await server("");
  const tap = await NatsTap.start(nats.port);
  const client = await openNats(nats.url);
  onTestFinished(() => client.close());
  return { tap, streams: client.manager.streams, env: { NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq", ...settings } };
}

it.for([{}, { AMQP_QUORUM_QUEUES: "checkpoints" }])(
  "dead letters wait for their missing target through restarts, with %j",
  async (settings) => {
    const { env } = await site(settings as Record<string, string>);
    let running = await gateway(env);
    let channel = await channelOn(running);
    const restart = async () => {
      await running.stop();
      running = await gateway(env);
      channel = await channelOn(running);
    };
    await channel.assertQueue("q", {
      deadLetterExchange: "",
      deadLetterRoutingKey: "dead",
      arguments: {
        "x-queue-type": "quorum",
        "x-overflow": "reject-publish",
        "x-dead-letter-strategy": "at-least-once",
      },
    });
    await burst(channel, "q", 12, 1);
    await channel.get("q");
    for (let rejected = 0; rejected < 10; rejected++) channel.reject((await channel.get("q")) as GetMessage, false);
    await channel.checkQueue("q");
    await restart();
    expect((await channel.checkQueue("q")).messageCount).toBe(2);
    await restart();
    await channel.assertQueue("dead");
    await expect.poll(async () => (await channel.checkQueue("dead")).messageCount).toBe(10);
    await restart();
    const letters = await drainMessages(channel, "dead");
    expect(letters.map(({ properties }) => properties.headers?.["x-first-death-reason"])).toEqual(
      Array(10).fill("rejected"),
    );
    expect(await drainMessages(channel, "q")).toHaveLength(2);
  },
);

it.for([
  ["classic", ">"],
  ["classic", "amqp._.q"],
  ["quorum", ">"],
  ["quorum", "amqp._.q"],
] as const)("a full %s queue has room for its bytes again after NATS has purged %s", async ([type, filter]) => {
  const { env, streams } = await site();
  const channel = await channelOn(await gateway(env));
  await channel.assertQueue("other");
  await burst(channel, "other", 1, 1);
  await channel.assertQueue("q", {
    arguments: { "x-queue-type": type, "x-max-length-bytes": 1_000, "x-overflow": "reject-publish" },
  });
  const fitting = await burst(channel, "q", 20, 100);
  expect(await burst(channel, "q", 1, 100)).toBe(0);
  await streams.purge("AMQP", { filter });
  await expect.poll(async () => (await channel.checkQueue("q")).messageCount).toBe(0);
  expect(await burst(channel, "q", 20, 100)).toBe(fitting);
});

it("the sequences of a lost stream flag no message of the new one, and exempt none from a limit", async () => {
  const { env, streams } = await site();
  const crashing = await startGateway({ env });
  let channel = await channelOn(crashing);
  await channel.assertQueue("limited", { maxLength: 10 });
  await channel.assertQueue("quorum", { arguments: { "x-queue-type": "quorum" } });
  for (const queue of ["plain", "held"]) await channel.assertQueue(queue);
  await burst(channel, "plain", 200, 1);
  await burst(channel, "held", 1, 1);
  await crashing.crash();
  const stopping = await gateway(env);
  await (await channelOn(stopping)).get("held");
  await stopping.stop();
  await streams.delete("AMQP");
  channel = await channelOn(await gateway(env));
  const found: Record<string, object> = {};
  for (const queue of ["limited", "plain", "quorum", "held"]) {
    await burst(channel, queue, 20, 1);
    const all = await drainMessages(channel, queue);
    found[queue] = [all.length, all.filter(({ fields }) => fields.redelivered).length];
  }
  expect(found).toEqual({ limited: [10, 0], plain: [20, 0], quorum: [20, 0], held: [20, 0] });
});

async function commitUrgent(port: number): Promise<void> {
  const client = await Transactor.connect(port);
  const id = await client.declare();
  await client.request("/queues/q", { header: { priority: 2 }, body: Buffer.from("urgent") }, id);
  expect(await client.discharge(id)).toEqual({ type: "accepted" });
  client.destroy();
}

it.for(["confirmed", "committed"])(
  "a %s urgent message comes next, although the reader is behind another queue's messages",
  async (how) => {
    const { env, tap } = await site();
    const running = await gateway(env);
    const channel = await channelOn(running);
    await channel.assertQueue("busy");
    await channel.assertQueue("q", { maxPriority: 2 });
    channel.sendToQueue("q", Buffer.from("first"), { priority: 2 });
    for (let sent = 0; sent < 5; sent++) channel.sendToQueue("q", Buffer.from("routine"));
    await channel.waitForConfirms();
    const got: ConsumeMessage[] = [];
    await channel.prefetch(1);
    await channel.consume("q", (message) => void got.push(message as ConsumeMessage));
    channel.ack(await until(() => got[0] ?? false));
    const held = await until(() => got[1] ?? false);
    tap.hold(/^\$JS\.API\.CONSUMER\.MSG\.NEXT\./);
    await burst(channel, "busy", 3_000, 2_000);
    if (how === "confirmed") {
      channel.sendToQueue("q", Buffer.from("urgent"), { priority: 2 });
      await channel.waitForConfirms();
    } else await commitUrgent(running.port);
    channel.ack(held);
    await burst(channel, "busy", 1, 1);
    tap.release();
    channel.ack(await until(() => got[2] ?? false));
    await until(() => got.length === 4);
    expect(got.map(({ content }) => `${content}`)).toEqual(["first", "routine", "urgent", "routine"]);
  },
);

it("declaring an unused queue again reads no checkpoint, and still counts what another gateway does with it", async () => {
  const { env, tap } = await site();
  const channel = await channelOn(await gateway(env));
  const other = await channelOn(await gateway(env));
  for (const queue of ["unused", "filled", "consumed", "urgent"]) await channel.assertQueue(queue, { maxPriority: 2 });
  await burst(other, "filled", 3, 1);
  other.sendToQueue("urgent", Buffer.from("a"), { priority: 2 });
  await other.waitForConfirms();
  await other.consume("consumed", () => undefined);
  const reads: string[] = [];
  tap.intercept = ({ command }) => {
    if (command.includes("$pos.unused")) reads.push(command);
    return false;
  };
  const declare = (queue: string) => channel.assertQueue(queue, { maxPriority: 2 });
  expect(await declare("unused")).toMatchObject({ messageCount: 0, consumerCount: 0 });
  expect(reads).toEqual([]);
  expect(await declare("filled")).toMatchObject({ messageCount: 3 });
  expect(await declare("urgent")).toMatchObject({ messageCount: 1 });
  expect(await declare("consumed")).toMatchObject({ consumerCount: 1 });
});
