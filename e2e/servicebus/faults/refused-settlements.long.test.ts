// Storage that was filled without prepayment can refuse a settlement. That ends its lock, so that a client which
// ignores the refusal cannot delete the message. .NET does not run here, so another client sends its SDK's frames.

import { setTimeout as sleep } from "node:timers/promises";
import { arrayOf, fields, type Outcome, typed } from "@amqp/codec10";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { expect, it, onTestFinished } from "vitest";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { start as runCommand } from "../../harness/gateways/command.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { fillReserve, LIMIT_BYTES, storedBytes, storeUnpaid } from "../../harness/servicebus/full-storage.ts";
import {
  connect,
  connectionString,
  manage,
  putToken,
  receiveOne,
  startNamespace,
} from "../../harness/servicebus/namespace.ts";
import { type Taken, Transactor } from "../../harness/transactor.ts";

const REFUSAL = { type: "rejected", error: { condition: "amqp:resource-limit-exceeded" } };
const LOCK_LOST = { statusCode: 410 };
/** At this part of the reserve, the storage takes no record of a settlement. */
const NO_RECORDS = 0.8;
const text = "x".repeat(8_000);
const failed = { type: "modified", deliveryFailed: true, undeliverableHere: false } as const;
const OUTCOMES = {
  suspended: {
    type: "rejected",
    error: { type: "error", condition: "com.microsoft:dead-letter", description: text, info: undefined },
  },
  abandoned: { ...failed, messageAnnotations: fields({ text }) },
  defered: { ...failed, undeliverableHere: true, messageAnnotations: fields({ text }) },
} as const satisfies Record<string, Outcome>;

/** Starts a NATS server and a gateway, whose queue has this many messages in the session "a". */
async function start(count: number, Properties: Record<string, unknown> = {}) {
  const nats = await startNats();
  const env = { NATS_URL: nats.url, AMQP_SHUTDOWN_TIMEOUT: "0" };
  const startGateway = async (changed = {}) => {
    const args = ["--stream-max-bytes", `${LIMIT_BYTES}`];
    const gateway = await startNamespace([{ Name: "jobs", Properties }], { env: { ...env, ...changed }, args });
    onTestFinished(gateway.stop);
    return gateway;
  };
  const gateway = await startGateway();
  const sdk = connect(connectionString(gateway.port));
  if (count > 0)
    await sdk.createSender("jobs").sendMessages(Array.from({ length: count }, (_, body) => ({ body, sessionId: "a" })));
  return { gateway, sdk, startGateway, nats };
}

async function dotNet({ port }: BootedGateway) {
  const properties = fields({ "user-agent": "azsdk-net-Messaging.ServiceBus/7.21.0" });
  const client = await Transactor.connect(port, putToken(port), { properties });
  onTestFinished(() => client.destroy());
  return client;
}

const uuidOf = (tag: Buffer) => tag.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
const tokenOf = ({ delivery }: Taken) => ({ "lock-tokens": arrayOf("uuid", [uuidOf(Buffer.from(delivery.tag))]) });
const settleByToken = (client: Transactor, taken: Taken, status: string) =>
  manage(client, "jobs", "update-disposition", {
    ...tokenOf(taken),
    "disposition-status": status,
    "properties-to-modify": typed("map", fields({ text })),
  });
const countsOf = ({ port }: BootedGateway) =>
  new ServiceBusAdministrationClient(connectionString(port)).getQueueRuntimeProperties("jobs");

it("no gateway completes a refused message, before or after a stop, and other locks last", async () => {
  const { gateway, startGateway } = await start(7);
  const other = await startGateway();
  await fillReserve(gateway, NO_RECORDS);
  const [client, elsewhere] = [await dotNet(gateway), await dotNet(other)];
  const link = await client.receiver("jobs", 7, true);
  const refused: Taken[] = [];
  for (const [status, outcome] of Object.entries(OUTCOMES)) {
    const [onLink, relayed] = [await client.take(link), await client.take(link)];
    expect(await client.settle(onLink, undefined, outcome)).toMatchObject(REFUSAL);
    expect(await settleByToken(elsewhere, relayed, status)).toMatchObject({ statusCode: 403 });
    refused.push(onLink, relayed);
  }
  const untouched = await client.take(link);
  const expectLost = async (through: Transactor) => {
    for (const taken of refused) expect(await settleByToken(through, taken, "completed")).toMatchObject(LOCK_LOST);
  };
  await expectLost(client);
  await expectLost(elsewhere);
  await gateway.stop();
  await expectLost(elsewhere);
  await other.stop();
  const next = await startGateway();
  const restarted = await dotNet(next);
  await expectLost(restarted);
  expect(await settleByToken(restarted, untouched, "completed")).toMatchObject({ statusCode: 200 });
  expect(await countsOf(next)).toMatchObject({ activeMessageCount: 6 });
});

