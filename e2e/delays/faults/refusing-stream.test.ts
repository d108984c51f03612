// Delayed messages when their stream refuses them, and while no gateway runs.
import { setTimeout as sleep } from "node:timers/promises";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { declareDelayed, publishDelayed, retryAt, transactor } from "../../harness/delays.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { until } from "../../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../../harness/rhea/links.ts";

const DELAY_MS = 1_000;
const GUEST = { user: "guest", password: "guest" };

it("gives a queue a dead letter once while its delayed copy is refused", async () => {
  const nats = await startNats();
  const natsClient = await connect({ servers: nats.url });
  onTestFinished(() => natsClient.close());
  const { streams } = await jetstreamManager(natsClient);
  const { port, lines } = await bootGateway({ env: { NATS_URL: nats.url, AMQP_PROFILE: "rabbitmq" } });
  const channel = await channelOf(await login(port, GUEST));
  await channel.assertExchange("fork", "fanout");
  await declareDelayed(channel, "later", "fanout");
  await channel.bindExchange("later", "fork", "");
  await channel.assertQueue("source", { deadLetterExchange: "fork" });
  await channel.bindQueue((await channel.assertQueue("beside")).queue, "fork", "");
  await channel.bindQueue((await channel.assertQueue("behind")).queue, "later", "");
  // The first delayed message corrects the settings of the stream.
  await publishDelayed(channel, "later", "first", 1);
  await until(() => channel.get("behind"));
  await streams.update("AMQP_DELAY", { max_msg_size: 1 });
  channel.sendToQueue("source", Buffer.from("m"), { headers: { "x-delay": 1 } });
  channel.reject(await until(() => channel.get("source")), false);
  await until(() => lines.some(({ msg }) => msg.startsWith("a dead letter was not stored")));
  await streams.update("AMQP_DELAY", { max_msg_size: -1 });
  await until(() => channel.get("behind"));
  expect(await drain(channel, "beside")).toEqual(["m"]);
});

it("delivers what fell due while no gateway ran, and refuses delays without the profile", async () => {
  const { url } = await startNats();
  const env = { NATS_URL: url, AMQP_PROFILE: "rabbitmq" };
  const first = await bootGateway({ env });
  await (await channelOf(await login(first.port, GUEST))).assertQueue("q");
  const delayed = { body: "m", message_annotations: { "x-opt-delivery-delay": 2 * DELAY_MS } };
  expect(await send(await openSender(await connectTo(first.port), "q"), delayed)).toBe("accepted");
  await first.stop();

  const plain = await bootGateway({ env: { NATS_URL: url, AMQP_PROFILE: "hip" } });
  const connection = await connectTo(plain.port);
  expect(connection.offered_capabilities).not.toContain("DELAYED_DELIVERY");
  await (await channelOf(await login(plain.port, GUEST))).assertQueue("plain");
  const sender = await openSender(connection, "plain");
  expect([await send(sender, delayed), await send(sender, { body: "now" })]).toEqual(["rejected", "accepted"]);
  const client = await transactor(plain.port);
  const link = await client.receiver("plain", 10);
  (await client.take(link)).delivery.settle({ type: "modified", messageAnnotations: retryAt(Date.now() + 60_000) });
  expect(await client.ended(link)).toMatchObject({ condition: "amqp:not-implemented" });
  expect((await client.take(await client.receiver("plain", 1))).deliveryCount).toBe(0);
  await sleep(2 * DELAY_MS);
  await plain.stop();

  const { texts } = await openReceiver(await connectTo((await bootGateway({ env })).port), "q");
  await expect.poll(() => texts).toEqual(["m"]);
});
