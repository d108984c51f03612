// What the receivers of Azure's SDK for .NET and of MassTransit rely on. .NET does not run here, so other clients take
// the same steps.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fields } from "@amqp/codec10";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { until } from "../../harness/patience.ts";
import { connectTo, openReceiver, openSender } from "../../harness/rhea/links.ts";
import { connect, connectionString, putToken, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const SESSION_LOST = { condition: "com.microsoft:session-lock-lost" };
const SESSION_FILTER = "com.microsoft:session-filter";

let port = 0;

beforeAll(async () => {
  const brief = { RequiresSession: true, LockDuration: "PT5S", MaxDeliveryCount: 100 };
  const sessions = { RequiresSession: true };
  const queues = Object.entries({ plain: {}, sessions, ordered: sessions, brief });
  ({ port } = await startNamespace(queues.map(([Name, Properties]) => ({ Name, Properties }))));
});

async function transactor(): Promise<Transactor> {
  const client = await Transactor.connect(port, putToken(port));
  onTestFinished(() => client.destroy());
  return client;
}

it("a session's messages are locked until the largest date, also when they were deferred", async () => {
  const client = connect(connectionString(port));
  await client.createSender("ordered").sendMessages({ sessionId: "a", body: 1 });
  const session = await client.acceptSession("ordered", "a");
  const message = await receiveOne(session);
  await session.deferMessage(message);
  const deferred = await session.receiveDeferredMessages(message.sequenceNumber ?? []);
  expect([message, ...deferred].map(({ lockedUntilUtc }) => lockedUntilUtc?.toISOString())).toEqual(
    Array(2).fill("9999-12-31T23:59:59.999Z"),
  );
});

it("a session whose lock expires during a job is free, and its link ends at the next flow", async () => {
  const sdk = connect(connectionString(port));
  await sdk.createSender("brief").sendMessages({ sessionId: "busy", body: 1 });
  const client = await transactor();
  const link = await client.receiver("brief", 1, true, fields({ [SESSION_FILTER]: "busy" }));
  const taken = await client.take(link);
  const next = await until(() => sdk.acceptSession("brief", "busy").catch(() => false as const));
  expect(await receiveOne(next)).toMatchObject({ body: 1, deliveryCount: 1 });
  expect(link.detached).toBe(false);
  expect(await client.settle(taken, undefined, { type: "accepted" })).toMatchObject({ error: SESSION_LOST });
  link.grant(1);
  expect(await client.ended(link)).toMatchObject(SESSION_LOST);
});

it("a receiver that waits for a message is detached when its session's lock expires", async () => {
  const client = await transactor();
  const link = await client.receiver("brief", 1, true, fields({ [SESSION_FILTER]: "waiting" }));
  expect(await client.ended(link)).toMatchObject(SESSION_LOST);
});

it.for([
  [[], 4_999],
  [["--max-channels", "2047"], 2_047],
] as const)("a gateway with the flags %j offers the channel-max %i", async ([args, channelMax]) => {
  const gateway = args.length === 0 ? { port } : await startNamespace([], { args });
  expect((await connectTo(gateway.port)).channel_max).toBe(channelMax);
});

it.for(["plain", "sessions"])(
  "a drain deletes no message that is stored after it, in the queue %s",
  async (address) => {
    const connection = await connectTo(port, {
      username: "RootManageSharedAccessKey",
      password: "SAS_KEY_VALUE",
      tcp_no_delay: true,
    });
    const sender = await openSender(connection, address);
    const source = { address, ...(address === "sessions" && { filter: { [SESSION_FILTER]: "a" } }) };
    const admin = new ServiceBusAdministrationClient(connectionString(port));
    const sent: string[] = [];
    for (let round = 0; round < 5; round++) {
      const { receiver, texts } = await openReceiver(connection, { source, snd_settle_mode: 1, credit_window: 0 });
      receiver.add_credit(10);
      await expect.poll(() => texts, { interval: 1 }).toEqual(sent);
      await sleep(5);
      // This is how .NET closes a receiver. It discards whatever still arrives.
      const drained = once(receiver, "receiver_drained");
      receiver.drain_credit();
      // A request to NATS behind the drain, which waits for its pull for longer than this takes.
      await admin.getQueueRuntimeProperties(address);
      const later = [`${round}a`, `${round}b`, `${round}c`];
      for (const body of later) sender.send({ body, group_id: "a" });
      await drained;
      receiver.close();
      await once(receiver, "receiver_close");
      expect(texts).toEqual(sent.splice(0, sent.length, ...later));
    }
  },
);
