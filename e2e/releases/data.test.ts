/** A data directory that a release wrote opens with every message. contents.ts shows how it was written. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ServiceBusReceivedMessage, ServiceBusReceiver } from "@azure/service-bus";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { nkeyAuthenticator } from "@nats-io/nats-core";
import { connect as connectNats } from "@nats-io/transport-node";
import amqp, { type GetMessage } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { drainMessages, drain as drainTexts } from "../harness/amqplib/drain.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { BIN } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { isLongRun } from "../harness/long-run.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { FOLDER, RELEASES, withArchive } from "../harness/releases.ts";
import { consumerOf } from "../harness/rhea/jms.ts";
import { openReceiver } from "../harness/rhea/links.ts";
import { connect, connectionString, receiveOne } from "../harness/servicebus/namespace.ts";
import { checkpointEnv } from "./checkpoint-contents.ts";
import { LARGE_BODY, PROPERTIES, SCHEDULED_TIME, serviceBusEnv, serviceBusMessage } from "./contents.ts";
import { handoverEnv, MUTES } from "./handover-contents.ts";
import { connectJms, sendCities, subscribeDurably } from "./jms-contents.ts";
import { NATS_ENV, PATTERN_MUTE } from "./nats-contents.ts";
import { PLACES } from "./places.ts";
import { PROFILE_ENV, urlOf, VHOSTS } from "./profile-contents.ts";

function unpack(release: string, archive = "data.tar.gz"): string {
  const folder = temporaryFolder("amqp-release");
  execFileSync("tar", ["-xzf", join(FOLDER, release, archive), "--no-same-owner", "-C", folder]);
  return folder;
}

function openCopy(release: string, env: Record<string, string>, archive?: string): Promise<BootedGateway> {
  return PLACES["on the embedded server"](unpack(release, archive), env);
}

/**
 * The gate opens every release on the embedded server. In the other places it opens only the oldest
 * release with Service Bus, which passes through the most migrations.
 */
const IN_EACH_PLACE = isLongRun ? RELEASES : ["a595f2e"];

function inEachPlace(releases: readonly string[]) {
  return Object.entries(PLACES).flatMap(([place, open]) =>
    releases
      .filter((release) => place === "on the embedded server" || IN_EACH_PLACE.includes(release))
      .map((release) => [release, place, open] as const),
  );
}

it.for(inEachPlace(RELEASES))("opens the queues of release %s %s", async ([release, , open], context) => {
  const client = await amqp.connect((await open(unpack(release), {}, context, release)).url);
  const channel = await client.createConfirmChannel();
  const drain = async (queue: string, count: number): Promise<GetMessage[]> => {
    const messages: GetMessage[] = [];
    const take = async (): Promise<number> => {
      const message = await channel.get(queue, { noAck: true });
      return message === false ? messages.length : messages.push(message);
    };
    await expect.poll(take, { message: queue }).toBe(count);
    expect(await take(), queue).toBe(count);
    for (const { properties } of messages) expect(properties).toEqual(PROPERTIES);
    return messages;
  };
  // A new message shows that the bindings still route.
  channel.publish("orders", "eu.4", Buffer.from("order 4"), PROPERTIES);
  await channel.waitForConfirms();
  const expected = { backlog: [1, 2, 3, 4], late: [2, 3, 4], unbound: [1, 2], purged: [3, 4], consumed: [1, 3, 4] };
  for (const [queue, numbers] of Object.entries(expected)) {
    const messages = await drain(queue, numbers.length);
    expect(
      messages.map(({ fields, content }) => [fields.exchange, fields.routingKey, `${content}`]),
      queue,
    ).toEqual(numbers.map((number) => ["orders", `eu.${number}`, `order ${number}`]));
    if (queue === "consumed") expect(messages[0]?.fields.redelivered).toBe(true);
  }
  expect((await drain("sizes", 2)).map(({ content }) => content.toString("hex"))).toEqual([
    "",
    LARGE_BODY.toString("hex"),
  ]);
  await client.close();
});

