// Messages are removed through one gateway, while their receivers stay attached to another.
import type { ServiceBusReceivedMessage, ServiceBusReceiver } from "@azure/service-bus";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { startNats } from "../harness/nats/server.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { releaseAll } from "../harness/owned.ts";
import { type BusGateway, startBusGateway } from "../harness/servicebus/bus-gateway.ts";
import { connect, putToken, receiveOne } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

let taps: readonly [NatsTap, NatsTap];
let holder: BusGateway;
let operator: BusGateway;
let sessions = 0;

beforeAll(async () => {
  const port = Number(new URL((await startNats()).url).port);
  const queues = [
    { Name: "orders" },
    { Name: "jobs" },
    { Name: "parked" },
    { Name: "carts", Properties: { RequiresSession: true } },
  ];
  taps = [await NatsTap.start(port), await NatsTap.start(port)];
  [holder, operator] = [await startBusGateway(taps[0].url, queues), await startBusGateway(taps[1].url, queues)];
});
afterAll(async () => {
  for (const gateway of [holder, operator]) await gateway.close();
  await releaseAll();
});

const LOCK_LOST = { code: "MessageLockLost" };
const explore = (path: string) => operator.administration.explorer.explore(path);
const REMOVALS = {
  "a discard": async (path: string) => (await explore(path)).move({}, { kind: "discard" }),
  $messages: () => operator.administration.empty(),
  $reset: () => operator.administration.reset(),
};

type Step = (session: ServiceBusReceiver, message: ServiceBusReceivedMessage) => Promise<unknown>;
const abandon: Step = (session, message) => session.abandonMessage(message);
const STATES: Readonly<Record<string, { readonly before?: Step; readonly after?: Step }>> = {
  abandoned: { before: abandon },
  deferred: { before: (session, message) => session.deferMessage(message) },
  "locked, and then abandoned": { after: abandon },
  "locked, and then completed": { after: (session, message) => session.completeMessage(message) },
  "locked, and then deferred": { after: (session, message) => session.deferMessage(message) },
  "locked, and then dead-lettered": { after: (session, message) => session.deadLetterMessage(message) },
};

describe.for(Object.entries(REMOVALS))("after %s", ([, remove]) => {
  it.for(Object.entries(STATES))("of a message that was %s, its session goes on", async ([, { before, after }]) => {
    const client = connect(holder.connection);
    const [sender, sessionId] = [client.createSender("carts"), `s${++sessions}`];
    await sender.sendMessages({ sessionId, body: "removed" });
    const session = await client.acceptSession("carts", sessionId);
    const message = await receiveOne(session);
    await before?.(session, message);
    await remove("carts");
    if (after !== undefined) await expect(after(session, message)).rejects.toMatchObject(LOCK_LOST);
    await session.setSessionState("state");
    await session.renewSessionLock();
    await sender.sendMessages({ sessionId, body: "next" });
    const next = await receiveOne(session);
    expect(next.body).toBe("next");
    await session.completeMessage(next);
    expect(await operator.administration.counts("carts")).toMatchObject({ active: 0, deadLetter: 0 });
  });

  it("each use of a queue's lock fails", async () => {
    const client = connect(holder.connection);
    const receiver = client.createReceiver("orders", { maxAutoLockRenewalDurationInMs: 0 });
    const renew: Step = (_, message) => receiver.renewMessageLock(message);
    for (const use of [renew, ...Object.values(STATES).flatMap(({ after }) => after ?? [])]) {
      await client.createSender("orders").sendMessages({ body: 1 });
      const message = await receiveOne(receiver);
      await remove("orders");
      await expect(use(receiver, message)).rejects.toMatchObject(LOCK_LOST);
    }
  });

  it("a transaction that completes the message stores nothing", async () => {
    const client = await Transactor.connect(holder.port, putToken(holder.port));
    onTestFinished(() => client.destroy());
    await connect(holder.connection).createSender("jobs").sendMessages({ body: 1 });
    const source = await client.receiver("jobs", 1);
    const taken = await client.take(source);
    await remove("jobs");
    const txnId = await client.declare();
    client.accept(taken, txnId);
    await client.send(await client.sender("jobs"), "result", txnId);
    expect(await client.discharge(txnId, false)).toMatchObject({ type: "rejected" });
    expect(await operator.administration.counts("jobs")).toMatchObject({ active: 0 });
  });
});

it.for(["orders", "carts"])("a move leaves a message of %s that is locked at another gateway", async (path) => {
  const client = connect(holder.connection);
  await client.createSender(path).sendMessages({ sessionId: "moved", body: 1 });
  const receiver = path === "carts" ? await client.acceptSession(path, "moved") : client.createReceiver(path);
  const message = await receiveOne(receiver);
  const result = await (await explore(path)).move({}, { kind: "queue", name: "parked" });
  expect(result).toMatchObject({ moved: 0, skipped: [{ count: 1 }] });
  await receiver.completeMessage(message);
});

it.for(["$messages", "$reset"] as const)("%s deletes a dead letter that is stored meanwhile", async (name) => {
  const client = connect(holder.connection);
  await client.createSender("orders").sendMessages({ body: 1 });
  const receiver = client.createReceiver("orders");
  const message = await receiveOne(receiver);
  taps[1].hold(/PURGE\.AMQP_SB/);
  const removing = REMOVALS[name]();
  await expect.poll(() => taps[1].heldCount).toBeGreaterThan(0);
  await receiver.deadLetterMessage(message);
  taps[1].release();
  await removing;
  expect(await operator.administration.counts("orders")).toMatchObject({ active: 0, deadLetter: 0 });
});
