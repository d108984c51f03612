// A lock token works through any gateway, also after the one that gave it out has crashed.
import { arrayOf, encodeMessage, typed } from "@amqp/codec10";
import type { ServiceBusReceivedMessage, ServiceBusReceiver } from "@azure/service-bus";
import { beforeAll, expect, it } from "vitest";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { type NatsServer, startNats } from "../../harness/nats/server.ts";
import { connect, connectionString, entityFile, putToken, receiveOne } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const LOST = { code: "MessageLockLost" };
let nats: NatsServer;
let holder: Gateway;
let other: Gateway;

beforeAll(async () => {
  nats = await startNats();
  const file = entityFile(
    ["running", "crashed"].map((Name) => ({ Name, Properties: { LockDuration: "PT5M" } })),
    [{ Name: "news", Subscriptions: [{ Name: "a" }, { Name: "b" }] }],
  );
  const env = { NATS_URL: nats.url, AMQP_SERVICEBUS_CONFIG: file, AMQP_NATS_TIMEOUT: "5" };
  other = await startGateway({ env });
  holder = await startGateway({ env });
});

function receiverOn({ port }: Gateway, queue: string): ServiceBusReceiver {
  return connect(connectionString(port)).createReceiver(queue, { maxAutoLockRenewalDurationInMs: 0 });
}

async function completeInTransaction(queue: string, { lockToken = "" }: ServiceBusReceivedMessage): Promise<string> {
  const client = await Transactor.connect(other.port, putToken(other.port));
  const id = await client.declare();
  const value = typed("map", [
    ["disposition-status", "completed"],
    ["lock-tokens", arrayOf("uuid", [lockToken])],
  ]);
  await client.request(
    `${queue}/$management`,
    { applicationProperties: [["operation", "com.microsoft:update-disposition"]], body: { type: "amqp-value", value } },
    id,
  );
  return (await client.discharge(id).finally(() => client.destroy())).type;
}

it.each(["running", "crashed"])("the locks of a %s gateway are renewed and settled through another", async (queue) => {
  const client = connect(connectionString(other.port));
  await client.createSender(queue).sendMessages([0, 1, 2, 3, 4].map((body) => ({ body })));
  const [first, second] = [receiverOn(holder, queue), receiverOn(other, queue)];
  const [completed, dead, transacted, postponed, outdated] = [
    await receiveOne(first),
    await receiveOne(first),
    await receiveOne(first),
    await receiveOne(first),
    await receiveOne(first),
  ];
  await first.deferMessage(postponed);
  const deferred = await first.receiveDeferredMessages(postponed.sequenceNumber ?? []);
  await first.abandonMessage(outdated);
  const abandoned = await receiveOne(first);
  await first.close();
  if (queue === "crashed") await holder.crash();

  for (const until of await Promise.all(
    [completed, completed, ...deferred].map((message) => second.renewMessageLock(message)),
  ))
    expect(until.getTime()).toBeGreaterThan(Date.now());
  for (const message of [outdated, postponed])
    await expect(second.renewMessageLock({ ...completed, lockToken: message.lockToken ?? "" })).rejects.toMatchObject(
      LOST,
    );
  for (const message of [completed, ...deferred]) await second.completeMessage(message);
  await expect(second.completeMessage(completed)).rejects.toMatchObject(LOST);
  await second.deadLetterMessage(dead, { deadLetterReason: "odd", deadLetterErrorDescription: "" });
  expect(await completeInTransaction(queue, transacted)).toBe("accepted");
  await second.abandonMessage(abandoned, { tried: 2 });
  expect(await receiveOne(second)).toMatchObject({ body: 4, deliveryCount: 2, applicationProperties: { tried: 2 } });
  expect(await second.peekMessages(10)).toMatchObject([{ body: 4 }]);
  expect(await client.createReceiver(queue, { subQueueType: "deadLetter" }).peekMessages(10)).toMatchObject([
    { body: 1, deadLetterReason: "odd" },
  ]);
});

it("a send that NATS does not confirm is rejected with a condition that every SDK retries", async () => {
  const client = await Transactor.connect(other.port, putToken(other.port));
  const links = [await client.sender("running"), await client.sender("news")];
  process.kill(nats.pid, "SIGSTOP");
  const outcomes = await Promise.all(
    links.map((link) => client.sendOctets(link, encodeMessage({ body: Buffer.from("x") }))),
  ).finally(() => process.kill(nats.pid, "SIGCONT"));
  client.destroy();
  expect(outcomes).toMatchObject(
    links.map(() => ({ type: "rejected", error: { condition: "com.microsoft:timeout" } })),
  );
});
