// The locks and delivery counts of messages whose gateway was killed.
import { afterAll, expect, it } from "vitest";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { openBusGateway } from "../../harness/servicebus/bus-gateway.ts";
import { connect, connectionString, entityFile, putToken, receiveOne } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

afterAll(releaseAll);

it("a lock that expires after its gateway was killed counts as one failed delivery", async () => {
  const { url } = await startNats();
  const queues = ["abandoned", "released", "poison", "held"].map((Name) => ({
    Name,
    Properties: { LockDuration: "PT10S", MaxDeliveryCount: Name === "poison" ? 1 : 10 },
  }));
  const dies = await startGateway({ env: { NATS_URL: url, AMQP_SERVICEBUS_CONFIG: entityFile(queues) } });
  const bystander = await openBusGateway(url);
  const { connection, administration } = await openBusGateway(url);
  const doomed = connect(connectionString(dies.port));
  const releasing = await Transactor.connect(bystander.port, putToken(bystander.port));
  for (const { Name } of queues) {
    await doomed.createSender(Name).sendMessages({ body: Name });
    if (Name === "released") {
      await releasing.settle(await releasing.take(await releasing.receiver(Name, 1, true)), undefined, {
        type: "released",
      });
      continue;
    }
    const receiver = doomed.createReceiver(Name, { maxAutoLockRenewalDurationInMs: 0 });
    const message = await receiveOne(receiver);
    if (Name === "abandoned") await receiver.abandonMessage(message);
  }
  releasing.destroy();
  await dies.kill("SIGKILL");

  // A change is answered when the killed gateway has lost its lease.
  await administration.create("queue", "other", {});
  const client = connect(connection);
  const held = client.createReceiver("held");
  const again = await receiveOne(held);
  expect(again.deliveryCount).toBe(1);
  await held.abandonMessage(again);
  expect((await receiveOne(held)).deliveryCount).toBe(2);
  expect((await receiveOne(client.createReceiver("abandoned"))).deliveryCount).toBe(1);
  expect((await receiveOne(client.createReceiver("released"))).deliveryCount).toBe(0);
  await client.createSender("poison").sendMessages({ body: "next" });
  expect((await receiveOne(client.createReceiver("poison"))).body).toBe("next");
  await expect.poll(() => administration.counts("poison")).toMatchObject({ deadLetter: 1 });
});

it("a lock survives the crash of the only gateway, and counts when it expires", async () => {
  const { url } = await startNats();
  const queues = [
    { Name: "expiring", Properties: { LockDuration: "PT2M", DeadLetteringOnMessageExpiration: true } },
    { Name: "forgotten", Properties: { LockDuration: "PT10S" } },
  ];
  const dies = await startGateway({ env: { NATS_URL: url, AMQP_SERVICEBUS_CONFIG: entityFile(queues) } });
  const doomed = connect(connectionString(dies.port));
  const options = { maxAutoLockRenewalDurationInMs: 0 };
  const receiver = doomed.createReceiver("expiring", options);
  const receiving = receiveOne(receiver);
  await doomed.createSender("forgotten").sendMessages({ body: "forgotten" });
  await receiveOne(doomed.createReceiver("forgotten", options));
  await doomed.createSender("expiring").sendMessages({ body: "locked", timeToLive: 4_000 });
  const locked = await receiving;
  await dies.kill("SIGKILL");

  const { connection, administration } = await openBusGateway(url);
  const client = connect(connection);
  // Several sweeps for expired messages run during this wait.
  const again = await receiveOne(client.createReceiver("forgotten"));
  expect(await administration.counts("expiring")).toMatchObject({ active: 1, deadLetter: 0 });
  await client.createReceiver("expiring").completeMessage(locked);
  expect(await administration.counts("expiring")).toMatchObject({ active: 0, deadLetter: 0 });
  expect(again.deliveryCount).toBe(1);
});
