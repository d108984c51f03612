// Client ids, temporary topics, direct replies and modified annotations across two gateways, in every auth mode.
import { once } from "node:events";
import type { Connection } from "rhea";
import { beforeAll, describe, expect, it } from "vitest";
import { AUDIENCE, ISSUER, KeyServer, signing, token } from "../../packages/protocols/test/auth/issuer.ts";
import { channelOf, type Login, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { app, consumer, DocumentedNats, umbrella } from "../harness/nats/documented-nats.ts";
import { startNats } from "../harness/nats/server.ts";
import { ownStop } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { ANONYMOUS_PRODUCER, clientId, consumerOf, TEMPORARY_TOPIC, textMessage } from "../harness/rhea/jms.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

interface Mode {
  readonly env: Readonly<Record<string, string>>;
  readonly user: Login;
  /** Another user of the same tenant, and one of another tenant. */
  readonly colleague: Login;
  readonly stranger?: Login;
}

const MODES: Readonly<Record<string, () => Promise<Mode>>> = {
  anonymous: async () => ({
    env: { NATS_URL: (await startNats()).url },
    user: { user: "guest", password: "guest" },
    colleague: { user: "other", password: "other" },
  }),
  jwt: async () => {
    const key = await signing("one");
    const keys = await KeyServer.start(key.jwk);
    ownStop(() => keys.stop());
    const bearer = async (org: string): Promise<Login> => ({ user: "anybody", password: await token(key, { org }) });
    const issuer = { AMQP_JWT_JWKS: keys.url, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE };
    const env = { NATS_URL: (await startNats()).url, AMQP_AUTH: "jwt", ...issuer };
    return { env, user: await bearer("acme"), colleague: await bearer("acme"), stranger: await bearer("other") };
  },
  nats: async () => ({ env: (await DocumentedNats.start()).env, user: app, colleague: consumer, stranger: umbrella }),
};

const ID_IN_USE = { condition: "amqp:invalid-field", info: { "invalid-field": "container-id" } };

/** As Qpid JMS: only this property makes it wait for the close that follows an open. */
async function established(opening: Promise<Connection>): Promise<Connection> {
  const connection = await opening;
  if (connection.properties?.["amqp:connection-establishment-failed"])
    throw await until(() => connection.error ?? false);
  return connection;
}

describe.each(Object.entries(MODES))("auth mode %s", (_, start) => {
  let mode: Mode;
  let a: number;
  let b: number;
  const connect = (port: number, options: object = {}, { user, password }: Login = mode.user): Promise<Connection> =>
    established(connectTo(port, { username: user, password, ...options }));

  beforeAll(async () => {
    mode = await start();
    const gateways = [await bootGateway(mode), await bootGateway(mode)] as const;
    [{ port: a }, { port: b }] = gateways;
    return () => Promise.all(gateways.map((gateway) => gateway.stop()));
  });

  it("a client id has one connection in its tenant, and is free after the close", async () => {
    const id = clientId("billing");
    const first = await connect(a, id);
    expect(first.offered_capabilities).toContain("sole-connection-for-container");
    for (const port of [a, b]) {
      for (const user of [mode.user, mode.colleague])
        await expect(connect(port, id, user)).rejects.toMatchObject(ID_IN_USE);
    }
    if (mode.stranger !== undefined) await connect(b, id, mode.stranger);
    expect(first.is_open()).toBe(true);
    first.close();
    await once(first, "connection_close");
    await connect(b, id);
  });

  it("exactly one of several simultaneous connections gets a client id", async () => {
    for (let round = 0; round < 10; round++) {
      const results = await Promise.allSettled([a, b, a, b].map((port) => connect(port, clientId(`race-${round}`))));
      expect(results.filter(({ status }) => status === "fulfilled")).toHaveLength(1);
    }
  });

  const closingExisting = (id: string): object => ({
    ...clientId(id),
    properties: { "sole-connection-enforcement-policy": 1 },
  });

  it("a new connection with the policy close-existing takes the client id over", async () => {
    const first = await connect(a, clientId("device"));
    await connect(b, closingExisting("device"));
    await expect.poll(() => first.error).toMatchObject({ condition: "amqp:resource-locked" });
  });

  it("the holder's policy close-existing lets no other connection take its client id", async () => {
    const first = await connect(a, closingExisting("sensor"));
    for (const port of [a, b]) await expect(connect(port, clientId("sensor"))).rejects.toMatchObject(ID_IN_USE);
    expect(first.is_open()).toBe(true);
  });

  it.each(["link", "connection"])("a temporary topic reaches every subscriber, and ends with its %s", async (end) => {
    const [owner, other] = [await connect(b), await connect(a)];
    const creator = await openSender(owner, TEMPORARY_TOPIC);
    const { address } = creator.target;
    const sender = await openSender(other, ANONYMOUS_PRODUCER);
    const publish = (text: string): Promise<string> => send(sender, textMessage(address, "temporary-topic", text));
    const { receiver } = await openReceiver(owner, consumerOf(address, "temporary-topic"));
    receiver.close();
    await once(receiver, "receiver_close");
    expect(await publish("unheard")).toBe("accepted");
    const links = await Promise.all(
      [owner, other].map((each) => openReceiver(each, consumerOf(address, "temporary-topic"))),
    );
    await publish("news");
    await expect.poll(() => links.map(({ texts }) => texts)).toEqual([["news"], ["news"]]);
    (end === "link" ? creator : owner).close();
    await expect.poll(() => publish("late")).toBe("rejected");
  });

  it("direct replies come from both protocols", async () => {
    const requester = await connect(a);
    expect(requester.properties?.version).toBe("4.4.0");
    const source = { dynamic: true, expiry_policy: "link-detach", capabilities: ["rabbitmq:volatile-queue"] };
    const { receiver, texts } = await openReceiver(requester, { source, snd_settle_mode: 1 });
    const { address } = receiver.source;
    expect(address).toMatch(/^\/queues\/amq\.rabbitmq\.reply-to\./);
    const channel = await channelOf(await login(b, mode.user));
    const { queue } = await channel.assertQueue("requests");
    await channel.consume(queue, (request) => channel.sendToQueue(request?.properties.replyTo, Buffer.from("0-9-1")));
    await send(await openSender(requester, queue), { reply_to: address, body: "?" });
    await until(() => texts.length === 1);
    await send(await openSender(await connect(b), ANONYMOUS_PRODUCER), { to: address, body: "1.0" });
    await expect.poll(() => texts).toEqual(["0-9-1", "1.0"]);
  });

  it("annotations of modified reach other gateways, also one that starts later", async () => {
    const { queue } = await (await channelOf(await login(b, mode.user))).assertQueue("retries");
    await send(await openSender(await connect(a), queue), { body: "job" });
    const annotate = async (port: number, name: string): Promise<unknown> => {
      const { receiver, deliveries, messages } = await openReceiver(await connect(port), {
        source: queue,
        autoaccept: false,
        credit_window: 0,
      });
      receiver.add_credit(1);
      (await until(() => deliveries[0] ?? false)).modified({ message_annotations: { [name]: true } });
      return messages[0]?.message_annotations;
    };
    await annotate(a, "x-opt-a");
    const route = { "x-exchange": "", "x-routing-key": "retries" };
    expect(await annotate(b, "x-opt-b")).toEqual({ ...route, "x-opt-a": true });
    const late = await bootGateway(mode);
    expect(await annotate(late.port, "x-opt-c")).toEqual({ ...route, "x-opt-a": true, "x-opt-b": true });
    await late.stop();
  });
});

it("a killed gateway frees its client ids and temporary topics", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const [doomed, survivor] = [await startGateway({ env }), await bootGateway({ env })];
  const { target } = await openSender(await connectTo(doomed.port, clientId("billing")), TEMPORARY_TOPIC);
  await doomed.crash();
  const sender = await openSender(await established(connectTo(survivor.port, clientId("billing"))), ANONYMOUS_PRODUCER);
  await expect.poll(() => send(sender, textMessage(target.address, "temporary-topic", "late"))).toBe("rejected");
  await survivor.stop();
});

it("only the holder's own user takes a client id over", async () => {
  const users = JSON.stringify(["ada", "bob"].map(toUser));
  const env = { AMQP_USERS: users, AMQP_PROFILE: "rabbitmq", NATS_URL: (await startNats()).url };
  const [first, second] = [await bootGateway({ env }), await bootGateway({ env })];
  const options = { ...clientId("meter"), properties: { "sole-connection-enforcement-policy": 1 }, password: "secret" };
  const connect = (port: number, username: string) => established(connectTo(port, { ...options, username }));
  const holder = await connect(first.port, "ada");
  for (const { port } of [first, second]) {
    const outcome = await connect(port, "bob").then(
      () => "admitted",
      (error: unknown) => error,
    );
    expect(outcome, "another user's connection").toMatchObject(ID_IN_USE);
  }
  await connect(second.port, "ada");
  await expect.poll(() => holder.error).toMatchObject({ condition: "amqp:resource-locked" });
});

function toUser(name: string): object {
  return { name, password: "secret", permissions: { "/": { read: ".*" } } };
}
