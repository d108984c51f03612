// Transactions: what several links of a connection publish and settle happens together, or not at all.
import type { ConfirmChannel } from "amqplib";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { openConfirmChannel, queueName } from "../harness/amqplib/session.ts";
import { target } from "../harness/gateways/target.ts";
import { missing, runScript } from "../harness/script.ts";
import { Transactor } from "../harness/transactor.ts";

let channel: ConfirmChannel;
let [from, to] = ["", ""];
let client: Transactor;

beforeEach(async () => {
  channel = await openConfirmChannel();
  [from, to] = [queueName(), queueName()];
  for (const queue of [from, to]) await channel.assertQueue(queue);
  for (const text of ["0", "1", "2"]) channel.sendToQueue(from, Buffer.from(text));
  await channel.waitForConfirms();
  client = await Transactor.connect(target().port);
});
afterEach(() => client.destroy());

async function textsOf(queue: string): Promise<string[]> {
  const texts: string[] = [];
  for (;;) {
    const message = await channel.get(queue, { noAck: true });
    if (message === false) return texts;
    texts.push(message.content.toString());
  }
}

const ready = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount;

describe("a transaction", () => {
  it("that is committed publishes and acknowledges at once, on links of several sessions", async () => {
    const [source, sender, other] = [
      await client.receiver(from, 2),
      await client.sender(to),
      await client.sender(`/queues/${to}`),
    ];
    const txn = await client.declare();
    const taken = [await client.take(source), await client.take(source)];
    for (const each of taken) client.accept(each, txn);
    expect(await client.send(sender, "a", txn)).toEqual({ type: "accepted" });
    expect(await client.send(other, "b", txn)).toEqual({ type: "accepted" });
    expect(await ready(to)).toBe(0);
    expect(await client.discharge(txn)).toEqual({ type: "accepted" });
    expect(await textsOf(to)).toEqual(["a", "b"]);
    client.destroy();
    // Credit was given for the third too: it was never part of the transaction.
    await expect.poll(() => ready(from)).toBe(1);
    expect(await textsOf(from)).toEqual(["2"]);
  });

  it("that is rolled back publishes nothing, and requeues the messages that it settled", async () => {
    const [source, sender] = [await client.receiver(from, 1), await client.sender(to)];
    const txn = await client.declare();
    const first = await client.take(source);
    expect(first).toMatchObject({ text: "0", deliveryCount: 0 });
    await client.send(sender, "a", txn);
    client.accept(first, txn);
    expect(await client.discharge(txn, true)).toEqual({ type: "accepted" });
    source.grant(2);
    const counts = new Map<string, number>();
    while (counts.size < 3) {
      const { text, deliveryCount } = await client.take(source);
      counts.set(text, deliveryCount);
    }
    expect([counts.get("0"), counts.get("1"), counts.get("2")]).toEqual([1, 0, 0]);
    expect(await ready(to)).toBe(0);
  });

  it("ends with its connection", async () => {
    const [source, sender] = [await client.receiver(from, 3), await client.sender(to)];
    const txn = await client.declare();
    for (let count = 0; count < 3; count++) client.accept(await client.take(source), txn);
    await client.send(sender, "a", txn);
    client.destroy();
    await expect.poll(() => ready(from)).toBe(3);
    expect(await textsOf(from)).toEqual(["0", "1", "2"]);
    expect(await ready(to)).toBe(0);
  });

  it("is independent of other transactions, and of work outside them", async () => {
    const sender = await client.sender(to);
    const [first, second] = [await client.declare(), await client.declare()];
    await client.send(sender, "first", first);
    await client.send(sender, "second", second);
    await client.discharge(second);
    expect(await textsOf(to)).toEqual(["second"]);
    await client.discharge(first);
    expect(await textsOf(to)).toEqual(["first"]);
  });

  it("is refused if its client no longer holds one of its messages", async () => {
    const [source, sender] = [await client.receiver(from, 1), await client.sender(to)];
    const txn = await client.declare();
    client.accept(await client.take(source), txn);
    await client.send(sender, "a", txn);
    await channel.deleteQueue(from);
    const refused = { type: "rejected", error: { condition: "amqp:transaction:rollback" } };
    expect(await client.discharge(txn)).toMatchObject(refused);
    expect(await ready(to)).toBe(0);
  });

  it("that is not declared is unknown", async () => {
    const unknown = { type: "rejected", error: { condition: "amqp:transaction:unknown-id" } };
    expect(await client.discharge(Buffer.from("none"))).toMatchObject(unknown);
    expect(await client.send(await client.sender(to), "a", Buffer.from("none"))).toMatchObject(unknown);
  });

  it("that is not declared requeues the messages that are settled in it", async () => {
    const source = await client.receiver(from, 3);
    client.accept(await client.take(source), Buffer.from("none"));
    expect(await client.ended(source)).toMatchObject({ condition: "amqp:transaction:unknown-id" });
    await expect.poll(() => ready(from)).toBe(3);
  });
});

const PYTHON = "/usr/bin/python3";
const reason = missing("qpid-proton", [PYTHON, "-c", "import proton"]);

it("qpid-proton commits and rolls back", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const file = "amqp10/python/proton_transactions.py";
  const { checks, code, stderr } = await runScript(PYTHON, file, { AMQP_FROM: from, AMQP_TO: to });
  expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  expect(checks.length, stderr).toBe(3);
  expect(code, stderr).toBe(0);
  expect(await textsOf(to)).toEqual(["0 moved", "1 moved", "2 moved"]);
  expect(await ready(from)).toBe(0);
});
