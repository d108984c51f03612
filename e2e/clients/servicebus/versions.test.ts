// The versions of @azure/service-bus that applications use: the latest, and the one before.
import { ServiceBusClient } from "@azure/service-bus";
import { ServiceBusClient as Before } from "service-bus-7.9";
import { beforeAll, expect, it } from "vitest";
import { connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";

let port = 0;

beforeAll(async () => {
  ({ port } = await startNamespace([{ Name: "plain" }, { Name: "sessions", Properties: { RequiresSession: true } }]));
});

it.each([
  ["7.10", ServiceBusClient],
  ["7.9", Before],
])("%s sends, receives, renews, resends, schedules, and accepts a session", async (_, Client) => {
  const client = new Client(connectionString(port)) as ServiceBusClient;
  const sender = client.createSender("plain");
  await sender.sendMessages({ body: "x" });
  const receiver = client.createReceiver("plain");
  const [message] = await receiver.receiveMessages(1);
  if (message === undefined) throw new Error("no message came");
  expect(message.body).toBe("x");
  await receiver.renewMessageLock(message);
  await sender.sendMessages(message);
  await sender.sendMessages([message]);
  await sender.cancelScheduledMessages(await sender.scheduleMessages(message, new Date(Date.now() + 3_600_000)));
  await receiver.completeMessage(message);
  for (let copies = 0; copies < 2; copies++) {
    const [copy] = await receiver.receiveMessages(1);
    expect(copy?.body).toBe("x");
    await receiver.completeMessage(copy ?? message);
  }
  const [number] = await sender.scheduleMessages({ body: "later" }, new Date(Date.now() + 3_600_000));
  expect((await receiver.peekMessages(1))[0]?.body).toBe("later");
  await sender.cancelScheduledMessages(number as NonNullable<typeof number>);
  await client.createSender("sessions").sendMessages({ body: "y", sessionId: "a" });
  const session = await client.acceptNextSession("sessions");
  const [inSession] = await session.receiveMessages(1);
  expect(inSession).toMatchObject({ body: "y", sessionId: "a" });
  await session.completeMessage(inSession as NonNullable<typeof inSession>);
  await client.close();
});
