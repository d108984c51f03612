// Settlements that add bytes stay within AMQP_STREAM_MAX_BYTES, and leave room to drain the storage.
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceBusReceivedMessage, ServiceBusReceiver } from "@azure/service-bus";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { expect, it } from "vitest";
import { fillReserve, LIMIT_BYTES, storedBytes } from "../../harness/servicebus/full-storage.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";

const text = "x".repeat(8_000);

async function start(Properties: Record<string, unknown>) {
  const gateway = await startNamespace([{ Name: "jobs", Properties }], {
    args: ["--stream-max-bytes", `${LIMIT_BYTES}`],
  });
  const client = connect(connectionString(gateway.port));
  const admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
  return {
    gateway,
    client,
    sender: client.createSender("jobs"),
    counts: () => admin.getQueueRuntimeProperties("jobs"),
  };
}

it.for<[string, (receiver: ServiceBusReceiver, message: ServiceBusReceivedMessage) => Promise<void>]>([
  [
    "dead letters with a description",
    (receiver, message) =>
      receiver.deadLetterMessage(message, { deadLetterReason: "", deadLetterErrorDescription: text }),
  ],
  ["deferrals with a property", (receiver, message) => receiver.deferMessage(message, { text })],
  ["abandons with a property", (receiver, message) => receiver.abandonMessage(message, { text })],
])("%s are cut at a fifth of the reserve", async ([, settle]) => {
  const { gateway, client, sender, counts } = await start({});
  await sender.sendMessages(Array.from({ length: 20 }, () => ({ body: "" })));
  // With the 20 KiB that the messages have prepaid, the storage is just full.
  await fillReserve(gateway, -0.2);
  const receiver = client.createReceiver("jobs");
  const messages = [];
  while (messages.length < 20) messages.push(await receiveOne(receiver));
  const filledBytes = await storedBytes(gateway);
  for (const message of messages) await settle(receiver, message);
  expect(await counts()).toMatchObject({ totalMessageCount: 20 });
  expect(await storedBytes(gateway)).toBeGreaterThan(filledBytes + text.length);
  expect(await storedBytes(gateway)).toBeLessThan(LIMIT_BYTES * 0.92);
});

it("without prepaid room, expiries wait at three quarters of the reserve, and follow when there is room", async () => {
  const { gateway, sender, counts } = await start({ DeadLetteringOnMessageExpiration: true });
  await sender.sendMessages(Array.from({ length: 500 }, () => ({ body: "", timeToLive: 3_000 })));
  const makeRoom = await fillReserve(gateway, 0.45);
  await expect.poll(async () => (await counts()).deadLetterMessageCount).toBeGreaterThan(0);
  // Longer than the interval of the sweeps.
  await sleep(4_000);
  expect((await counts()).activeMessageCount).toBeGreaterThan(0);
  expect(await storedBytes(gateway)).toBeLessThan(LIMIT_BYTES * 0.99);
  await makeRoom();
  await expect.poll(counts).toMatchObject({ activeMessageCount: 0, deadLetterMessageCount: 500 });
});

it.for([
  { ratio: 0.55, deadLetterMessageCount: 5 },
  { ratio: 0.9, deadLetterMessageCount: 0 },
])(
  "storage that is filled to $ratio of its reserve drains with a poison message at the head of every session",
  async ({ ratio, deadLetterMessageCount }) => {
    const { gateway, client, sender, counts } = await start({ RequiresSession: true, MaxDeliveryCount: 3 });
    const sessions = [..."abcde"];
    for (const sessionId of sessions)
      await sender.sendMessages(["poison", "good"].map((body) => ({ body, sessionId })));
    const makeRoom = await fillReserve(gateway, ratio);
    const filledBytes = await storedBytes(gateway);
    for (const _ of sessions) {
      const session = await client.acceptNextSession("jobs");
      for (let deliveryCount = 0; deliveryCount < 3; deliveryCount++) {
        const poison = await receiveOne(session);
        const isStored = deadLetterMessageCount > 0;
        expect(poison).toMatchObject({ body: "poison", deliveryCount: isStored ? deliveryCount : 0 });
        if (isStored) await session.abandonMessage(poison);
        else await expect(session.abandonMessage(poison)).rejects.toMatchObject({ code: "QuotaExceeded" });
      }
      const good = await receiveOne(session);
      expect(good.body).toBe("good");
      await session.completeMessage(good);
      await session.close();
    }
    expect(await counts()).toMatchObject({ totalMessageCount: 5, deadLetterMessageCount });
    expect(await storedBytes(gateway)).toBeLessThan(filledBytes + 2_000);
    await makeRoom();
    for (const id of sessions)
      (await client.acceptSession("jobs", id)).subscribe({
        processMessage: () => Promise.reject(new Error("poison")),
        processError: async () => undefined,
      });
    await expect.poll(counts).toMatchObject({ activeMessageCount: 0, deadLetterMessageCount: 5 });
  },
);

it("a message whose last lock expires in full storage is kept, and blocks no other", async () => {
  const { gateway, client, sender, counts } = await start({ MaxDeliveryCount: 1, LockDuration: "PT5S" });
  await sender.sendMessages([{ body: "poison" }, { body: "good" }]);
  const makeRoom = await fillReserve(gateway, 0.9);
  const receiver = client.createReceiver("jobs", { maxAutoLockRenewalDurationInMs: 0 });
  await receiveOne(receiver);
  await sleep(6_000);
  const good = await receiveOne(receiver);
  await receiver.completeMessage(good);
  expect([good.body, await counts()]).toMatchObject(["good", { activeMessageCount: 1, deadLetterMessageCount: 0 }]);
  await makeRoom();
  receiver.subscribe({
    processMessage: () => Promise.reject(new Error("poison")),
    processError: async () => undefined,
  });
  await expect.poll(counts).toMatchObject({ activeMessageCount: 0, deadLetterMessageCount: 1 });
});