it("a refusal ends a lock that has moved, although its lease lasts", async () => {
  const { gateway, startGateway } = await start(1, { LockDuration: "PT5M" });
  const other = await startGateway();
  const first = await dotNet(gateway);
  const taken = await first.take(await first.receiver("jobs", 1, true));
  await gateway.stop();
  await fillReserve(other, NO_RECORDS);
  const client = await dotNet(other);
  expect(await settleByToken(client, taken, "suspended")).toMatchObject({ statusCode: 403 });
  expect(await settleByToken(client, taken, "completed")).toMatchObject(LOCK_LOST);
  expect(await client.take(await client.receiver("jobs", 1, true))).toMatchObject({ deliveryCount: 0 });
});

it.for(Object.entries(OUTCOMES))(
  "no gateway completes a message whose outcome %s NATS has failed to write",
  async ([, outcome]) => {
    const { gateway, startGateway, nats } = await start(1);
    const tap = await NatsTap.start(nats.port);
    const failing = await startGateway({ NATS_URL: tap.url, AMQP_NATS_TIMEOUT: "2" });
    const client = await dotNet(failing);
    const taken = await client.take(await client.receiver("jobs", 1, true));
    tap.intercept = ({ subject, reply }, send) => {
      if (!subject.startsWith("amqp-sb.") || subject.startsWith("amqp-sb.$")) return false;
      const answer = JSON.stringify({ error: { code: 500, err_code: 10_077, description: "input/output error" } });
      if (reply !== "") send(`PUB ${reply} ${answer.length}\r\n${answer}\r\n`);
      return true;
    };
    expect(await client.settle(taken, undefined, outcome)).toMatchObject({ type: "rejected" });
    tap.intercept = () => false;
    expect(await settleByToken(client, taken, "completed")).toMatchObject(LOCK_LOST);
    await failing.stop();
    expect(await settleByToken(await dotNet(gateway), taken, "completed")).toMatchObject(LOCK_LOST);
    expect(await countsOf(gateway)).toMatchObject({ activeMessageCount: 1 });
  },
);

it("a refusal ends the lock of a deferred message, which stays deferred", async () => {
  const { gateway, sdk } = await start(1);
  const receiver = sdk.createReceiver("jobs");
  const { sequenceNumber = [] } = await receiveOne(receiver).then(async (message) => {
    await receiver.deferMessage(message);
    return message;
  });
  await fillReserve(gateway, NO_RECORDS);
  const [deferred = expect.unreachable()] = await receiver.receiveDeferredMessages(sequenceNumber);
  await expect(receiver.deferMessage(deferred, { text })).rejects.toMatchObject({ code: "QuotaExceeded" });
  await expect(receiver.completeMessage(deferred)).rejects.toMatchObject({ code: "MessageLockLost" });
  await expect.poll(() => receiver.receiveDeferredMessages(sequenceNumber).catch(() => [])).toHaveLength(1);
});

it("more refusals than the list of tokens holds are all settled, lose nothing, and stay within the limit", async () => {
  const { gateway, startGateway } = await start(0);
  const other = await startGateway();
  await storeUnpaid(gateway, 1_500);
  await fillReserve(gateway, NO_RECORDS);
  const [client, elsewhere] = [await dotNet(gateway), await dotNet(other)];
  const link = await client.receiver("jobs", 50, true);
  const refused: Taken[] = [];
  while (refused.length < 1_500) {
    const batch = [await client.take(link), ...client.takeReady(link)];
    const answers = await Promise.all(batch.map((taken) => client.settle(taken, undefined, OUTCOMES.abandoned)));
    for (const answer of answers) expect(answer).toMatchObject(REFUSAL);
    expect(link.unsettled).toBeLessThanOrEqual(50 - batch.length);
    link.grant(batch.length);
    refused.push(...batch);
  }
  await gateway.stop();
  // The first tokens have left the list since.
  for (const taken of [...refused.slice(0, 10), ...refused.slice(-10)])
    expect(await settleByToken(elsewhere, taken, "completed")).toMatchObject(LOCK_LOST);
  expect(await countsOf(other)).toMatchObject({ totalMessageCount: 1_500 });
  expect(await storedBytes(other)).toBeLessThan(LIMIT_BYTES);
});

