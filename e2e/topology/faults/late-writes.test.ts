// A write reaches NATS after its client has given up, and must not undo or repeat what was confirmed since.

import { setTimeout as sleep } from "node:timers/promises";
import { fields } from "@amqp/codec10";
import { afterEach, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { publish } from "../../harness/amqplib/logins.ts";
import { openChannel } from "../../harness/faults/stage.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { tokenFor } from "../../harness/servicebus/entity-file.ts";
import { connect, connectionString, manage, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

afterEach(releaseAll);

/** Moves one message from `source` to `target` in a transaction. */
async function move(port: number, beforeCommit: () => void = () => undefined): Promise<unknown> {
  const client = await Transactor.connect(port);
  const [source, target] = [await client.receiver("source", 1), await client.sender("target")];
  const transaction = await client.declare();
  client.accept(await client.take(source), transaction);
  await client.send(target, "moved", transaction);
  beforeCommit();
  return await client.discharge(transaction).finally(() => client.destroy());
}

it.for([{ isHeadHeld: false }, { isHeadHeld: true }])(
  "a dead gateway's commit does not repeat a move after the stream was cleaned: %o",
  async ({ isHeadHeld }) => {
    const nats = await startNats();
    const tap = await NatsTap.start(nats.port);
    const gateway = await bootGateway({ env: { NATS_URL: nats.url } });
    const dying = await startGateway({ env: { NATS_URL: tap.url } });
    const channel = await openChannel(gateway.url);
    for (const queue of ["source", "target", "idle", "busy"]) await channel.assertQueue(queue);
    if (isHeadHeld) await publish(channel, "", "idle", "head");
    await publish(channel, "", "source", "message");
    move(dying.port, () => tap.hold(/^amqp\./, "Nats-Batch-Id")).catch(() => undefined);
    await until(() => tap.heldCount >= 2);
    await dying.kill("SIGKILL");
    expect(await move(gateway.port)).toMatchObject({ type: "accepted" });
    expect(await drain(channel, "target")).toEqual(["moved"]);
    // The queue's position passes the record.
    await publish(channel, "", "source", "next");
    expect(await drain(channel, "source")).toEqual(["next"]);

    // These messages are removed although the transaction's record stays.
    await channel.consume("busy", () => undefined, { noAck: true });
    for (let count = 0; count < 12_000; count++) channel.sendToQueue("busy", Buffer.alloc(0));
    await channel.waitForConfirms();
    const client = await nats.connect();
    const stored = async (): Promise<number> =>
      (await client.request("$JS.API.STREAM.INFO.AMQP")).json<{ state: { messages: number } }>().state.messages;
    await expect.poll(stored).toBeLessThan(10_000);
    await client.close();
    // A compaction purges the subjects with few messages last.
    await sleep(1_000);
    tap.release();
    await sleep(500);
    expect(await drain(channel, "target")).toEqual([]);
    await gateway.stop();
  },
);

it("a purge that parks the consumer too late spares the messages that were published since", async () => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const gateway = await bootGateway({ env: { NATS_URL: tap.url } });
  const [channel, purger] = [await openChannel(gateway.url), await openChannel(gateway.url)];
  await channel.assertQueue("work");
  for (let count = 0; count < 10_500; count++) channel.sendToQueue("work", Buffer.from("old"));
  await channel.waitForConfirms();
  tap.hold(/CONSUMER\.CREATE\.AMQP\.work/, '"update"');
  const purging = purger.purgeQueue("work").catch(() => undefined);
  await until(() => tap.heldCount > 0);
  // The repeat of the update reads the consumer first.
  tap.hold(/CONSUMER\.INFO\.AMQP\.work/);
  await sleep(5_500);
  await publish(channel, "", "work", "later");
  tap.release();
  await purging;
  expect(await drain(channel, "work")).toEqual(["later"]);
  await gateway.stop();
});

it.for(["queue", "exchange"])("a bind of one more %s keeps its auto-delete exchange", async (kind) => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const gateway = await bootGateway({ env: { NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq" } });
  const [channel, binder] = [await openChannel(gateway.url), await openChannel(gateway.url)];
  await channel.assertExchange("events", "fanout", { autoDelete: true });
  for (const queue of ["leaving", "joining"]) await channel.assertQueue(queue);
  await channel.bindQueue("leaving", "events", "");
  if (kind === "exchange") await channel.bindQueue("joining", "amq.fanout", "");
  if (kind === "exchange") tap.hold(/^\$KV\./, "destinationId");
  else tap.hold(/^\$KV\.amqp\.b\.joining\./);
  const binding =
    kind === "queue" ? binder.bindQueue("joining", "events", "") : binder.bindExchange("amq.fanout", "events", "");
  await until(() => tap.heldCount > 0);
  const unbinding = channel.unbindQueue("leaving", "events", "");
  await sleep(500);
  tap.release();
  await Promise.all([binding, unbinding]);
  await channel.assertExchange("events", "fanout", { autoDelete: true });
  await publish(channel, "events", "", "event");
  expect(await drain(channel, "joining")).toEqual(["event"]);
  await gateway.stop();
});

it("a former holder's writes do not replace or clear the newer state of a session", async () => {
  const nats = await startNats();
  const tap = await NatsTap.start(nats.port);
  const entities = [{ Name: "sessions", Properties: { RequiresSession: true, LockDuration: "PT5S" } }];
  const gateway = await startNamespace(entities, { env: { NATS_URL: nats.url } });
  const former = await startNamespace(entities, { env: { NATS_URL: tap.url } });
  const [sdk, formerSdk] = [connect(connectionString(gateway.port)), connect(connectionString(former.port))];
  const { audience, token } = tokenFor(former.port);
  const applicationProperties = [
    ["operation", "put-token"],
    ["type", "servicebus.windows.net:sastoken"],
    ["name", audience],
  ] as const;
  const client = await Transactor.connect(former.port, (each) =>
    each.request("$cbs", { applicationProperties, body: { type: "amqp-value", value: token } }),
  );
  const options = { maxAutoLockRenewalDurationInMs: 0 };
  const set = await formerSdk.acceptSession("sessions", "set", options);
  const cleared = await formerSdk.acceptSession("sessions", "cleared", options);
  await client.receiver("sessions", 1, false, fields({ "com.microsoft:session-filter": "committed" }));
  const transaction = await client.declare();
  const state = { "session-id": "committed", "session-state": Buffer.from('"old"') };
  await manage(client, "sessions", "set-session-state", state, transaction);
  tap.hold(/\.state\.|STREAM\.INFO\.AMQP_SB/);
  const writing = Promise.allSettled([
    set.setSessionState("old"),
    cleared.setSessionState(null),
    client.discharge(transaction),
  ]);
  await until(() => tap.heldCount >= 3);

  const sessions = [];
  for (const id of ["set", "cleared", "committed"]) {
    const session = await until(async () => {
      await sleep(200);
      return await sdk.acceptSession("sessions", id).catch(() => false as const);
    });
    await session.setSessionState("new");
    sessions.push(session);
  }
  tap.release();
  await writing;
  await sleep(500);
  expect(await Promise.all(sessions.map((session) => session.getSessionState()))).toEqual(["new", "new", "new"]);
  client.destroy();
  await Promise.all([sdk.close(), formerSdk.close()]);
  for (const each of [former, gateway]) await each.stop();
});