/** Receives and completes the named messages, and expects no others. */
async function expectMessages(
  receiver: ServiceBusReceiver,
  names: readonly string[],
): Promise<ServiceBusReceivedMessage[]> {
  const messages: ServiceBusReceivedMessage[] = [];
  const peeked = await receiver.peekMessages(10);
  expect(peeked.map(({ messageId }) => messageId).sort()).toEqual(names.toSorted());
  for (const _ of names) messages.push(...(await receiver.receiveMessages(1)));
  expect(messages).toMatchObject(names.map(serviceBusMessage));
  for (const message of messages) await receiver.completeMessage(message);
  return messages;
}

const WITH_SERVICE_BUS = RELEASES.filter((release) => release !== "9eef273");

/** A gateway with `AMQP_AUTH=nats` refuses to serve Service Bus. */
const ENTITY_CASES = inEachPlace(WITH_SERVICE_BUS).filter(([, place]) => !place.includes("AMQP_AUTH"));

it.for(ENTITY_CASES)("opens the Service Bus entities of release %s %s", async ([release, , open], context) => {
  const address = connectionString((await open(unpack(release), serviceBusEnv(), context, release)).port);
  const client = connect(address);
  // A separate client, because a client continues to peek where it stopped.
  const jobs = connect(address).createReceiver("jobs");
  const deferred = (await jobs.peekMessages(10)).flatMap(({ state, sequenceNumber }) =>
    state === "deferred" && sequenceNumber ? [sequenceNumber] : [],
  );
  const received = await jobs.receiveDeferredMessages(deferred);
  expect(received).toMatchObject([serviceBusMessage("deferred")]);
  for (const message of received) await jobs.completeMessage(message);
  const [abandoned, waiting] = await expectMessages(client.createReceiver("jobs"), ["abandoned", "waiting"]);
  expect(abandoned?.deliveryCount).toBe((waiting?.deliveryCount ?? 0) + 1);

  const dead = await expectMessages(client.createReceiver("jobs", { subQueueType: "deadLetter" }), ["dead"]);
  expect(dead).toMatchObject([{ deadLetterReason: "invalid", deadLetterErrorDescription: "no address" }]);
  expect(await client.createReceiver("reminders").peekMessages(10)).toMatchObject([
    { ...serviceBusMessage("scheduled"), state: "scheduled", scheduledEnqueueTimeUtc: SCHEDULED_TIME },
  ]);

  const session = await client.acceptSession("carts", "ada");
  expect(await session.getSessionState()).toEqual({ step: 2 });
  await expectMessages(session, ["first", "second"]);
  await expectMessages(client.createReceiver("events", "audit"), ["first", "second"]);
  await expectMessages(client.createReceiver("events", "billing"), ["second"]);
});

/** Format 5 has the manifest, consumers in memory, JMS entities and a remembered profile. */
const SINCE_FORMAT_5 = WITH_SERVICE_BUS.filter((release) => !["a595f2e", "01c2e43a", "fc185288"].includes(release));

it.each(SINCE_FORMAT_5)("opens the JMS entities of release %s", async (release) => {
  const connection = await connectJms((await openCopy(release, serviceBusEnv())).port);
  // New messages show that the subscription still has its selector.
  await sendCities(connection, "prices", "topic");
  await sendCities(connection, "prices", "topic");
  const subscription = await subscribeDurably(connection, 10);
  await expect.poll(() => subscription.texts).toEqual(["Bern", "Bern", "Bern"]);
  const queue = await openReceiver(connection, consumerOf("invoices", "queue"));
  await expect.poll(() => queue.texts).toEqual(["Bern", "Basel"]);
});

const SINCE_FORMAT_8 = withArchive("checkpoints.tar.gz");

