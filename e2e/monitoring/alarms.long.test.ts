// Stalled queues, late messages and unavailable streams are named by a warning and a metric, for as long as they last.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { readStream } from "../harness/amqplib/read-stream.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { opsPort, scrape } from "../harness/gateways/ops.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { burst, channelOn, server } from "../harness/sites/site.ts";
import { expectReported, openOverview, withoutTools } from "./reported.ts";

const STREAM = { arguments: { "x-queue-type": "stream" } };
const ALARM = /^amqp_(queue_stalled|due_message_late|stream_unavailable)/;

it("names every stalled queue, late message and unavailable stream, and nothing else", async () => {
  const nats = await server("");
  const tap = await NatsTap.start(nats.port);
  const entities = entityFile([{ Name: "jobs" }]);
  const env = { NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq", AMQP_SERVICEBUS_CONFIG: entities };
  const gateway = await startGateway({ env, args: ["--ops-port", "0", "--management-port", "0"] });
  onTestFinished(() => gateway.stop());
  const alarms = async () => [...(await scrape(opsPort(gateway))).keys()].filter((name) => ALARM.test(name)).sort();
  const channel = await channelOn(gateway);
  await channel.assertQueue("stuck", { arguments: { "x-queue-type": "quorum" } });
  for (const queue of ["idle", "no-credit", "no-consumer"]) await channel.assertQueue(queue);
  for (const queue of ["log", "silent"]) await channel.assertQueue(queue, STREAM);
  await channel.assertQueue("full", { maxLength: 1, overflow: "reject-publish" });
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue("full", "later", "");
  await new ServiceBusAdministrationClient(connectionString(gateway.port)).createTopic("events");
  await burst(channel, "silent", 1, 1);
  const native = await connectNats({ servers: nats.url });
  onTestFinished(() => native.close());
  const { streams } = await jetstreamManager(native);
  const [log, silent] = [await streams.find("amqp-q._.log.*"), await streams.find("amqp-q._.silent.*")];

  tap.hold(new RegExp(`MSG\\.NEXT\\.(AMQP\\.stuck|${log}|AMQP_SB\\.(jobs|\\$due))|STREAM\\.INFO\\.${silent}`));
  await channel.prefetch(1);
  for (const queue of ["stuck", "no-credit", "no-consumer", "log"]) await burst(channel, queue, 2, 1);
  for (const queue of ["stuck", "idle", "no-credit"]) await channel.consume(queue, () => undefined);
  await readStream(channel, "log", "first");
  await readStream(channel, "silent", "first");
  await burst(channel, "full", 1, 1);
  channel.publish("later", "", Buffer.from("m"), { headers: { "x-delay": 1 } });
  const client = connect(connectionString(gateway.port));
  await client.createSender("jobs").sendMessages({ body: "m" });
  const receiving = client.createReceiver("jobs").receiveMessages(1, { maxWaitTimeInMs: 600_000 });
  // By then the pull that was sent before the hold has expired.
  await client.createSender("events").scheduleMessages({ body: "m" }, new Date(Date.now() + 4_000));

  await expect
    .poll(alarms, { interval: 500 })
    .toEqual([
      'amqp_due_message_late{entity="events"}',
      'amqp_due_message_late{vhost="/",queue="full"}',
      'amqp_queue_stalled{entity="jobs"}',
      'amqp_queue_stalled{vhost="/",queue="log"}',
      'amqp_queue_stalled{vhost="/",queue="silent"}',
      'amqp_queue_stalled{vhost="/",queue="stuck"}',
      `amqp_stream_unavailable{stream="${silent}"}`,
    ]);
  const warning = (text: string, fields: object) =>
    expect.objectContaining({ level: "warn", msg: expect.stringContaining(text), ...fields });
  expect(gateway.lines).toEqual(
    expect.arrayContaining([
      warning("a queue is stalled", { vhost: "/", queue: "stuck" }),
      warning("a due message is more than 30 s late", { entity: "events" }),
      warning("a stream does not answer", { stream: silent }),
    ]),
  );

  if (withoutTools === undefined)
    await expectReported(gateway, nats.url, await openOverview(gateway, "guest", "guest"), [
      ["queue-stalled", "queue stuck in vhost /", "AmqpQueueStalled"],
      ["due-message-late", "entity events", "AmqpDueMessageLate"],
      ["stream-unavailable", `${silent}`, "AmqpStreamUnavailable"],
    ]);

  tap.release();
  await channel.purgeQueue("full");
  await receiving;
  await expect.poll(alarms, { interval: 500 }).toEqual([]);
  await client.close();
});
