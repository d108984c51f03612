// A transaction in which nothing is done for too long is rolled back by the broker: its messages are there for others.
import { setTimeout as sleep } from "node:timers/promises";
import { type ConfirmChannel, connect } from "amqplib";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { releaseAll } from "../harness/owned.ts";
import { missing, runScript } from "../harness/script.ts";
import { Transactor } from "../harness/transactor.ts";

/** Seconds. */
const TIMEOUT = 1;
const TIMED_OUT = { type: "rejected", error: { condition: "amqp:transaction:timeout" } };

let gateway: BootedGateway;
let channel: ConfirmChannel;

beforeAll(async () => {
  gateway = await bootGateway({ env: { AMQP_TRANSACTION_TIMEOUT: `${TIMEOUT}` } });
  channel = await (await connect(gateway.url)).createConfirmChannel();
});
afterAll(releaseAll);

beforeEach(async () => {
  for (const queue of ["from", "to"]) {
    await channel.assertQueue(queue);
    await channel.purgeQueue(queue);
  }
  channel.sendToQueue("from", Buffer.from("0"));
  channel.sendToQueue("from", Buffer.from("1"));
  await channel.waitForConfirms();
});

const ready = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount;

it("requeues the messages that were settled in it, and publishes nothing", async () => {
  const client = await Transactor.connect(gateway.port);
  const [source, sender] = [await client.receiver("from", 1), await client.sender("to")];
  const txn = await client.declare();
  client.accept(await client.take(source), txn);
  await client.send(sender, "a", txn);
  // The first comes again, to the credit that was given with its outcome or to the next client.
  await expect.poll(() => gateway.lines.some(({ msg }) => /transaction was idle/.test(msg))).toBe(true);
  expect(await client.send(sender, "b", txn)).toMatchObject(TIMED_OUT);
  expect(await client.discharge(txn)).toMatchObject(TIMED_OUT);
  expect(await client.discharge(await client.declare())).toEqual({ type: "accepted" });
  expect(await ready("to")).toBe(0);
  client.destroy();
  await expect.poll(() => ready("from")).toBe(2);
});

it("leaves one alone in which nothing was done yet, as consumers have that wait for a message", async () => {
  const client = await Transactor.connect(gateway.port);
  const txn = await client.declare();
  await sleep(1_500 * TIMEOUT);
  expect(await client.discharge(txn)).toEqual({ type: "accepted" });
  client.destroy();
});

const PYTHON = "/usr/bin/python3";
const reason = missing("qpid-proton", [PYTHON, "-c", "import proton"]);

it("tells qpid-proton, whose commit fails", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const file = "amqp10/python/proton_idle_transaction.py";
  const { checks, code, stderr } = await runScript(PYTHON, file, {
    AMQP_HOST: "127.0.0.1",
    AMQP_PORT: `${gateway.port}`,
    AMQP_IDLE: `${1.5 * TIMEOUT}`,
  });
  expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  expect(checks.length, stderr).toBe(1);
  expect(code, stderr).toBe(0);
  await expect.poll(() => ready("from")).toBe(2);
  expect(await ready("to")).toBe(0);
});
