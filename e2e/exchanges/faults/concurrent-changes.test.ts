// Routed bindings while the topology changes on another gateway, under NATS permissions, and without the profile.
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { failToStart } from "../../harness/gateways/gateway.ts";
import { app, DocumentedNats } from "../../harness/nats/documented-nats.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

/** A correct change waits for the other gateway; a faulty one gets this long to overtake it. */
const OVERTAKE_MS = 300;
const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const open = async ({ port }: { port: number }, user = { user: "guest", password: "guest" }) =>
  await channelOf(await login(port, user));

afterEach(releaseAll);

it("gives a queue each message once while another gateway changes its bindings", async () => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const leader = await bootGateway({ env: { ...PROFILE, NATS_URL: nats.url } });
  const follower = await bootGateway({ env: { ...PROFILE, NATS_URL: tap.url } });
  const [admin, channel] = [await open(leader), await open(follower)];
  const bind = (key: string) => admin.bindQueue("q", "amq.topic", key);
  const unbind = (key: string) => admin.unbindQueue("q", "amq.topic", key);
  const race = async (change: () => Promise<unknown>): Promise<string[]> => {
    tap.hold(/^amqp\./);
    const published = publish(channel, "amq.topic", "k", "m");
    await until(() => tap.heldCount > 0);
    const changed = change();
    await Promise.race([changed, sleep(OVERTAKE_MS)]);
    tap.release();
    await Promise.all([changed, published]);
    return await drain(admin, "q");
  };
  await admin.assertQueue("q");
  await bind("k");
  expect(await race(() => bind("#.k").then(() => unbind("k")))).toEqual(["m"]);
  expect(await race(() => bind("k"))).toEqual(["m"]);
  expect(await race(() => unbind("k"))).toEqual(["m"]);
  expect(await race(() => admin.deleteQueue("q").then(() => admin.assertQueue("q")))).toEqual([]);

  const whileLagging = async (change: () => Promise<unknown>): Promise<string[]> => {
    tap.deafen();
    const published = change().then(() => publish(channel, "amq.topic", "k", "m"));
    await sleep(OVERTAKE_MS);
    tap.release();
    await published;
    return await drain(admin, "q");
  };
  expect(await whileLagging(() => bind("#.k"))).toEqual(["m"]);
  expect(await whileLagging(() => unbind("#.k"))).toEqual([]);
  await admin.bindExchange("amq.fanout", "amq.topic", "k");
  expect(await whileLagging(() => admin.bindQueue("q", "amq.fanout", ""))).toEqual(["m"]);

  await follower.stop();
  await leader.stop();
  expect((await failToStart({ env: { NATS_URL: nats.url, AMQP_PROFILE: "hip" } })).lines.at(-1)?.msg).toContain(
    "the binding from exchange 'amq.topic' to exchange 'amq.fanout'",
  );
});

it("lets a NATS login reach only what it may publish to", async () => {
  const natsServer = await DocumentedNats.start();
  const allow = [
    "amqp.front.ok",
    "amqp.front.secret",
    "amqp._.open",
    "$KV.amqp.e.>",
    "$KV.amqp.x.own",
    "$SYS.REQ.USER.INFO",
  ];
  await natsServer.addUser(
    `{ user: narrow, password: narrow, permissions { publish { allow: ${JSON.stringify(allow)} } } }\n`,
  );
  const gateway = await bootGateway({ env: { ...natsServer.env, ...PROFILE } });
  const admin = await open(gateway, app);
  const narrow = () => open(gateway, { user: "narrow", password: "narrow" });
  for (const exchange of ["front", "back"]) await admin.assertExchange(exchange, "topic");
  await admin.bindExchange("back", "front", "#");
  for (const [queue, key] of [
    ["open", "ok"],
    ["open", "other"],
    ["secret", "secret"],
  ] as const) {
    await admin.assertQueue(queue);
    await admin.bindQueue(queue, "back", key);
  }
  await admin.assertQueue("full", {
    maxLength: 0,
    overflow: "reject-publish-dlx",
    deadLetterExchange: "",
    deadLetterRoutingKey: "secret",
  });

  // The first message waits for the permission check, and the second needs none.
  const permitted = await narrow();
  await Promise.all([publish(permitted, "front", "ok", "1"), publish(permitted, "", "open", "2")]);
  for (const [exchange, key] of [
    ["front", "other"],
    ["front", "secret"],
    ["", "full"],
  ] as const) {
    const channel = await narrow();
    await expect(publish(channel, exchange, key, key)).rejects.toThrow();
    await expect.poll(() => channel.codes).toEqual([403]);
  }
  await expect((await narrow()).assertExchange("own", "fanout", { alternateExchange: "back" })).rejects.toThrow(
    /403.*amqp\.back/,
  );
  await expect(permitted.bindExchange("back", "front", "more")).rejects.toThrow(/403.*amqp\.back/);
  expect([await drain(admin, "open"), await drain(admin, "secret")]).toEqual([["1", "2"], []]);
});

it("refuses a forbidden alternate exchange without the profile too", async () => {
  const natsServer = await DocumentedNats.start();
  const allow = JSON.stringify(["$KV.amqp.x.own", "$KV.amqp.x.spare", "$SYS.REQ.USER.INFO"]);
  await natsServer.addUser(`{ user: narrow, password: narrow, permissions { publish { allow: ${allow} } } }\n`);
  const gateway = await bootGateway({ env: natsServer.env });
  const declare = async (alternateExchange: string) => {
    const channel = await open(gateway, { user: "narrow", password: "narrow" });
    return await channel.assertExchange("own", "fanout", { alternateExchange });
  };
  await expect(declare("back")).rejects.toThrow(/403.*amqp\.back/);
  expect(await declare("spare")).toEqual({ exchange: "own" });
});
