// A send or commit is complete when it is answered, even if its copies exceed one atomic batch of NATS.
import { encodeMessage } from "@amqp/codec10";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { startNats } from "../harness/nats/server.ts";
import { type BusGateway, startBusGateway } from "../harness/servicebus/bus-gateway.ts";
import { connect, putToken, receiveOne } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const subscriptions = (count: number, more: object = {}): object[] =>
  range(count).map((n) => ({ Name: `s${n}`, ...more }));

/** 1,050 rules with actions make as many copies. */
const COPYING_RULES = range(105).map((n) => ({
  Name: `r${n}`,
  Properties: { FilterType: "Sql", SqlFilter: { SqlExpression: "1=1" }, Action: { SqlExpression: `SET n = ${n}` } },
}));

let one: BusGateway;
let other: BusGateway;

beforeAll(async () => {
  const { url } = await startNats();
  const file = [
    [{ Name: "in" }, { Name: "failing", Properties: { ForwardDeadLetteredMessagesTo: "letters" } }],
    [
      { Name: "rules", Subscriptions: subscriptions(60) },
      { Name: "carts", Subscriptions: subscriptions(20, { Properties: { RequiresSession: true } }) },
      { Name: "once", Properties: { RequiresDuplicateDetection: true }, Subscriptions: subscriptions(30) },
      ...["wide", "letters"].map((Name) => ({ Name, Subscriptions: subscriptions(10, { Rules: COPYING_RULES }) })),
    ],
  ] as const;
  [one, other] = [await startBusGateway(url, ...file), await startBusGateway(url, ...file)];
  return () => Promise.all([one.close(), other.close()]);
});

async function transactor(): Promise<Transactor> {
  const client = await Transactor.connect(one.port, putToken(one.port));
  onTestFinished(() => client.destroy());
  return client;
}

async function activeIn(topic: string, ...names: readonly string[]): Promise<number[]> {
  const counts = await Promise.all(names.map((name) => other.administration.counts(`${topic}/Subscriptions/${name}`)));
  return counts.map(({ active }) => active);
}

it("rules and subscriptions that change after a commit do not affect its messages", async () => {
  const client = await transactor();
  const [link, txn] = [await client.sender("rules"), await client.declare()];
  await Promise.all(range(100).map((n) => client.send(link, `${n}`, txn)));
  expect(await client.discharge(txn)).toEqual({ type: "accepted" });
  await other.administration.deleteRule("rules/Subscriptions/s59", "$Default");
  await other.administration.create("subscription", "rules/Subscriptions/late", {});
  expect(await activeIn("rules", "s0", "s59", "late")).toEqual([100, 100, 0]);
});

it("a message that is sent after a commit follows its messages in their session", async () => {
  const client = await transactor();
  const sender = connect(other.connection).createSender("carts");
  await sender.createMessageBatch();
  const txn = await client.declare();
  for (const n of range(60))
    await client.request("carts", { properties: { groupId: "a" }, body: Buffer.from(`${n}`) }, txn);
  expect(await client.discharge(txn)).toEqual({ type: "accepted" });
  await sender.sendMessages({ sessionId: "a", body: 60 });
  const session = await connect(other.connection).acceptSession("carts", "s19", "a");
  expect((await session.peekMessages(100)).map(({ body }) => body)).toEqual(range(61));
});

it("duplicate detection drops all copies of a repeated message, and none of a new one", async () => {
  const client = await transactor();
  const link = await client.sender("once");
  for (const ids of [range(40), [...range(80), 79]]) {
    const txn = await client.declare();
    await Promise.all(ids.map((id) => client.send(link, `${id}`, txn, `${id}`)));
    expect(await client.discharge(txn)).toEqual({ type: "accepted" });
  }
  expect(await activeIn("once", ...range(30).map((n) => `s${n}`))).toEqual(Array(30).fill(80));
});

it("a single message with over 1,000 copies is stored before its answer, and before the link's next message", async () => {
  const client = await transactor();
  const link = await client.sender("wide");
  await Promise.all(["0", "1"].map((text) => client.sendOctets(link, encodeMessage({ body: Buffer.from(text) }))));
  expect(await activeIn("wide", "s0", "s9")).toEqual([210, 210]);
  const copies = await connect(other.connection).createReceiver("wide", "s9").peekMessages(210);
  expect(copies.map(({ body, applicationProperties }) => [body, Number(applicationProperties?.n)])).toEqual(
    [0, 1].flatMap((body) => range(105).map((n) => [body, n])),
  );
});

it("a dead letter is forwarded to a topic that makes over 1,000 copies", async () => {
  const client = connect(one.connection);
  await client.createSender("failing").sendMessages({ body: 1 });
  const receiver = client.createReceiver("failing");
  await receiver.deadLetterMessage(await receiveOne(receiver));
  expect(await activeIn("letters", "s0", "s9")).toEqual([105, 105]);
});

it("the messages that a commit completes are no longer counted after its answer", async () => {
  await connect(one.connection)
    .createSender("in")
    .sendMessages(range(200).map((body) => ({ body })));
  const client = await transactor();
  const [link, txn] = [await client.receiver("in", 200), await client.declare()];
  for (const _ of range(200)) client.accept(await client.take(link), txn);
  expect(await client.discharge(txn)).toEqual({ type: "accepted" });
  expect(await other.administration.counts("in")).toMatchObject({ active: 0 });
});
