// Limits that an operator sets on the streams or the account never cost an accepted message.
import type { ServiceBusReceivedMessage } from "@azure/service-bus";
import { jetstreamManager } from "@nats-io/jetstream";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { app, DocumentedNats } from "../harness/nats/documented-nats.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { openSite, orders, untilLogged } from "../harness/sites/restricted.ts";

const serviceBus = (): Record<string, string> => ({
  AMQP_SERVICEBUS_CONFIG: entityFile([
    { Name: "jobs" },
    { Name: "once", Properties: { RequiresDuplicateDetection: true } },
  ]),
});
const LARGE = Array.from({ length: 10 }, (_, i) => `${i}`.repeat(20_000));

it.each([
  ["before the start", { max_bytes: 1_048_576 }],
  ["while gateways run", { max_bytes: 1_048_576 }],
  ["while gateways run", { max_msgs: 30 }],
])("delivers every Service Bus message that two gateways accept under a limit set %s: %o", async (when, limit) => {
  const site = await openSite();
  const bootTwo = async () => [await site.boot(serviceBus()), await site.boot(serviceBus())] as const;
  let gateways = await bootTwo();
  await site.natsClient.manager.streams.update("AMQP_SB", limit);
  if (when === "before the start") {
    for (const gateway of gateways) await gateway.stop();
    gateways = await bootTwo();
  } else for (const gateway of gateways) await untilLogged(gateway, /AMQP_SB.*max_bytes or max_msgs/);
  const client = connect(connectionString(gateways[0].port));
  const [one, other] = [client.createSender("jobs"), connect(connectionString(gateways[1].port)).createSender("jobs")];
  const accepted: string[] = [];
  const errors = new Set<unknown>();
  const send = async (i: number): Promise<void> => {
    const [sender, message] = [i % 2 === 0 ? one : other, { messageId: `m${i}`, body: Buffer.alloc(100_000) }];
    const more = { messageId: `n${i}`, body: "" };
    if (i % 5 === 0) await sender.scheduleMessages(message, new Date(Date.now() + 500));
    else await sender.sendMessages(i % 5 === 1 ? [message, more] : message);
    accepted.push(message.messageId, ...(i % 5 === 1 ? [more.messageId] : []));
  };
  await send(50);
  await Promise.all(Array.from({ length: 50 }, (_, i) => send(i).catch((error) => errors.add(error.code))));
  expect([...errors]).toEqual(["QuotaExceeded"]);
  expect(accepted.length).toBeGreaterThan(3);

  // Dead-lettering writes a copy, for which a full stream has to have room.
  const [receiver, dead] = [
    client.createReceiver("jobs"),
    client.createReceiver("jobs", { subQueueType: "deadLetter" }),
  ];
  const received: unknown[] = [];
  for (const _ of accepted) {
    await receiver.deadLetterMessage((await receiver.receiveMessages(1))[0] as ServiceBusReceivedMessage);
    const [message] = (await dead.receiveMessages(1)) as [ServiceBusReceivedMessage];
    received.push(message.messageId);
    await dead.completeMessage(message);
  }
  expect(received.sort()).toEqual(accepted.sort());
  await send(2);
});

it("detects Service Bus duplicates in a limited stream", async () => {
  const site = await openSite();
  const gateway = await site.boot(serviceBus());
  await site.natsClient.manager.streams.update("AMQP_SB", { max_bytes: 1_048_576 });
  await untilLogged(gateway, /AMQP_SB.*max_bytes/);
  const client = connect(connectionString(gateway.port));
  const sender = client.createSender("once");
  for (const messageId of ["a", "a", "b"]) await sender.sendMessages({ messageId, body: "" });
  expect((await client.createReceiver("once").peekMessages(5)).map(({ messageId }) => messageId)).toEqual(["a", "b"]);
});

