import { expect, it } from "vitest";
import { channelOf, closing, login } from "../../harness/amqplib/logins.ts";
import { byPriority, consume, drained, mixed, publish, texts } from "../../harness/amqplib/priorities.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { app, consumer, DocumentedNats, publisher } from "../../harness/nats/documented-nats.ts";
import { startNats } from "../../harness/nats/server.ts";
import { Transactor } from "../../harness/transactor.ts";

const QUORUM = { arguments: { "x-queue-type": "quorum" } };
const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const GUEST = { user: "guest", password: "guest" };

it("needs only the queue's NATS permissions, and grants no others", async () => {
  const natsServer = await DocumentedNats.start();
  const { port } = await bootGateway({ env: { ...natsServer.env, ...PROFILE } });
  const admin = await channelOf(await login(port, app));
  await admin.assertExchange("orders", "fanout");
  await admin.assertQueue("invoices", QUORUM);
  await admin.bindQueue("invoices", "orders", "");
  const writer = await channelOf(await login(port, publisher));
  await publish(writer, "k", "1 none 9 7 6 5", "orders");
  await expect(publish(writer, "invoices", "9denied")).rejects.toThrow();
  await expect((await channelOf(await login(port, publisher))).get("invoices")).rejects.toThrow("403");

  const client = await Transactor.connect(port, undefined, consumer);
  const taken = await client.take(await client.receiver("/queues/invoices", 1, true));
  expect(taken.text).toBe("9");
  const allowed = await client.declare();
  const settled = client.settle(taken, allowed, { type: "accepted" });
  expect(await client.discharge(allowed)).toMatchObject({ type: "accepted" });
  await settled;
  const mover = await Transactor.connect(port, undefined, publisher);
  for (const type of ["rejected", "accepted"]) {
    const id = await mover.declare();
    await mover.request("/exchanges/orders/k", { header: { priority: 8 }, body: Buffer.from("8") }, id);
    if (type === "rejected") await mover.request("/queues/invoices", { body: Buffer.from("denied") }, id);
    expect(await mover.discharge(id)).toMatchObject({ type });
  }

  const connection = await login(port, consumer);
  const received = await consume(await channelOf(connection), "invoices", 2);
  await expect.poll(() => texts(received)).toBe("8 7 6 5 none 1");
  const closed = closing(connection);
  await natsServer.edit((text) => text.replaceAll("AMQP.invoices", "AMQP.other"));
  expect((await closed).message).toContain("does not permit");
});

it("keeps a message at the default priority when NATS has no consumer left for its level", async () => {
  const account = "accounts { A { jetstream { max_consumers: 3 }, users: [{ user: a, password: a }] } }";
  const nats = await startNats({ conf: `${account}\nno_auth_user: a` });
  const { port } = await bootGateway({ env: { ...PROFILE, AMQP_CLASSIC_QUEUES: "consumers", NATS_URL: nats.url } });
  const channel = await channelOf(await login(port, GUEST));
  await channel.assertQueue("limited", { maxPriority: 9 });
  await publish(channel, "limited", "none 1 2 3");
  expect(await drained(channel, "limited")).toBe("2 1 none 3");
});

it("hands all levels to the next single active consumer when a gateway on three servers dies", async () => {
  const cluster = await NatsCluster.start();
  const env = { ...PROFILE, NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" };
  const [dying, surviving] = [await startGateway({ env }), await startGateway({ env })];
  const channel = await channelOf(await login(surviving.port, GUEST));
  await channel.assertQueue("single", { arguments: { ...QUORUM.arguments, "x-single-active-consumer": true } });
  await publish(channel, "single", mixed(100).join(" "));
  const held = await consume(await channelOf(await login(dying.port, GUEST)), "single", 25, false);
  const received = await consume(channel, "single", 7);
  await expect.poll(() => held).toHaveLength(25);
  expect(received).toEqual([]);
  process.kill(dying.pid, "SIGKILL");
  await expect.poll(() => texts(received)).toBe(byPriority(mixed(100)).join(" "));
});
