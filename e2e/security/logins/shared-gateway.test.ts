// The NATS logins of a gateway share its queues: their clients see one queue, and NATS still decides what each may do.
import { openBucket, Topology } from "@amqp/topology";
import { connect } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, closing, login, publish } from "../../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { app, consumer, DocumentedNats } from "../../harness/nats/documented-nats.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

const twin = { user: "twin", password: "p" };
let natsServer: DocumentedNats;
let gateway: BootedGateway;
const withTwin = (text: string) => text.replace("users: [", () => "users: [ { user: twin, password: p }");
const open = async (user: typeof app) => await channelOf(await login(gateway.port, user));

beforeAll(async () => {
  natsServer = await DocumentedNats.start();
  await natsServer.edit(withTwin);
  gateway = await bootGateway({ env: { ...natsServer.env, AMQP_PROFILE: "rabbitmq" } });
});
afterAll(releaseAll);

it("keeps the order of messages that two logins requeue, with one lease", async () => {
  const [a, b] = [await open(app), await open(twin)];
  await a.assertQueue("order");
  for (let round = 0; round < 20; round++) {
    for (const text of "01") await publish(a, "", "order", text);
    const held = [await until(() => a.get("order")), await until(() => b.get("order"))] as const;
    b.nack(held[1]);
    await b.checkQueue("order");
    a.nack(held[0]);
    expect(await drain(a, "order")).toEqual(["0", "1"]);
  }
  const nats = await connect({ servers: natsServer.env.NATS_URL as string, user: twin.user, pass: twin.password });
  const topology = await Topology.open(await openBucket(nats, { provision: false }), { root: "amqp", lost() {} });
  expect(topology.gateways().size).toBe(1);
  await topology.close();
  await nats.close();
});

it("confirms exactly a length limit's worth of two logins' publishes", async () => {
  const channels = [await open(app), await open(twin)] as const;
  await channels[0].assertQueue("limited", { maxLength: 10, overflow: "reject-publish" });
  const publishes = channels.flatMap((channel) =>
    Array.from({ length: 20 }, () => new Promise((done) => channel.sendToQueue("limited", Buffer.from("m"), {}, done))),
  );
  expect((await Promise.all(publishes)).filter((error) => error === null)).toHaveLength(10);
});

it("decides the right to read a queue without a consumer, although NATS reports no missing receiver", async () => {
  const nats = await connect({ servers: natsServer.env.NATS_URL as string, user: twin.user, pass: twin.password });
  nats.subscribe(">", { callback: () => undefined });
  await nats.flush();
  for (const queue of ["invoices", "secret"]) await (await open(twin)).assertQueue(queue);
  expect(await (await open(consumer)).get("invoices")).toBe(false);
  await expect((await open(consumer)).get("secret")).rejects.toThrow("403");
  await nats.close();
});

it("disconnects a subscriber whose login may no longer read the queue", async () => {
  await (await open(app)).assertQueue("invoices");
  const connection = await login(gateway.port, consumer);
  await (await channelOf(connection)).consume("invoices", () => undefined);
  const closed = closing(connection);
  await natsServer.edit((text) => withTwin(text).replaceAll("MSG.NEXT.AMQP.invoices", "MSG.NEXT.AMQP.another"));
  expect(await closed).toMatchObject({ code: 320, message: expect.stringContaining("does not permit") });
});