it("restores settings that would drop messages while it runs", async () => {
  const site = await openSite();
  const gateway = await site.boot(serviceBus());
  const channel = await orders(gateway, ["a"]);
  const before = await site.configs();
  const max_age = 3_600_000_000_000;
  await site.natsClient.manager.streams.update("AMQP", { max_age, max_msgs_per_subject: 2, discard: "old" });
  await site.natsClient.manager.streams.update("AMQP_SB", { max_age, max_msgs_per_subject: 2 });
  await site.natsClient.manager.streams.update("KV_amqp", { max_age });
  await expect.poll(site.configs).toEqual(before);
  await untilLogged(gateway, /stream AMQP: max_age.*publishes are refused.*stream AMQP: publishes are accepted again/s);
  for (const text of ["b", "c"]) await publish(channel, "", "orders", text);
  expect(await drain(channel, "orders")).toEqual(["a", "b", "c"]);
});

it("refuses the publishes of a NATS account's logins while it may not restore a setting", async () => {
  const natsServer = await DocumentedNats.start();
  const gateway = await bootGateway({ env: natsServer.env });
  const channel = await channelOf(await login(gateway.port, app));
  await channel.assertQueue("orders");
  await publish(channel, "", "orders", "a");
  // One edit adds the operator, and takes updates from the gateway's login.
  await natsServer.edit((text) =>
    text
      .replace("publish {", 'publish {\ndeny: ["$JS.API.STREAM.UPDATE.*"]')
      .replace("users: [", "users: [ { user: operator, password: p }"),
  );
  const dial = () => natsServer.dial({ user: "operator", pass: "p" });
  await expect.poll(async () => (await dial()).close()).toBeUndefined();
  const operator = await dial();
  const { streams } = await jetstreamManager(operator);
  await streams.update("AMQP", { max_msgs_per_subject: 1 });
  await untilLogged(gateway, /max_msgs_per_subject could not be changed/);
  await expect(publish(channel, "", "orders", "b")).rejects.toThrow("nacked");
  expect(await drain(channel, "orders")).toEqual(["a"]);
  await streams.update("AMQP", { max_msgs_per_subject: -1 });
  await untilLogged(gateway, /publishes are accepted again/);
  await publish(channel, "", "orders", "c");
  await operator.close();
  await gateway.stop();
});

it.each(["new", "old"] as const)(
  "keeps the messages above a lower AMQP_STREAM_MAX_BYTES where discard was %s",
  async (discard) => {
    const site = await openSite();
    const first = await site.boot();
    await orders(first, LARGE);
    await first.stop();
    await site.natsClient.manager.streams.update("AMQP", { discard });
    const gateway = await site.boot({ AMQP_STREAM_MAX_BYTES: "100000" });
    expect(await site.natsClient.messages()).toBe(LARGE.length);
    const channel = await orders(gateway);
    await expect(publish(channel, "", "orders", "more")).rejects.toThrow("nacked");
    expect(await drain(await orders(gateway), "orders")).toEqual(LARGE);
    await untilLogged(gateway, /the stream has room again/);
    await expect.poll(site.natsClient.streamConfig).toMatchObject({ max_bytes: 100_000 });
    await publish(channel, "", "orders", "more");
  },
);

it.each([
  ["AMQP", "deny_purge", 0],
  ["AMQP_SB", "deny_delete", 0],
  ["AMQP", "sealed", 1],
])("reports %s with %s and its remedy, in the log and in check", async (stream, setting, code) => {
  const site = await openSite();
  const gateway = await site.boot(serviceBus());
  await site.natsClient.manager.streams.update(stream, { [setting]: true });
  const line = new RegExp(`stream ${stream}\\b.*restore it with ${setting}: false`);
  expect(await start(["check"], site.env).end).toMatchObject({ code, out: expect.stringMatching(line) });
  await untilLogged(gateway, line);
});

it("asks for as many consumers as the account allows, on all streams", async () => {
  const site = await openSite("{ max_consumers: 2000 }");
  expect(await drain(await orders(await site.boot(serviceBus()), ["a"]), "orders")).toEqual(["a"]);
  expect((await site.configs()).map(({ max_consumers }) => max_consumers)).toEqual([2_000, 2_000, 2_000]);
});
