// Every command waits while JetStream is unavailable, until AMQP_NATS_TIMEOUT closes its connection. After that it has
// no effect.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import type { ConfirmChannel } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { openChannel, startStage } from "../../harness/faults/stage.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { connectionString } from "../../harness/servicebus/namespace.ts";

/** Longer than all attempts to create one consumer. */
const OUTAGE_MS = 11_000;
/** Longer than an election may take. */
const LONG_OUTAGE_MS = 21_000;
const CHANGES = /^\$JS\.API\.(CONSUMER|STREAM)\.(CREATE|UPDATE|DELETE|PURGE)\./;
const PROFILE = { AMQP_PROFILE: "rabbitmq", AMQP_NATS_TIMEOUT: "60" };

const ofType = (type: string) => ({ arguments: { "x-queue-type": type } });

/** `queue` exists, is bound with the key `old`, and has a message. */
const COMMANDS: Record<string, (channel: ConfirmChannel, queue: string, type: string) => Promise<unknown>> = {
  declare: (channel, queue, type) => channel.assertQueue(`${queue}-new`, ofType(type)),
  count: (channel, queue) => channel.checkQueue(queue),
  miss: (channel) => expect(channel.checkQueue("missing")).rejects.toMatchObject({ code: 404 }),
  bind: (channel, queue) => channel.bindQueue(queue, "amq.direct", "new"),
  unbind: (channel, queue) => channel.unbindQueue(queue, "amq.direct", "old"),
  consume: (channel, queue) => channel.consume(queue, () => undefined),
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

type Prepared = [name: string, run: () => Promise<unknown>];

/** Resolves to the named commands on every type of queue. Each has a queue and a connection of its own. */
async function prepare(role: string, url: string, names = Object.keys(COMMANDS)): Promise<Prepared[]> {
  const prepared: Prepared[] = [];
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

const untilLapsed = ({ lines }: BootedGateway) =>
  until(() => lines.some(({ msg }) => msg.startsWith("the gateway's lease lapsed")));

/** Runs the commands, ends the outage after that time, and resolves to the failures. */
async function runDuring(tap: NatsTap, outageMs: number, commands: readonly Prepared[]): Promise<string[]> {
  const failed: string[] = [];
  const running = commands.map(([name, run]) => run().catch((error) => failed.push(`${name}: ${error}`)));
  await Promise.all([sleep(outageMs).then(() => tap.release()), ...running]);
  return failed;
}

const OUTAGES: readonly (readonly [string, (tap: NatsTap) => void, number])[] = [
  ["nobody answers changes", (tap) => tap.redirect(CHANGES), OUTAGE_MS],
  ["NATS is unreachable", (tap) => tap.cut(), LONG_OUTAGE_MS],
  ["no gateway can renew its lease", (tap) => tap.redirect(/^\$KV\.amqp\./), LONG_OUTAGE_MS],
  ["changes time out", (tap) => tap.redirect(CHANGES, "silent"), OUTAGE_MS],
  ["the cluster has no leader", (tap) => tap.redirect(CHANGES, "refuse.10008"), OUTAGE_MS],
  ["the consumer is offline", (tap) => tap.redirect(CHANGES, "refuse.10119"), OUTAGE_MS],
];

it.for(OUTAGES)("on every gateway, a command waits while %s", async ([, begin, outageMs]) => {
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
  if (outageMs === LONG_OUTAGE_MS) await Promise.all([untilLapsed(gateway), untilLapsed(follower)]);
  expect(await runDuring(tap, outageMs, commands)).toEqual([]);
});

it.for([1, 2, 3, 4])("a declaration replaces a leftover consumer after %i timeouts", async (timeouts) => {
  const { nats, tap, channel } = await startStage();
  const client = await openNats(nats.url);
  onTestFinished(() => client.close());
  const leftover = { ...(await client.consumer("plain")), name: "work", durable_name: "work" };
  await client.manager.consumers.add("AMQP", leftover);
  let attempts = 0;
  tap.intercept = ({ subject }) => subject.endsWith("CONSUMER.CREATE.AMQP.work") && ++attempts <= timeouts;
  await channel.assertQueue("work");
  channel.sendToQueue("work", Buffer.from("x"));
  await channel.waitForConfirms();
  expect(await channel.get("work")).toMatchObject({ content: Buffer.from("x") });
});

/** A gateway behind a tap, which admits `guest` in that mode. */
async function startWithAuth(auth: string, timeoutSeconds: number) {
  const own = { user: "gateway", password: "g" };
  const users = JSON.stringify([own, { user: "guest", password: "guest" }]);
  const nats = await startNats(
    auth === "nats" ? { conf: `accounts { ACME { jetstream: enabled, users: ${users} } }` } : {},
  );
  const accounts = join(temporaryFolder("accounts"), "accounts.json");
  writeFileSync(accounts, JSON.stringify({ ACME: own }));
  const modes: Record<string, object> = {
    users: { AMQP_USER: "guest:guest" },
    nats: { AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: accounts },
  };
  const tap = await NatsTap.start(nats.port);
  const env = { ...PROFILE, ...modes[auth], NATS_URL: tap.url, AMQP_NATS_TIMEOUT: `${timeoutSeconds}` };
  const gateway = await bootGateway({ env });
  onTestFinished(async () => {
    tap.release();
    await gateway.stop();
    await nats.stop();
  });
  return { tap, gateway };
}

const AUTH_MODES = ["nats", "users", "none"];

it.for(AUTH_MODES)("with the auth mode %s, a command waits while NATS is unreachable", async (auth) => {
  const { tap, gateway } = await startWithAuth(auth, 60);
  const commands = await prepare("patient", gateway.url);
  tap.cut();
  await untilLapsed(gateway);
  expect(await runDuring(tap, LONG_OUTAGE_MS, commands)).toEqual([]);
});

it.for(AUTH_MODES)(
  "with the auth mode %s, a command has no effect after the timeout has closed its connection",
  async (auth) => {
    const { tap, gateway } = await startWithAuth(auth, 6);
    const commands = await prepare("late", gateway.url, ["purge", "delete", "unbind"]);
    tap.cut();
    await untilLapsed(gateway);
    await Promise.all(commands.map(([, run]) => expect(run()).rejects.toThrow()));

    tap.release();
    const channel = await until(() => openChannel(gateway.url).catch(() => false as const));
    // A command that still waited would run now.
    await sleep(3_000);
    channel.publish("amq.direct", "old", Buffer.from("second"));
    await channel.waitForConfirms();
    for (const [queue] of commands) expect(await channel.checkQueue(queue)).toMatchObject({ queue, messageCount: 2 });
  },
);