it.for(Object.entries(OUTCOMES))("a session goes on after the refused outcome %s", async ([status, outcome]) => {
  const { gateway } = await start(2, { RequiresSession: true, MaxDeliveryCount: 3 });
  await fillReserve(gateway, NO_RECORDS);
  const client = await dotNet(gateway);
  const link = await client.receiver("jobs", 1, true, fields({ "com.microsoft:session-filter": "a" }));
  const takeNext = async (text: string) => {
    const taken = await client.take(link);
    expect(taken.text).toBe(text);
    return taken;
  };
  // An abandoned message keeps its place as long as its delivery limit would let it.
  for (let attempts = status === "abandoned" ? 3 : 1; attempts > 0; attempts--) {
    const refused = await takeNext("0");
    expect(await client.settle(refused, undefined, outcome)).toMatchObject(REFUSAL);
    expect(await settleByToken(client, refused, "completed")).toMatchObject(LOCK_LOST);
    link.grant(1);
  }
  expect(await client.settle(await takeNext("1"), undefined, { type: "accepted" })).toMatchObject({ type: "accepted" });
  expect(await countsOf(gateway)).toMatchObject({ activeMessageCount: 1 });
});

it.for(Object.entries(OUTCOMES))("Java learns of a refused outcome %s", async ([, outcome]) => {
  const { gateway } = await start(1);
  await fillReserve(gateway, NO_RECORDS);
  const properties = fields({ product: "azure-messaging-servicebus" });
  const client = await Transactor.connect(gateway.port, putToken(gateway.port), { properties });
  onTestFinished(() => client.destroy());
  const link = await client.receiver("jobs", 1, true);
  expect(await client.settle(await client.take(link), undefined, outcome)).not.toMatchObject({ type: outcome.type });
  await expect.poll(() => link.unsettled).toBe(0);
});

it("a refused commit ends the lock of its dead letter, and not that of its completion", async () => {
  const { gateway } = await start(2);
  await fillReserve(gateway, NO_RECORDS);
  const client = await dotNet(gateway);
  const link = await client.receiver("jobs", 2, true);
  const [dead, completed] = [await client.take(link), await client.take(link)];
  const txnId = await client.declare();
  await client.settle(dead, txnId, OUTCOMES.suspended);
  await client.settle(completed, txnId, { type: "accepted" });
  expect(await client.discharge(txnId)).toMatchObject(REFUSAL);
  expect(await settleByToken(client, dead, "completed")).toMatchObject(LOCK_LOST);
  expect(await client.settle(completed, undefined, { type: "accepted" })).toMatchObject({ type: "accepted" });
  expect(link.unsettled).toBe(0);
});

it.for([false, true])("a refused deferral waits for room uncounted; with sessions: %s", async (RequiresSession) => {
  const { gateway, sdk } = await start(2, { RequiresSession, MaxDeliveryCount: 1 });
  const makeRoom = await fillReserve(gateway, NO_RECORDS);
  const receiver = RequiresSession ? await sdk.acceptSession("jobs", "a") : sdk.createReceiver("jobs");
  const message = await receiveOne(receiver);
  await expect(receiver.deferMessage(message)).rejects.toMatchObject({ code: "QuotaExceeded" });
  await sleep(100);
  expect(await receiveOne(receiver)).toMatchObject({ body: 1 });
  expect(await receiver.receiveMessages(1, { maxWaitTimeInMs: 3_000 })).toEqual([]);
  await makeRoom();
  const again = await receiveOne(receiver);
  expect(again).toMatchObject({ body: 0, deliveryCount: 0 });
  await receiver.deferMessage(again);
});

it("refused dead letters starve no live message, without a delivery limit", async () => {
  const { gateway } = await start(40, { MaxDeliveryCount: 2_147_483_647 });
  await fillReserve(gateway, NO_RECORDS);
  const client = await dotNet(gateway);
  const link = await client.receiver("jobs", 0, true);
  for (let body = 0; body < 40; body++) {
    link.grant(1);
    const taken = await client.take(link);
    expect(taken.text).toBe(`${body}`);
    if (body < 30) expect(await client.settle(taken, undefined, OUTCOMES.suspended)).toMatchObject(REFUSAL);
  }
});

it("check warns if the room for the settlements makes the storage count as full", async () => {
  const { gateway } = await start(1);
  const env = { NATS_URL: gateway.natsUrl, AMQP_STREAM_MAX_BYTES: `${LIMIT_BYTES}` };
  const check = async () => (await runCommand(["check"], env).end).out;
  expect(await check()).not.toContain("counts as full");
  await storeUnpaid(gateway, 1_000);
  expect(await check()).toMatch(/AMQP_SB.*counts as full.*for their settlements/);
});