it.each(SINCE_FORMAT_8)("opens the quorum checkpoints, former TTLs and last uses of release %s", async (release) => {
  const { url, port } = await openCopy(release, checkpointEnv(), "checkpoints.tar.gz");
  const client = await amqp.connect(url);
  expect(await drainTexts(await client.createChannel(), "work")).toEqual(["1", "3"]);
  await client.close();
  const receiver = connect(connectionString(port)).createReceiver("used");
  expect(await receiver.peekMessages(10)).toMatchObject([{ body: "kept" }]);
});

const SINCE_FORMAT_9 = withArchive("handovers.tar.gz");

it.each(SINCE_FORMAT_9)("opens the mutes, moved locks and waiting dead letters of release %s", async (release) => {
  const gateway = await openCopy(release, handoverEnv(), "handovers.tar.gz");
  expect(await new Http(managementUrl(gateway)).get("mutes")).toMatchObject(MUTES);

  const client = await amqp.connect(gateway.url);
  const channel = await client.createChannel();
  expect(await drainTexts(channel, "work")).toEqual(["1", "4"]);
  await channel.assertQueue("dead");
  await expect.poll(() => channel.checkQueue("dead")).toMatchObject({ messageCount: 2 });
  const letters = (await drainMessages(channel, "dead")).map(
    ({ content, properties }) => `${content} ${properties.headers?.["x-first-death-reason"]}`,
  );
  expect(letters.sort()).toEqual(["2 rejected", "3 rejected"]);
  await client.close();

  // Only the lease shows that a client had the message when its lock expired.
  const receiver = connect(connectionString(gateway.port)).createReceiver("jobs");
  expect(await receiveOne(receiver)).toMatchObject({ body: "locked", deliveryCount: 1 });
});

const SINCE_FORMAT_10 = withArchive("nats.tar.gz");

it.each(SINCE_FORMAT_10)("opens the outlets, inlets, calls and pattern mutes of release %s", async (release) => {
  const gateway = await openCopy(release, NATS_ENV, "nats.tar.gz");
  const http = new Http(managementUrl(gateway));
  expect(await http.get("mutes")).toMatchObject([PATTERN_MUTE]);
  const client = await amqp.connect(gateway.url);
  const nats = await connectNats({ servers: gateway.natsUrl });
  onTestFinished(() => nats.close());
  const channel = await client.createChannel();

  // A new message shows that the inlet still accepts and forwards.
  await jetstream(nats).publish("amqp.jobs-in", "3");
  const forwarded: string[] = [];
  await expect.poll(async () => forwarded.push(...(await drainTexts(channel, "narrow")))).toBe(3);
  expect(forwarded).toEqual(["1", "2", "3"]);
  const outlet = await jetstream(nats).consumers.get("AMQP", "outlet+audit");
  for (const text of forwarded) expect((await outlet.next())?.string()).toBe(text);

  await channel.consume("rpc", (request) => {
    const { replyTo, correlationId } = request?.properties ?? {};
    channel.sendToQueue(replyTo, Buffer.from(`${2 * Number(request?.content)}`), { correlationId });
  });
  await expect.poll(async () => (await nats.request("calc.double", "21")).string()).toBe("42");
  nats.subscribe("math.add", { callback: (_, request) => void request.respond(`${request.string()} = 3`) });
  await nats.flush();
  const { queue: replyTo } = await channel.assertQueue("", { exclusive: true });
  channel.sendToQueue("to-math", Buffer.from("1 + 2"), { replyTo });
  await expect.poll(() => drainTexts(channel, replyTo)).toEqual(["1 + 2 = 3"]);
  // The inlet has got its guard.
  expect((await http.ask("DELETE", "queues/%2F/jobs-in")).body.reason).toContain("belongs to an inlet");
  await client.close();
});

