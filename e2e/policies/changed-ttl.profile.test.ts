// However a queue's time to live changes, its messages keep the one under which they entered.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { temporaryFolder } from "../harness/owned.ts";

const { gateway, open, http } = twoGateways(bootGateway);
const SHORT_MS = 50;
const LONG_MS = 3_600_000;
const TYPES = { classic: { "x-max-priority": 9 }, quorum: { "x-queue-type": "quorum" } };

const policy = (name: string, ttl: number) => ({ pattern: `^${name}-`, definition: { "message-ttl": ttl } });
const put = (name: string, ttl: number, kind = "policies") =>
  http().ask("PUT", `${kind}/%2F/${name}`, policy(name, ttl));

/** Gives a queue of each type a backlog in two priorities, shortens the time to live, and publishes again. */
async function shorten(name: string, change: () => Promise<unknown>) {
  const channel = await open(1);
  const queues = Object.keys(TYPES).map((type) => `${name}-${type}`);
  const publish = async (text: string) => {
    for (const queue of queues)
      for (const options of [{}, { priority: 7 }]) channel.sendToQueue(queue, Buffer.from(text), options);
    await channel.waitForConfirms();
  };
  for (const [type, args] of Object.entries(TYPES)) await channel.assertQueue(`${name}-${type}`, { arguments: args });
  await publish("older");
  await change();
  await publish("later");
  return { channel, queues };
}

const CHANGES: Record<string, { before?(name: string): Promise<unknown>; change(name: string): Promise<unknown> }> = {
  new: { change: (name) => put(name, SHORT_MS) },
  zero: { change: (name) => put(name, 0) },
  lowered: { before: (name) => put(name, LONG_MS), change: (name) => put(name, SHORT_MS) },
  operator: { change: (name) => put(name, SHORT_MS, "operator-policies") },
  imported: {
    change: (name) =>
      http().ask("POST", "definitions", { policies: [{ vhost: "/", name, ...policy(name, SHORT_MS) }] }),
  },
  uncovered: {
    before: async (name) => {
      await put(name, SHORT_MS);
      await http().ask("PUT", "policies/%2F/cover", { ...policy(name, LONG_MS), priority: 1 });
    },
    change: () => http().ask("DELETE", "policies/%2F/cover"),
  },
};

it.for(Object.entries(CHANGES))("the %s time to live spares the backlog", async ([name, { before, change }]) => {
  await before?.(name);
  const { channel, queues } = await shorten(name, () => change(name));
  await sleep(4 * SHORT_MS);
  for (const queue of queues) {
    expect(await http().get(`queues/%2F/${queue}/peek?count=9`)).toMatchObject(Array(2).fill({ payload: "older" }));
    expect(await drain(channel, queue)).toEqual(["older", "older"]);
  }
});

it("messages keep their time to live when it is raised and removed, and in a backup", async () => {
  const { queues } = await shorten("saved", () => put("saved", SHORT_MS));
  await put("saved", LONG_MS);
  await http().ask("DELETE", "policies/%2F/saved");
  const folder = temporaryFolder("ttl");
  const archive = join(folder, "archive");
  const dataDir = join(folder, "data");
  expect(await start(["backup", archive], { NATS_URL: gateway(0).natsUrl }).end).toMatchObject({ code: 0 });
  expect(await start(["restore", archive, "--data-dir", dataDir]).end).toMatchObject({ code: 0 });
  const restored = await bootGateway({ dataDir, env: { AMQP_PROFILE: "rabbitmq" } });
  onTestFinished(() => restored.stop());
  for (const { port } of [gateway(0), restored]) {
    const channel = await channelOf(await login(port, { user: "guest", password: "guest" }));
    for (const queue of queues) expect(await drain(channel, queue)).toEqual(["older", "older"]);
  }
});
