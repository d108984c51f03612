// Health checks and metrics of a real gateway, while real clients do what is counted.

import type { ServiceBusReceivedMessage } from "@azure/service-bus";
import { connect as connectTo } from "amqplib";
import { afterAll, describe, expect, it } from "vitest";
import { freePort } from "../harness/free-ports.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { ask, of, opsPort, scrape } from "../harness/gateways/ops.ts";
import { openNats } from "../harness/nats/client.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo as connect10, openReceiver, openSender, send } from "../harness/rhea/links.ts";
import { connectionString, connect as connectServiceBus, entityFile } from "../harness/servicebus/namespace.ts";

afterAll(releaseAll);

const MESSAGES = "amqp_global_messages_";

/** One message each way that is counted by itself. */
async function useEachWay(gateway: Gateway): Promise<void> {
  const connection = await connectTo(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("q");
  await channel.assertExchange("nowhere", "topic");
  for (const body of ["a", "b", "c", "d"]) channel.sendToQueue("q", Buffer.from(body));
  channel.publish("nowhere", "k", Buffer.from("dropped"));
  channel.publish("nowhere", "k", Buffer.from("returned"), { mandatory: true });
  await channel.waitForConfirms();
  const got = await channel.get("q");
  if (got === false) throw new Error("there are four messages");
  channel.nack(got);
  const redelivered = await channel.get("q");
  if (redelivered === false) throw new Error("it was requeued");
  channel.ack(redelivered);
  await channel.get("q", { noAck: true });
  const consumed = new Promise<void>((resolve) => {
    let left = 2;
    void channel.consume("q", (message) => {
      if (message !== null) channel.ack(message);
      if (--left === 0) resolve();
    });
  });
  await consumed;
  await channel.get("q");
  await connection.close();
}

describe("the ops listener", () => {
  it("counts what clients do, under RabbitMQ's names too, and keeps the totals when they have gone", async () => {
    const gateway = await startGateway({ args: ["--ops-port", "0"] });
    const port = opsPort(gateway);
    await useEachWay(gateway);
    const expected = {
      received: 6,
      received_confirm: 6,
      confirmed: 6,
      routed: 4,
      unroutable_dropped: 1,
      unroutable_returned: 1,
      delivered: 5,
      delivered_get_manual_ack: 2,
      delivered_get_auto_ack: 1,
      delivered_consume_manual_ack: 2,
      get_empty: 1,
      redelivered: 1,
      acknowledged: 3,
    };
    // The connection ends a moment after its client was answered.
    const leader = 'amqp_topology_leader{vhost="/",stream="AMQP"}';
    const now = async (): Promise<readonly unknown[]> => {
      const found = await scrape(port);
      const gauges = ["amqp_connections", "amqp_channels", "amqp_consumers", "amqp_ready", leader];
      return gauges.map((name) => found.get(name));
    };
    await expect.poll(now).toEqual([0, 0, 0, 1, 1]);
    const samples = await scrape(port);
    expect(of(samples, MESSAGES, "amqp091")).toEqual(expected);
    expect(samples.get("amqp_connections_opened_total")).toBe(1);
    expect(samples.get("amqp_nats_publish_ack_seconds_count")).toBeGreaterThan(0);
    expect(samples.get("amqp_nats_api_seconds_count")).toBeGreaterThan(0);
    expect(of(await scrape(port, "?prefix=rabbitmq"), "rabbitmq_global_messages_", "amqp091")).toEqual(expected);
    expect(await ask(port, "/metrics?prefix=no-name")).toMatchObject({ status: 400 });
    expect(await ask(port, "/")).toMatchObject({ status: 404 });
    expect((await fetch(`http://127.0.0.1:${port}/metrics`, { method: "POST" })).status).toBe(405);

    const connection = await connect10(gateway.port);
    const { messages } = await openReceiver(connection, { source: "/queues/q", credit_window: 10 });
    const sender = await openSender(connection, "/queues/q");
    await send(sender, { body: "e" });
    await expect.poll(() => messages.length).toBe(1);
    const open = await scrape(port);
    expect(open.get("amqp_sessions")).toBe(1);
    expect(open.get("amqp_links")).toBe(2);
    expect(open.get('amqp_global_publishers{protocol="amqp10"}')).toBe(1);
    expect(open.get('amqp_global_consumers{protocol="amqp10"}')).toBe(1);
    await expect
      .poll(async () => of(await scrape(port), MESSAGES, "amqp10"))
      .toEqual({
        received: 1,
        received_confirm: 1,
        confirmed: 1,
        routed: 1,
        delivered: 1,
        delivered_consume_manual_ack: 1,
        acknowledged: 1,
      });
    connection.close();
    await expect
      .poll(async () => {
        const closed = await scrape(port);
        return ["connections", "sessions", "links", "consumers"].map((name) => closed.get(`amqp_${name}`));
      })
      .toEqual([0, 0, 0, 0]);
    await gateway.stop();
  });

  it("says that it starts, that it is ready, and what keeps it from serving", async () => {
    const nats = await startNats();
    const port = await freePort();
    process.kill(nats.pid, "SIGSTOP");
    const starting = startGateway({ env: { NATS_URL: nats.url }, args: ["--ops-port", `${port}`] });
    const state = async () => await ask(port, "/readyz").catch(() => undefined);
    await expect.poll(state).toEqual({ status: 503, text: "the gateway is starting\n" });
    expect(await ask(port, "/healthz")).toEqual({ status: 200, text: "ok\n" });
    expect((await scrape(port)).get("amqp_ready")).toBe(0);
    process.kill(nats.pid, "SIGCONT");
    const gateway = await starting;
    await expect.poll(state).toEqual({ status: 200, text: "ready\n" });

    await nats.kill();
    await expect.poll(state).toEqual({ status: 503, text: "NATS is disconnected\n" });
    expect((await scrape(port)).get("amqp_ready")).toBe(0);
    expect(await ask(port, "/healthz")).toMatchObject({ status: 200 });
    await nats.restart();
    await expect.poll(state).toEqual({ status: 200, text: "ready\n" });
    await gateway.stop();
    await nats.stop();
  });

  it("tells what entities of Service Bus hold, and how large their stream is", async () => {
    const Topics = [{ Name: "events", Subscriptions: [{ Name: "all" }] }];
    const env = { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "queue.1" }], Topics) };
    const gateway = await startGateway({ env, args: ["--workers", "2", "--ops-port", "0"] });
    const client = connectServiceBus(connectionString(gateway.port));
    const sender = client.createSender("queue.1");
    await sender.sendMessages([{ body: 1 }, { body: 2 }, { body: 3 }]);
    await sender.scheduleMessages({ body: 4 }, new Date(Date.now() + 3_600_000));
    await client.createSender("events").sendMessages({ body: 5 });
    const receiver = client.createReceiver("queue.1");
    const [message] = await receiver.receiveMessages(1);
    await receiver.deadLetterMessage(message as ServiceBusReceivedMessage);

    const natsClient = await openNats(gateway.natsUrl);
    await natsClient.manager.streams.update("AMQP_SB", { max_bytes: 1_000_000 });
    await natsClient.close();
    const samples = await scrape(opsPort(gateway), "/per-object");
    const held = (state: string, entity: string) =>
      samples.get(`amqp_servicebus_${state}_messages{entity="${entity}"}`);
    expect(["active", "scheduled", "deadlettered"].map((state) => held(state, "queue.1"))).toEqual([2, 1, 1]);
    expect(held("active", "events/Subscriptions/all")).toBe(1);
    const stream = '{vhost="/",stream="AMQP_SB"}';
    expect(samples.get(`amqp_stream_bytes${stream}`)).toBeGreaterThan(0);
    expect(samples.get(`amqp_stream_max_bytes${stream}`)).toBe(1_000_000);
    expect(samples.has(`amqp_topology_leader${stream}`)).toBe(false);
    await gateway.stop();
  });

  it("sums over the workers, and says which one is missing", async () => {
    const gateway = await startGateway({ args: ["--workers", "2", "--ops-port", "0"] });
    const port = opsPort(gateway);
    const connections = [];
    for (let n = 0; n < 4; n++) connections.push(await connectTo(gateway.url));
    const channels = await Promise.all(connections.map((connection) => connection.createConfirmChannel()));
    for (const channel of channels) {
      await channel.assertQueue("q");
      channel.sendToQueue("q", Buffer.from("m"));
      await channel.waitForConfirms();
    }
    const [first] = channels;
    await first?.get("q");
    const samples = await scrape(port);
    expect(samples.get("amqp_workers")).toBe(2);
    expect(samples.get("amqp_connections")).toBe(4);
    expect(samples.get("amqp_channels")).toBe(4);
    expect(of(samples, MESSAGES, "amqp091")).toMatchObject({ received: 4, confirmed: 4, routed: 4, delivered: 1 });
    // Both see the same stream and queues: one of them reports them.
    expect(samples.get('amqp_topology_leader{vhost="/",stream="AMQP"}')).toBe(1);
    expect(samples.get('amqp_stream_messages{vhost="/",stream="AMQP"}')).toBe(4);
    expect(samples.get("amqp_queues")).toBe(1);
    expect(samples.get("amqp_queue_messages_ready")).toBe(3);
    expect(samples.get("amqp_queue_messages_unacked")).toBe(1);
    const each = await scrape(port, "/per-object?prefix=rabbitmq");
    expect(each.get('rabbitmq_queue_messages_ready{vhost="/",queue="q"}')).toBe(3);
    expect(each.get("rabbitmq_connections")).toBe(4);
    await Promise.all(connections.map((connection) => connection.close()));

    expect(await ask(port, "/readyz")).toEqual({ status: 200, text: "ready\n" });
    const worker = gateway.lines.find(({ msg }) => msg === "worker 2 serves");
    process.kill(Number(worker?.pid), "SIGSTOP");
    const missing = { status: 503, text: "worker 2 does not answer: it may be restarting\n" };
    expect(await ask(port, "/readyz")).toEqual(missing);
    process.kill(Number(worker?.pid), "SIGCONT");
    await expect.poll(() => ask(port, "/readyz")).toEqual({ status: 200, text: "ready\n" });
    await gateway.stop();
  });
});