it.each(withArchive("shovels.tar.gz"))(
  "runs the shovels and the inlet with properties of release %s",
  async (release) => {
    const gateway = await openCopy(release, NATS_ENV, "shovels.tar.gz");
    const http = new Http(managementUrl(gateway));
    await expect.poll(() => http.get("shovels")).toMatchObject(Array(4).fill({ state: "running" }));
    const client = await amqp.connect(gateway.url);
    const nats = await connectNats({ servers: gateway.natsUrl });
    onTestFinished(() => nats.close());
    const channel = await client.createChannel();
    const billed: string[] = [];
    nats.subscribe("billing.>", { callback: (_, { subject }) => void billed.push(subject) });
    await nats.flush();

    channel.publish("amq.topic", "invoice.sent", Buffer.from("1"));
    await expect.poll(() => billed).toEqual(["billing.invoice.sent"]);
    nats.publish("shop.eu.placed", "2");
    await expect.poll(() => drainTexts(channel, "placed")).toEqual(["2"]);
    await expect.poll(() => drainTexts(channel, "copies")).toEqual(["2"]);
    await jetstream(nats).publish("amqp.typed.us.placed", "3");
    await expect.poll(() => drainMessages(channel, "placed")).toMatchObject([{ properties: { type: "Shop.Placed" } }]);
    await client.close();
  },
);

const WITH_BACKUP = withArchive("profile.tar.gz");

it.for(WITH_BACKUP.flatMap((release) => ["data", "backup"].map((source) => ({ release, source }))))(
  "opens the profile's records, users and tenants in the $source of release $release",
  async ({ release, source }) => {
    const folder = unpack(release, "profile.tar.gz");
    const dataDir = join(folder, source === "data" ? "data" : "restored");
    if (source === "backup")
      execFileSync(process.execPath, [BIN, "restore", join(folder, "backup"), "--data-dir", dataDir]);
    const remembersProfile = SINCE_FORMAT_5.includes(release) && source === "data";
    const env = { ...PROFILE_ENV, ...(remembersProfile && { AMQP_PROFILE: undefined }) };
    const { port, natsUrl, stop } = await bootGateway({ dataDir, env });
    onTestFinished(stop);
    for (const vhost of VHOSTS) {
      const [admin, reader] = [
        await amqp.connect(urlOf(port, "admin", vhost)),
        await amqp.connect(urlOf(port, "reader", vhost)),
      ];
      const [channel, restricted] = [await admin.createConfirmChannel(), await reader.createChannel()];
      channel.publish("amq.headers", "", Buffer.from("2"), { headers: { city: "Zürich" } });
      channel.sendToQueue("limited", Buffer.from("3"));
      await channel.waitForConfirms();
      const expectQueue = async (from: amqp.Channel, queue: string, expected: readonly string[]): Promise<void> => {
        const texts: string[] = [];
        const options = queue === "log" ? { arguments: { "x-stream-offset": "first" } } : {};
        await from.prefetch(10);
        await from.consume(queue, (message) => texts.push(`${message?.content}`), options);
        await expect.poll(() => texts, { message: `${queue} in ${vhost}` }).toEqual(expected);
      };
      await expectQueue(restricted, "by.header", ["1", "2"]);
      await expectQueue(restricted, "urgent", ["2", "1"]);
      await expectQueue(channel, "log", ["1", "2"]);
      await expectQueue(channel, "limited", ["2", "3"]);
      // A queue that is not durable has ended with the broker, and its name is free.
      expect(await channel.assertQueue("transient")).toMatchObject({ messageCount: 0 });
      await expect(restricted.on("error", () => undefined).get("limited")).rejects.toThrow("403");
      await Promise.all([admin.close(), reader.close()]);
    }
    const nats = await connectNats({
      servers: natsUrl,
      authenticator: nkeyAuthenticator(readFileSync(join(dataDir, "gateway.nk"))),
    });
    onTestFinished(() => nats.close());
    const streams = await (await jetstreamManager(nats)).streams.list().next();
    expect(streams.map(({ config }) => config.name)).toContain("AMQP_V_shop");
    expect(streams.filter(({ config }) => config.name.includes("_DELAY")).map(({ state }) => state.messages)).toEqual([
      1, 1,
    ]);
  },
);
