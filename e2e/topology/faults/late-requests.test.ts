// A request to JetStream arrives late, after a client has changed what the request relied on.

import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import type { ConfirmChannel } from "amqplib";
import { afterEach, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { closing, login } from "../../harness/amqplib/logins.ts";
import { openChannel, startStage } from "../../harness/faults/stage.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { connectionString } from "../../harness/servicebus/namespace.ts";

afterEach(releaseAll);

const on = (url: string) => ({ env: { NATS_URL: url }, args: ["--vhosts", "*"] });
const start = (url: string) => bootGateway(on(url));

async function publish(channel: ConfirmChannel, exchange: string, key: string, texts: readonly string[]) {
  for (const text of texts) channel.publish(exchange, key, Buffer.from(text));
  await channel.waitForConfirms();
}

it.for([{ vhost: "shop", dies: false }, { vhost: "shop", dies: true }, ...inLongRun({ vhost: "%2F", dies: false })])(
  "a bind during a compaction's purge keeps the held message: %o",
  async ({ vhost, dies }) => {
    const nats = await startNats();
    const tap = await NatsTap.start(nats.port);
    const compacting = await startGateway(on(tap.url));
    const acks = await NatsTap.start(nats.port);
    // In this process, its work would hold up the other gateway's tap until that one loses its lease and its lead.
    const serving = await startGateway(on(acks.url));
    const open = () => openChannel(`${serving.url}/${vhost}`);
    const [channel, holder] = [await open(), await open()];
    for (const queue of ["work", "other"]) await channel.assertQueue(queue);
    await channel.bindQueue("other", "amq.fanout", "");
    await publish(channel, "", "work", ["held"]);
    await holder.prefetch(1);
    await new Promise((resolve) => holder.consume("work", resolve));
    await publish(channel, "amq.fanout", "", Array(12_000).fill("unwanted"));
    await publish(channel, "", "work", Array(5).fill("later"));
    tap.hold(/STREAM\.PURGE/, "fanout");
    await channel.deleteQueue("other");
    await until(() => tap.heldCount > 0);
    if (dies) await compacting.kill("SIGKILL");

    // The loss needs a purged message that is delivered and not yet acknowledged.
    acks.hold(/^\$JS\.ACK/, "+ACK");
    let delivered = 0;
    const consuming = channel
      .bindQueue("work", "amq.fanout", "")
      .then(() => channel.consume("work", () => delivered++));
    if (dies) await consuming;
    await sleep(1_500);
    tap.release();
    await sleep(500);
    acks.release();
    await consuming;
    await until(() => delivered === 5);
    channel.ackAll();
    // The trim removes a message that the consumer has lost.
    await sleep(6_000);
    await serving.stop();

    const last = dies ? await start(nats.url) : compacting;
    const reader = await openChannel(`${last.url}/${vhost}`);
    const texts: string[] = [];
    for (let message = await reader.get("work"); message; message = await reader.get("work"))
      texts.push(`${message.content}`);
    expect(texts).toEqual(["held"]);
    await last.stop();
  },
);

it("a recorded purge is repeated, but not on newer messages that have reused its sequences", async () => {
  const nats = await startNats();
  const gateway = await start(nats.url);
  const natsClient = await openNats(nats.url);
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("work");
  await publish(channel, "", "work", ["planned"]);
  const newest = Date.now();
  await sleep(20);
  await publish(channel, "", "work", ["newer"]);
  const fence = { newest, purges: [null, { filter: "amqp._.work", below: 100 }] };
  await natsClient.nats.request("$KV.amqp.purge", JSON.stringify(fence), { timeout: 10_000 });
  await channel.bindQueue("work", "amq.direct", "new");
  expect(await drain(channel, "work")).toEqual(["newer"]);
  await natsClient.close();
  await gateway.stop();
});

it.for([{ durable: true }, { durable: false }, { next: "bind" }, { next: "unbind" }])(
  "a former leader's update of the filters loses no message: %o",
  async ({ durable = true, next }) => {
    const nats = await startNats();
    const gateway = await start(nats.url);
    const natsClient = await openNats(nats.url);
    const channel = await openChannel(gateway.url);
    await channel.assertQueue("work", { durable });
    await channel.bindQueue("work", "amq.direct", "old");
    const config = await natsClient.consumer("work");
    await channel.bindQueue("work", "amq.direct", "new");
    const received = new Set<string>();
    await channel.consume("work", (message) => received.add(`${message?.content}`), { noAck: true });

    await natsClient.nats.request(
      "$JS.API.CONSUMER.CREATE.AMQP.work",
      JSON.stringify({ stream_name: "AMQP", config, action: "update" }),
      { timeout: 10_000 },
    );
    await publish(channel, "amq.direct", "new", ["bound"]);
    await publish(channel, "", "work", ["direct"]);
    await until(() => received.has("direct"));
    if (next === "bind") await channel.bindQueue("work", "amq.direct", "newer");
    if (next === "unbind") await channel.unbindQueue("work", "amq.direct", "old");

    await expect.poll(() => [...received].sort()).toEqual(["bound", "direct"]);
    await natsClient.close();
    await gateway.stop();
  },
);

it.for([{ durable: true }, { durable: false }, { exclusive: true }])(
  "an idle owner does not take a message that a late update has skipped for a settled one: %o",
  async (options) => {
    const nats = await startNats();
    const gateway = await bootGateway({
      env: { NATS_URL: nats.url, AMQP_PROFILE: "rabbitmq", AMQP_CLASSIC_QUEUES: "consumers" },
    });
    const natsClient = await openNats(nats.url);
    const channel = await openChannel(gateway.url);
    await channel.assertQueue("work", options);
    const config = await natsClient.consumer("work");
    await channel.bindQueue("work", "amq.direct", "new");
    const update = JSON.stringify({ stream_name: "AMQP", config, action: "update" });
    await natsClient.nats.request("$JS.API.CONSUMER.CREATE.AMQP.work", update, { timeout: 10_000 });
    await publish(channel, "amq.direct", "new", ["bound"]);
    await publish(channel, "", "work", ["direct"]);
    const received = await drain(channel, "work");

    await channel.bindQueue("work", "amq.direct", "newer");
    await new Promise<void>((resolve) => {
      void channel.consume("work", (message) => {
        received.push(`${message?.content}`);
        if (received.includes("last")) resolve();
      });
      void publish(channel, "", "work", ["last"]);
    });
    expect(received).toContain("bound");
    await natsClient.close();
    await gateway.stop();
  },
);

it.for(["shop", ...inLongRun("%2F")])(
  "a dead leader's update between the next one's read and update loses no message: %s",
  async (vhost) => {
    const nats = await startNats();
    const [late, slow] = [await NatsTap.start(nats.port), await NatsTap.start(nats.port)];
    const former = await startGateway(on(late.url));
    const first = await openChannel(`${former.url}/${vhost}`);
    await first.assertQueue("work");
    late.hold(/CONSUMER\.CREATE/, '"update"');
    first.bindQueue("work", "amq.direct", "unanswered").catch(() => undefined);
    await until(() => late.heldCount > 0);
    await former.kill("SIGKILL");

    const gateway = await start(slow.url);
    const [channel, binder] = [
      await openChannel(`${gateway.url}/${vhost}`),
      await openChannel(`${gateway.url}/${vhost}`),
    ];
    await channel.bindQueue("work", "amq.direct", "new");
    const received = new Set<string>();
    await channel.consume("work", (message) => received.add(`${message?.content}`), { noAck: true });
    slow.hold(/CONSUMER\.CREATE/, "newer");
    const binding = binder.bindQueue("work", "amq.direct", "newer");
    await until(() => slow.heldCount > 0);
    late.release();
    await sleep(200);
    await publish(channel, "amq.direct", "new", ["bound"]);
    await publish(channel, "", "work", ["direct"]);
    await until(() => received.has("direct"));
    slow.release();
    await binding;

    await expect.poll(() => [...received].sort()).toEqual(["bound", "direct"]);
    await gateway.stop();
  },
);

it("a publisher without confirms is closed with 320 if NATS does not answer its publish", async () => {
  const tap = await NatsTap.start((await startNats()).port);
  const gateway = await bootGateway({ env: { NATS_URL: tap.url, AMQP_NATS_TIMEOUT: "3" } });
  const connection = await login(gateway.port, { user: "guest", password: "guest" });
  const channel = await connection.createChannel();
  await channel.assertQueue("work");
  tap.hold(/^amqp\._\.work/);
  const closed = closing(connection);
  channel.sendToQueue("work", Buffer.from("lost"));
  await until(() => gateway.lines.some(({ msg }) => msg === "a publish without confirm was not stored"));
  const stillOpen = connection.createChannel().then(
    () => "the connection is still open",
    () => closed,
  );
  expect(await Promise.race([closed, stillOpen])).toMatchObject({ code: 320 });
  await gateway.stop();
});

it("a repeated purge of all entities spares a newer message", async () => {
  const { sdk, nats, gateway } = await startStage();
  const natsClient = await openNats(nats.url);
  const sender = sdk.createSender("entity");
  await sender.sendMessages({ body: "old" });
  const subject = "$JS.API.STREAM.PURGE.AMQP_SB";
  const purges: string[] = [];
  const watching = natsClient.nats.subscribe(subject, { callback: (_, message) => void purges.push(message.string()) });
  await natsClient.nats.flush();
  expect((await fetch(`http://127.0.0.1:${gateway.port}/$messages`, { method: "DELETE" })).ok).toBe(true);
  await watching.drain();
  expect(purges.length).toBeGreaterThan(0);
  await sender.sendMessages({ body: "new" });
  for (const data of purges) await natsClient.nats.request(subject, data, { timeout: 10_000 });
  expect(await sdk.createReceiver("entity").peekMessages(2)).toMatchObject([{ body: "new" }]);
  await natsClient.close();
});

it("a slow deletion spares the entity that was created again meanwhile", async () => {
  const { sdk, tap, gateway } = await startStage();
  const admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
  tap.hold(/CONSUMER\.DELETE\.AMQP_SB\..*entity/);
  const deleting = admin.deleteQueue("entity");
  await expect.poll(() => admin.queueExists("entity")).toBe(false);
  await until(() => tap.heldCount > 0);
  tap.holdNoMore();
  await admin.createQueue("entity");
  await sdk.createSender("entity").sendMessages({ body: "new" });
  tap.release();
  await deleting;
  expect(await sdk.createReceiver("entity").peekMessages(2)).toMatchObject([{ body: "new" }]);
});
