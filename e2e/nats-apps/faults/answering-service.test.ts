// A NATS service on the gateway's subjects sees the reply subject of each write. Its answers decide no write.
import { jetstreamManager } from "@nats-io/jetstream";
import { headers, type Msg, type NatsConnection } from "@nats-io/nats-core";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { freePort } from "../../harness/free-ports.ts";
import { isLongRun } from "../../harness/long-run.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { documented } from "../../harness/nats/documented.ts";
import { app, DocumentedNats } from "../../harness/nats/documented-nats.ts";
import { startBehindLeaf } from "../../harness/nats/leaf.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString, receiveOne } from "../../harness/servicebus/namespace.ts";
import { runScenario, type ScenarioLogin } from "../../harness/sites/scenario.ts";
import { burst, channelOn, GUEST, gateway, logOf, server } from "../../harness/sites/site.ts";
import { Transactor } from "../../harness/transactor.ts";

const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const ROOTS = ["amqp", "amqp-v", "amqp-q", "amqp-d", "amqp-sb"];
const ALARMS = /lost data|went back|publish on |was refused/;
const ANSWERS = [
  '{"status":"ok"}',
  "42",
  "",
  "done",
  '{"error":{"code":500,"description":"no such order"}}',
  '{"stream":"AMQP2","seq":1}',
  '{"stream":"AMQP","domain":"elsewhere","seq":1}',
  '{"stream":"AMQP","status":"seen"}',
  '{"error":{"code":400,"err_code":10199,"description":"atomic publish batch is too large: 1"},"stream":"B","seq":0}',
];

function answerInEveryWay(request: Msg): void {
  for (const answer of ANSWERS) request.respond(answer);
  for (const status of [429, 503]) request.respond("", { headers: headers(status, "Busy") });
}

/** Starts a service, and a way to NATS on which it always answers first: the stream gets each write only afterwards. */
async function startService(natsUrl: string, service: NatsConnection) {
  onTestFinished(() => service.close());
  const tap = await NatsTap.start(Number(new URL(natsUrl).port));
  const subjects = new Set<string>();
  for (const root of ROOTS)
    service.subscribe(`${root}.>`, {
      callback: (_, request) => {
        if (request.reply) subjects.add(request.subject);
        answerInEveryWay(request);
      },
    });
  service.subscribe("preview", { callback: (_, request) => answerInEveryWay(request) });
  await service.flush();
  let forwarded: Promise<unknown> = Promise.resolve();
  tap.intercept = ({ subject, reply, command }, send) => {
    if (!ROOTS.some((root) => subject.startsWith(`${root}.`))) return false;
    if (service.isClosed()) return false;
    if (reply !== "") service.publish("preview", "", { reply });
    const answered = service.flush().then(() => service.flush());
    forwarded = Promise.allSettled([forwarded, answered]).then(() => send(command));
    return true;
  };
  const expectAnswered = (...prefixes: readonly string[]) =>
    expect.poll(() => prefixes.filter((prefix) => ![...subjects].some((each) => each.startsWith(prefix)))).toEqual([]);
  return { url: tap.url, expectAnswered };
}

