// Every command outlasts each way in which JetStream is unavailable for a while, on the topology leader and on another gateway.
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import type { ConfirmChannel } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { bootGateway } from "../../harness/booted.ts";
import { sample } from "../../harness/full-run.ts";
import { openNats } from "../../harness/nats-client.ts";
import { until } from "../../harness/patience.ts";
import { connectionString } from "../../harness/servicebus/namespace.ts";
import type { NatsTap } from "./nats-tap.ts";
import { openChannel, startStage } from "./stage.ts";

/** Longer than all attempts to create one consumer. */
const OUTAGE_MS = 11_000;
/** Leaves the commands waiting for longer than an election may take. */
const LONG_OUTAGE_MS = 25_000;
const CHANGES = /^\$JS\.API\.(CONSUMER|STREAM)\.(CREATE|UPDATE|DELETE|PURGE)\./;
const PROFILE = { AMQP_PROFILE: "rabbitmq", AMQP_NATS_TIMEOUT: "60" };

const ofType = (type: string) => ({ arguments: { "x-queue-type": type } });

/** `queue` exists, is bound with the key `old`, and has a message. */
const COMMANDS: Record<string, (channel: ConfirmChannel, queue: string, type: string) => Promise<unknown>> = {
  declare: (channel, queue, type) => channel.assertQueue(`${queue}-new`, ofType(type)),
  count: (channel, queue) => channel.checkQueue(queue),
  bind: (channel, queue) => channel.bindQueue(queue, "amq.direct", "new"),
  unbind: (channel, queue) => channel.unbindQueue(queue, "amq.direct", "old"),
  consume: (channel, queue) => channel.consume(queue, () => undefined),
  miss: (channel) => expect(channel.checkQueue("missing")).rejects.toMatchObject({ code: 404 }),
  get: (channel, queue) => channel.get(queue),
  purge: (channel, queue) => channel.purgeQueue(queue),
  prioritise: (channel, queue) => {
    channel.sendToQueue(queue, Buffer.from("urgent"), { priority: 9 });
    return channel.waitForConfirms();
  },
  delete: (channel, queue) => channel.deleteQueue(queue),
  replace: async (channel, queue, type) => {
    await channel.deleteQueue(queue);
    await channel.assertQueue(queue, ofType(type));
  },
};

/** Resolves to every command on every type of queue, by name. Each has a connection of its own. */
async function prepare(role: string, url: string, names = Object.keys(COMMANDS)) {
  const prepared: [string, () => Promise<unknown>][] = [];
  for (const type of ["classic", "quorum", "stream"])
    for (const [name, command] of Object.entries(COMMANDS)) {
      if (!names.includes(name) || (type === "stream" && ["get", "purge"].includes(name))) continue;
      const [channel, queue] = [await openChannel(url), `${role}-${type}-${name}`];
      await channel.prefetch(1);
      await channel.assertQueue(queue, type === "classic" ? { maxPriority: 9 } : ofType(type));
      await channel.bindQueue(queue, "amq.direct", "old");
      channel.sendToQueue(queue, Buffer.from("first"));
      await channel.waitForConfirms();
      prepared.push([queue, () => command(channel, queue, type)]);
    }
  return prepared;
}

const OUTAGES: readonly (readonly [string, (tap: NatsTap) => void, number])[] = [
  ["nobody answers changes", (tap) => tap.redirect(CHANGES), OUTAGE_MS],
  ["NATS is unreachable", (tap) => tap.cut(), LONG_OUTAGE_MS],
  ["no gateway can renew its lease", (tap) => tap.redirect(/^\$KV\.amqp\./), LONG_OUTAGE_MS],
  ["changes time out", (tap) => tap.redirect(CHANGES, "silent"), OUTAGE_MS],
  ["the cluster has no leader", (tap) => tap.redirect(CHANGES, "refuse.10008"), OUTAGE_MS],
  ["the consumer is offline", (tap) => tap.redirect(CHANGES, "refuse.10119"), OUTAGE_MS],
];

it.for(sample(OUTAGES, 2))("every command waits while %s", async ([, begin, outageMs]) => {
  const { nats, tap, gateway } = await startStage(PROFILE);
  const follower = await bootGateway({ env: { ...PROFILE, NATS_URL: tap.url } });
  const impostor = await nats.connect();
  onTestFinished(async () => void (await Promise.all([follower.stop(), impostor.close()])));
  impostor.subscribe("silent", { callback: () => undefined });
  impostor.subscribe("refuse.*", {
    callback: (_, request) =>
      void request.respond(JSON.stringify({ error: { code: 503, err_code: Number(request.subject.split(".")[1]) } })),
  });
  const entities = new ServiceBusAdministrationClient(connectionString(gateway.port), {
    retryOptions: { maxRetries: 0 },
  });
  const commands = (await Promise.all([prepare("leader", gateway.url), prepare("follower", follower.url)])).flat();
  commands.push(["create an entity", () => entities.createQueue("new")]);
  commands.push(["delete an entity", () => entities.deleteQueue("entity")]);

  begin(tap);
  const outage = sleep(outageMs).then(() => tap.release());
  // The leases lapse in this time.
  if (outageMs === LONG_OUTAGE_MS) await sleep(4_000);
  const failed: string[] = [];
  await Promise.all([
    outage,
    ...commands.map(([name, run]) => run().catch((error) => failed.push(`${name}: ${error}`))),
  ]);
  expect(failed).toEqual([]);
});

it.for(sample([3, 1, 2, 4], 1))(
  "a declaration replaces a leftover consumer after %i unanswered attempts",
  async (unanswered) => {
    const { nats, tap, channel } = await startStage();
    const client = await openNats(nats.url);
    onTestFinished(() => client.close());
    await client.manager.consumers.add("AMQP", {
      ...(await client.consumer("plain")),
      name: "work",
      durable_name: "work",
    });
    let attempts = 0;
    tap.intercept = ({ subject }) => subject.endsWith("CONSUMER.CREATE.AMQP.work") && ++attempts <= unanswered;
    await channel.assertQueue("work");
    channel.sendToQueue("work", Buffer.from("x"));
    await channel.waitForConfirms();
    expect(await channel.get("work")).toMatchObject({ content: Buffer.from("x") });
  },
);

it("a command does not take effect after AMQP_NATS_TIMEOUT has closed its connection", async () => {
  const { nats, tap, gateway } = await startStage({ ...PROFILE, AMQP_NATS_TIMEOUT: "4" });
  const other = await bootGateway({ env: { ...PROFILE, NATS_URL: nats.url } });
  onTestFinished(() => other.stop());
  const commands = await prepare("cut", gateway.url, ["purge", "delete", "unbind"]);
  tap.cut();
  await Promise.all(commands.map(([, run]) => expect(run()).rejects.toThrow()));

  tap.release();
  await until(() => openChannel(gateway.url).catch(() => false));
  // A command that still waited would run now.
  await sleep(2_000);
  const channel = await openChannel(other.url);
  channel.publish("amq.direct", "old", Buffer.from("second"));
  await channel.waitForConfirms();
  const counts = await Promise.all(commands.map(([queue]) => channel.checkQueue(queue)));
  expect(counts.filter(({ messageCount }) => messageCount !== 2)).toEqual([]);
});
