// Acts of a neighbour in NATS that need a backlog of a particular shape.
import { encodeMessage } from "@amqp/codec10";
import { headers } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { openNats } from "../../harness/nats/client.ts";
import { until } from "../../harness/patience.ts";
import { openBusGateway } from "../../harness/servicebus/bus-gateway.ts";
import { connect, connectionString, entityFile, receiveOne } from "../../harness/servicebus/namespace.ts";
import { burst, channelOn, consume, gateway, logOf, server } from "../../harness/sites/site.ts";

async function open(settings: Record<string, string> = {}) {
  const { url } = await server("");
  const env = { NATS_URL: url, AMQP_PROFILE: "rabbitmq", ...settings };
  const booted = await gateway(env);
  const neighbour = await openNats(url);
  onTestFinished(() => neighbour.close());
  return { env, booted, neighbour, channel: await channelOn(booted) };
}

it.for(["amqp.orders.*", "amqp.*.*", "amqp.*x.y"])(
  "removes only the message that was published on %s",
  async (subject) => {
    const { booted, neighbour, channel } = await open();
    await channel.assertExchange("orders", "topic");
    await channel.assertQueue("work");
    await channel.bindQueue("work", "orders", "created");
    for (let count = 0; count < 100; count++) channel.publish("orders", "created", Buffer.from("order"));
    await channel.waitForConfirms();
    const { seq } = await neighbour.stream.publish(subject);
    await until(async () => (await neighbour.manager.streams.getMessage("AMQP", { seq })) === null);
    expect(await drain(channel, "work")).toHaveLength(100);
    expect(logOf(booted)).not.toContain("refused a purge");
  },
);

it("removes a subject transform, which would store confirmed messages where no queue reads them", async () => {
  const { env, booted, neighbour, channel } = await open();
  await channel.assertQueue("work");
  await booted.stop();
  await neighbour.manager.streams.update("AMQP", { subject_transform: { src: "amqp.>", dest: "moved.>" } });
  const next = await channelOn(await gateway(env));
  expect(await burst(next, "work", 1, 1)).toBe(1);
  expect(await drain(next, "work")).toHaveLength(1);
});

it("passes the messages of a purged subject with few requests", async () => {
  const { neighbour, channel } = await open();
  await channel.assertExchange("logs", "direct");
  for (const queue of ["alerts", "audit"]) await channel.assertQueue(queue);
  for (const key of ["debug", "error"]) await channel.bindQueue("alerts", "logs", key);
  await burst(channel, "audit", 1, 1);
  for (let count = 0; count < 500; count++) {
    channel.publish("logs", "debug", Buffer.from("debug"));
    channel.sendToQueue("audit", Buffer.from("audit"));
  }
  channel.publish("logs", "error", Buffer.from("error"));
  expect((await channel.checkQueue("alerts")).messageCount).toBe(501);
  // These push the listed messages out of the gateway's memory. It reads large bodies only for a queue that keeps up.
  await channel.assertQueue("live");
  await channel.consume("live", () => undefined, { noAck: true });
  for (let round = 0; round < 40; round++) await burst(channel, "live", 10, 100_000);
  await channel.checkQueue("audit");
  await channel.checkQueue("alerts");
  await neighbour.manager.streams.purge("AMQP", { filter: "amqp.logs.debug" });
  const reads = neighbour.nats.subscribe("$JS.API.STREAM.MSG.GET.AMQP", { callback: () => undefined });
  await neighbour.nats.flush();
  await consume(channel, "alerts", 1, ({ content }) => expect(`${content}`).toBe("error"));
  expect(reads.getReceived()).toBeLessThan(250);
});

it("names a purge of the bucket, and keeps the messages of the lost queues", async () => {
  const { env, booted, neighbour, channel } = await open();
  await channel.assertQueue("work");
  await burst(channel, "work", 10, 1);
  await neighbour.manager.streams.purge("KV_amqp");
  await until(() =>
    booted.lines.some(({ level, msg }) => level === "warn" && msg.includes("the bucket amqp was purged")),
  );
  await booted.stop();
  expect(logOf(await gateway(env))).toContain("the removal of consumed messages is paused");
  const { state } = await neighbour.manager.streams.info("AMQP", { subjects_filter: "amqp._.work" });
  expect(state.subjects).toEqual({ "amqp._.work": 10 });
});