/** Writes to a queue, a stream queue and a delayed exchange, and expects each message once. */
async function writeEverywhere(port: number, user: ScenarioLogin, vhost?: string): Promise<void> {
  const channel = await channelOf(await login(port, { ...user, ...(vhost && { vhost }) }));
  await channel.assertQueue("work", { durable: false });
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  for (const queue of ["work", "log"]) {
    expect(await burst(channel, queue, 30, 1)).toBe(30);
    await expect.poll(() => channel.checkQueue(queue)).toMatchObject({ messageCount: 30 });
  }
  await channel.assertQueue("later");
  await channel.assertQueue("done");
  await channel.assertExchange("delay", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue("later", "delay", "");
  channel.publish("delay", "", Buffer.from("due"), { headers: { "x-delay": 50 } });
  await channel.waitForConfirms();
  const client = await Transactor.connect(port, undefined, { ...user, ...(vhost && { virtualHost: vhost }) });
  const [due, txn] = [await client.take(await client.receiver("/queues/later", 1)), await client.declare()];
  await client.send(await client.sender("/queues/done"), due.text, txn);
  client.accept(due, txn);
  expect(await client.discharge(txn)).toMatchObject({ type: "accepted" });
  client.destroy();
  expect([await drain(channel, "later"), await drain(channel, "done")]).toEqual([[], ["due"]]);
  expect(await drain(channel, "work")).toHaveLength(30);
}

const SITES: Record<string, () => Promise<Record<string, string>>> = {
  "one server": async () => ({ NATS_URL: (await server("")).url }),
  ...(isLongRun && {
    "three servers": async () => {
      const cluster = await NatsCluster.start();
      onTestFinished(() => cluster.stop());
      return { NATS_URL: cluster.servers[0]?.url ?? "", AMQP_STREAM_REPLICAS: "3" };
    },
  }),
  "a domain behind a leaf node": async () => {
    const { env, stop } = await startBehindLeaf();
    onTestFinished(stop);
    return env;
  },
};

it.for(Object.entries(SITES))("a service that answers every write changes nothing on %s", async ([, start]) => {
  const { NATS_URL: servers = "", ...env } = await start();
  const { url, expectAnswered } = await startService(servers, await connectNats({ servers }));
  const booted = await gateway({ ...env, ...PROFILE, NATS_URL: url, AMQP_VHOSTS: "shop", AMQP_STREAM_PER_VHOST: "1" });
  await runScenario({ port: booted.port });
  for (const vhost of ["/", "shop"]) await writeEverywhere(booted.port, GUEST, vhost);

  const client = connect(connectionString(booted.port));
  const [sender, receiver] = [client.createSender("jobs"), client.createReceiver("jobs")];
  await sender.sendMessages([{ body: "a" }, { body: "b" }]);
  await sender.cancelScheduledMessages(await sender.scheduleMessages({ body: "c" }, new Date(Date.now() + 3_600_000)));
  await sender.sendMessages({ body: "last" });
  for (const body of ["a", "b", "last"]) {
    const message = await receiveOne(receiver);
    expect(message).toMatchObject({ body, deliveryCount: 0 });
    await receiver.completeMessage(message);
  }
  await client.close();

  await expectAnswered(...ROOTS.map((root) => `${root}.`), "amqp.$txn.", "amqp.$pos.", "amqp-sb.$probe");
  expect(logOf(booted)).not.toMatch(ALARMS);
});

/** The documented accounts with a further user, who is logged in. */
async function accountsWith(entry: string, user: string, pass: string) {
  const nats = await DocumentedNats.start();
  onTestFinished(() => nats.server.stop());
  await nats.addUser(entry);
  const service = await until(() => nats.dial({ user, pass }).catch(() => false as const));
  onTestFinished(() => service.close());
  return { nats, service, env: { ...nats.env, ...PROFILE, AMQP_SERVICEBUS_CONFIG: undefined } };
}

it("a service that answers every write changes nothing for clients with their own NATS logins", async () => {
  const { nats, service, env } = await accountsWith("{ user: service, password: p }", "service", "p");
  const { url, expectAnswered } = await startService(nats.server.url, service);
  const booted = await gateway({ ...env, NATS_URL: url });
  await runScenario({ port: booted.port, protocols: ["amqp091", "amqp10"], logins: { admin: app } });
  await writeEverywhere(booted.port, app);
  await expectAnswered("amqp._.work", "amqp.$txn.");
  expect(logOf(booted)).not.toMatch(ALARMS);
});

it("a service's answer does not confirm a message that the stream refuses", async () => {
  const nats = await server("");
  const { url } = await startService(nats.url, await nats.connect());
  const booted = await gateway({ NATS_URL: url });
  const channel = await channelOn(booted);
  await channel.assertQueue("work");
  const { streams } = await jetstreamManager(await nats.connect());
  const sealed = { ...(await streams.info("AMQP")).config, sealed: true };
  await streams.update("AMQP", sealed);
  expect(await burst(channel, "work", 1, 1)).toBe(0);
  expect(logOf(booted)).not.toContain("lost data");
});

it("a stream of the same name in another domain confirms nothing", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  await server(`jetstream { domain: hub }\nleafnodes { listen: "${address}" }`);
  const edge = await server(`jetstream { domain: edge }\nleafnodes { remotes: [{ url: "nats://${address}" }] }`);
  const client = await edge.connect();
  await until(() => client.request("$JS.hub.API.INFO").then(Boolean, () => false));
  const booted = await gateway({ NATS_URL: edge.url, NATS_JS_DOMAIN: "hub" });
  const channel = await channelOn(booted);
  await channel.assertQueue("work");
  await burst(channel, "work", 100, 1);
  const { streams } = await jetstreamManager(client);
  await streams.add({ name: "AMQP", subjects: ["amqp._.work"] });
  for (let round = 0; round < 20; round++) expect(await burst(channel, "work", 1, 1)).toBe(1);
  await expect.poll(() => streams.info("AMQP")).toMatchObject({ state: { messages: 20 } });
  expect(await drain(channel, "work")).toHaveLength(120);
  expect(logOf(booted)).not.toMatch(ALARMS);
});

it("publishes are confirmed after NATS has restarted with a domain", async () => {
  const storeDir = temporaryFolder("nats-store");
  const port = await freePort();
  const first = await startNats({ storeDir, port });
  const channel = await channelOn(await gateway({ NATS_URL: first.url }));
  await channel.assertQueue("work");
  expect(await burst(channel, "work", 1, 1)).toBe(1);
  await first.stop();
  await startNats({ storeDir, port, conf: "jetstream { domain: hub }" });
  expect(await burst(channel, "work", 10, 1)).toBe(10);
});

it.for([
  ["the documented permission stops", "", []],
  ["allow_responses overrides the permission that stops", "allow_responses: true\n", ["forged"]],
] as const)("%s a forged answer", async ([, addition, expected]) => {
  const [, user = ""] = /users: \[(.*)\]/s.exec(documented("conf", "subscriber.conf")) ?? [];
  const entry = user.replace("publish", `${addition}publish`);
  const { nats, service, env } = await accountsWith(entry, "audit", "change-me-audit");
  const observer = await nats.dial({ user: app.user, pass: app.password });
  onTestFinished(() => observer.close());
  const channel = await channelOf(await login((await gateway(env)).port, app));
  await channel.assertExchange("orders", "topic");
  await channel.assertQueue("work");
  await channel.bindQueue("work", "orders", "paid");
  const requests: Msg[] = [];
  service.subscribe("amqp.orders.>", { callback: (_, request) => void requests.push(request) });
  await service.flush();
  channel.publish("orders", "paid", Buffer.from("1"));
  await channel.waitForConfirms();
  const request = await until(() => requests[0] ?? false);
  const answers: string[] = [];
  observer.subscribe(request.reply ?? "", { callback: (_, answer) => void answers.push(answer.string()) });
  await observer.flush();
  request.respond("forged");
  await service.flush();
  await observer.flush();
  expect(answers).toEqual(expected);
});
