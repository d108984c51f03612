// Event shovels lose nothing silently when a machine fails, or when NATS denies a subject.
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, it } from "vitest";
import { refusalToBoot } from "../../harness/gateways/booted.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { numbered } from "../../nats-apps/routes/site.ts";
import { define, fromNats, stateOf, toNats } from "../call-fixtures.ts";
import { EVENTS, leaderAndOther, serve } from "../site.ts";

/** Outlasts a lease. */
const LONG_PAUSE_MS = 8_000;

afterEach(releaseAll);

it("the next leader gets every event while the former one is silent, which repeats none when it resumes", async () => {
  const server = await startNats();
  const { leader, http, channel } = await leaderAndOther({ NATS_URL: server.url });
  const nats = await server.connect();
  await define(http, "shop", fromNats("shop.>", "shop", EVENTS));
  const count = async () => (await channel.checkQueue("shop")).messageCount;
  process.kill(leader.pid, "SIGSTOP");
  try {
    await until(async () => {
      nats.publish("shop.probe");
      return (await count()) > 0;
    });
    const before = await until(async () => {
      await nats.flush();
      const { pending, forwarded } = await stateOf(http, "shop")();
      return pending === 0 && forwarded === (await count()) && forwarded;
    });
    for (const text of numbered("event", 200)) nats.publish("shop.placed", text);
    await expect.poll(count).toBe(before + 200);
    process.kill(leader.pid, "SIGCONT");
    await until(async () => (await http.get("nodes")).length === 2);
    nats.publish("shop.last");
    await expect.poll(count).toBe(before + 201);
  } finally {
    process.kill(leader.pid, "SIGCONT");
  }
});

it("the only gateway forwards the events that arrived while it had lost its lease", async () => {
  const server = await startNats();
  const gateway = await startGateway({
    env: { NATS_URL: server.url, AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" },
  });
  const http = new Http(managementUrl(gateway));
  const nats = await server.connect();
  await define(http, "shop", fromNats("shop.>", "shop", EVENTS));
  process.kill(gateway.pid, "SIGSTOP");
  try {
    for (const text of numbered("event", 200)) nats.publish("shop.placed", text);
    await sleep(LONG_PAUSE_MS);
  } finally {
    process.kill(gateway.pid, "SIGCONT");
  }
  await until(() => gateway.lines.some(({ msg }) => msg.includes("has a lease again")));
  await expect.poll(() => http.get("queues/%2F/shop")).toMatchObject({ messages: 200 });
  // A stop would leave the events only one brief attempt, and begin a new count.
  const { forwarded } = await until(async () => {
    const status = await stateOf(http, "shop")();
    return status.state === "running" && status.pending === 0 && status;
  });
  expect(forwarded, "the count of the shovel that was never stopped").toBe(200);
});

it("each of two brokers that import a subject gets all of its events", async () => {
  const account = (name: string) => `${name} { jetstream: enabled, users: [{ user: ${name}, password: p }],
    imports: [{ stream: { account: shop, subject: "shop.>" } }] }`;
  const shop = 'shop { users: [{ user: shop, password: p }], exports: [{ stream: "shop.>" }] }';
  const server = await startNats({ conf: `accounts {\n${shop}\n${account("a")}\n${account("b")}\n}` });
  const brokers = [];
  for (const user of ["a", "b"])
    brokers.push(await serve({ NATS_URL: server.url, NATS_USER: user, NATS_PASSWORD: "p" }));
  for (const { http } of brokers) await define(http, "shop", fromNats("shop.>", "shop", EVENTS));
  const nats = await server.connect({ user: "shop", pass: "p" });
  for (const text of numbered("event", 200)) nats.publish("shop.placed", text);
  for (const { http } of brokers) await expect.poll(stateOf(http, "shop")).toMatchObject({ forwarded: 200 });
});

it.for(["App\\Event\\Placed", 'a"b', "größe"])("an event waits while NATS denies the subject with %s", async (key) => {
  const conf = 'authorization { users: [{ user: a, password: p, permissions { publish { deny: "billing.>" } } }] }';
  const { http, channel } = await serve({
    NATS_URL: (await startNats({ conf })).url,
    NATS_USER: "a",
    NATS_PASSWORD: "p",
  });
  await define(http, "out", toNats("out", "billing.>", { ...EVENTS, "src-exchange": "amq.topic" }));
  channel.publish("amq.topic", key, Buffer.from("kept"));
  await expect.poll(stateOf(http, "out")).toMatchObject({ state: "blocked", forwarded: 0, pending: 1 });
});

it("a start without the RabbitMQ profile refuses, and names the shovel for events that would stop", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const { http, gateway } = await serve(env);
  await define(http, "shop", fromNats("shop.>", "shop", EVENTS));
  await gateway.stop();
  expect(await refusalToBoot({ env: { ...env, AMQP_PROFILE: "hip" } })).toContain(
    "shovel 'shop' in vhost '/' needs AMQP_PROFILE",
  );
});