it("neither repeats nor shows the completed Service Bus messages that a mirror has kept", async () => {
  const entities = entityFile([{ Name: "jobs", Properties: { RequiresSession: true } }]);
  const { booted, neighbour } = await open({ AMQP_SERVICEBUS_CONFIG: entities });
  await neighbour.manager.streams.add({ name: "COPY", mirror: { name: "AMQP_SB" } });
  const client = connect(connectionString(booted.port));
  const sender = client.createSender("jobs");
  for (let round = 1; round <= 10; round++) {
    const sessionId = `${round}`;
    await sender.sendMessages(Array.from({ length: 30 }, (_, body) => ({ body, sessionId })));
    await until(async () => (await neighbour.manager.streams.info("COPY")).state.messages >= round * 30);
    const first = await client.acceptSession("jobs", sessionId);
    for (let count = 0; count < 30; count++) {
      const message = await receiveOne(first);
      if (count >= 10) await first.completeMessage(message);
    }
    await first.close();
    await sender.sendMessages({ body: "last", sessionId });
    const second = await client.acceptSession("jobs", sessionId, { receiveMode: "receiveAndDelete" });
    const left = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, "last"];
    expect((await second.peekMessages(50)).map(({ body }) => body)).toEqual(left);
    expect((await second.receiveMessages(left.length)).map(({ body }) => body)).toEqual(left);
  }
});

it("keeps the markers of Service Bus namespaces beside a foreign one with a wildcard", async () => {
  const { url } = await server("");
  const first = await openBusGateway(url, [{ Name: "jobs" }]);
  const neighbour = await openNats(url);
  onTestFinished(() => neighbour.close());
  await neighbour.stream.publish("amqp-sb.$namespace.*");
  await first.close();
  const filters: string[] = [];
  neighbour.nats.subscribe("$JS.API.STREAM.PURGE.AMQP_SB", {
    callback: (_, request) => void filters.push(request.string()),
  });
  await neighbour.nats.flush();
  await openBusGateway(url, [{ Name: "jobs" }]);
  await neighbour.nats.flush();
  expect(filters.join()).not.toContain("*");
});

it("gives a foreign Service Bus message an id, without which the SDK cannot settle it", async () => {
  const { booted, neighbour } = await open({ AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }]) });
  for (const body of ["no AMQP", encodeMessage({ body: Buffer.from("no id") })])
    await neighbour.stream.publish("amqp-sb.jobs.m.active", body);
  const receiver = connect(connectionString(booted.port)).createReceiver("jobs");
  const ids = (await receiver.peekMessages(2)).map(({ messageId }) => messageId);
  expect.soft(new Set(ids).size).toBe(2);
  for (const id of ids) {
    const message = await receiveOne(receiver);
    expect(message.messageId).toBe(id);
    await receiver.completeMessage(message);
  }
});

it.for([
  ["amqp-sb.received.m.active", "sub"],
  ["amqp-sb.jobs.m.active", "sub"],
  ["amqp-sb.other", "all"],
  ["amqp-d._.due", "sub"],
  ["amqp-d._.at.*", "sub"],
  ["amqp-d._.other", "all"],
] as const)("names a foreign rollup on %s of %s", async ([subject, scope]) => {
  const entities = entityFile([{ Name: "jobs" }, { Name: "received" }]);
  const { booted, neighbour, channel } = await open({ AMQP_SERVICEBUS_CONFIG: entities });
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "topic" } });
  channel.publish("later", "key", Buffer.from("x"), { headers: { "x-delay": 3_600_000 } });
  await channel.waitForConfirms();
  const rollup = headers();
  rollup.set("Nats-Rollup", scope);
  await neighbour.stream.publish(subject, "foreign", { headers: rollup });
  const client = connect(connectionString(booted.port));
  if (subject.includes("received"))
    await receiveOne(client.createReceiver("received", { receiveMode: "receiveAndDelete" }));
  await expect
    .poll(() => booted.lines.filter(({ msg }) => msg.includes("Nats-Rollup")))
    .toMatchObject([{ level: "warn", subject }]);
});
