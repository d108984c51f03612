// A message's lock keeps its one holder when its gateway stops, or another gateway adopts it.
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import { startNats } from "../../harness/nats/server.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";

/** A gateway with its own way to NATS. */
async function startOn(natsUrl: string, Properties: Record<string, unknown>) {
  const proxy = await startProxy("127.0.0.1", Number(new URL(natsUrl).port));
  const gateway = await startNamespace([{ Name: "jobs", Properties }], {
    env: { NATS_URL: `nats://127.0.0.1:${proxy.port}` },
  });
  onTestFinished(() => gateway.stop().then(() => proxy.close()));
  const client = connect(connectionString(gateway.port));
  const receiver = client.createReceiver("jobs", { maxAutoLockRenewalDurationInMs: 0 });
  return {
    ...gateway,
    proxy,
    client,
    receiver,
    waitFor: (maxWaitTimeInMs: number) => receiver.receiveMessages(1, { maxWaitTimeInMs }),
  };
}

/** Two gateways, of which `first` has given out the lock on `message`. */
async function lockOne(properties: Record<string, unknown>) {
  const { url } = await startNats();
  const start = () => startOn(url, properties);
  const [second, first] = [await start(), await start()];
  await first.client.createSender("jobs").sendMessages({ body: "job" });
  const message = await receiveOne(first.receiver);
  await first.client.close();
  return { first, second, message, start };
}

it("a stopped gateway's lock outlasts a waiting receiver, a reconnect to NATS and the message's time to live", async () => {
  const { first, second, message } = await lockOne({ LockDuration: "PT5M", DefaultMessageTimeToLive: "PT4S" });
  await first.stop();
  expect(await second.waitFor(500)).toEqual([]);
  second.proxy.cut();
  expect(await second.waitFor(9_000)).toEqual([]);
  await second.receiver.completeMessage(message);
});

it("a gateway that starts after an adoption respects the lock until the message is abandoned", async () => {
  const { first, second, message, start } = await lockOne({ LockDuration: "PT5M" });
  await first.stop();
  await second.receiver.renewMessageLock(message);
  const third = await start();
  expect(await third.waitFor(1_000)).toEqual([]);
  await second.receiver.abandonMessage(message);
  expect(await receiveOne(third.receiver)).toMatchObject({ body: "job", deliveryCount: 1 });
});

it("a stopped gateway's lock that nobody renews counts as a failed delivery", async () => {
  const { first, second } = await lockOne({ LockDuration: "PT5S" });
  await first.stop();
  expect(await receiveOne(second.receiver)).toMatchObject({ body: "job", deliveryCount: 1 });
});

it("a gateway that returns from an outage does not end a lock that has moved meanwhile", async () => {
  const { first, second, message } = await lockOne({ LockDuration: "PT20S", MaxDeliveryCount: 1 });
  const firstEnd = Number(message.lockedUntilUtc);
  first.proxy.stall(["to-server", "to-client"]);
  await second.receiver.renewMessageLock(message);
  first.proxy.cut();
  first.proxy.stall([]);
  await sleep(firstEnd + 1_000 - Date.now());
  await second.receiver.completeMessage(message);
  expect(await second.client.createReceiver("jobs", { subQueueType: "deadLetter" }).peekMessages(1)).toEqual([]);
});
