// The room that messages reserve for their settlements can exceed the limit. A handler's result must fit all the same,
// or the handler abandons a good message until that becomes a dead letter.
import type { ServiceBusClient } from "@azure/service-bus";
import { expect, it, onTestFinished } from "vitest";
import { runCommand } from "../../harness/gateways/command.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { fillBySending, LIMIT_BYTES, storedBytes, storeUnpaid } from "../../harness/servicebus/full-storage.ts";
import { connect, connectionString, type QueueEntry, startNamespace } from "../../harness/servicebus/namespace.ts";

const MESSAGE = { body: Buffer.alloc(100) };
const BATCH = 20;
const WITH_TRACE = { deadLetterReason: "Failed", deadLetterErrorDescription: "x".repeat(4_000) };

async function start(queues: readonly QueueEntry[]) {
  const args = ["--stream-max-bytes", `${LIMIT_BYTES}`];
  const gateway = await startNamespace([...queues, { Name: "results" }], { args });
  onTestFinished(gateway.stop);
  return { gateway, client: connect(connectionString(gateway.port)) };
}

async function deadLetter(client: ServiceBusClient, count: number, reason?: typeof WITH_TRACE): Promise<void> {
  const receiver = client.createReceiver("jobs");
  for (let left = count; left > 0;) {
    const messages = await receiver.receiveMessages(Math.min(left, 50));
    await Promise.all(messages.map((message) => receiver.deadLetterMessage(message, reason)));
    left -= messages.length;
  }
  await receiver.close();
}

/** Handles this many messages of each queue: sends a result, which is read at once, and then completes the message. */
async function handle(client: ServiceBusClient, queues: readonly string[], count: number): Promise<void> {
  const sender = client.createSender("results");
  const results = client.createReceiver("results", { receiveMode: "receiveAndDelete" });
  for (const receiver of queues.map((queue) => client.createReceiver(queue)))
    for (let left = count; left > 0;)
      for (const message of await receiver.receiveMessages(Math.min(left, BATCH))) {
        await sender.sendMessages({ ...MESSAGE });
        await Promise.all([results.receiveMessages(1), receiver.completeMessage(message)]);
        left--;
      }
}

it("results fit after an operator has moved the dead letters back", async () => {
  const { gateway, client } = await start([{ Name: "jobs" }]);
  const sender = client.createSender("jobs");
  for (let round = 0; round < 2; round++) await deadLetter(client, await fillBySending(sender, MESSAGE, 50));
  const moved = await runCommand(["queue", "move", "jobs", "--dead-letters", "--data-dir", gateway.dataDir]);
  expect(moved).toMatchObject({ code: 0 });
  await handle(client, ["jobs"], BATCH);
});

it("results fit after forwarded dead letters have become messages", async () => {
  const Properties = { ForwardDeadLetteredMessagesTo: "errors" };
  const { gateway, client } = await start([{ Name: "jobs", Properties }, { Name: "errors" }]);
  const count = await fillBySending(client.createSender("jobs"), MESSAGE, 50);
  await deadLetter(client, Math.floor(count / 2), WITH_TRACE);
  await handle(client, ["jobs"], BATCH);
  expect(await storedBytes(gateway)).toBeLessThan(LIMIT_BYTES);
});

it.for([1, ...inLongRun(25)])("results fit beside a backlog in %i queues that has reserved nothing", async (length) => {
  const queues = Array.from({ length }, (_, index) => `jobs${index}`);
  const { gateway, client } = await start(queues.map((Name) => ({ Name })));
  for (const queue of queues) await storeUnpaid(gateway, 1_000 / length, queue);
  await expect(client.createSender("jobs0").sendMessages({ ...MESSAGE })).rejects.toMatchObject({
    code: "QuotaExceeded",
  });
  // Afterwards the reservations are within the limit again.
  await handle(client, queues, 200 / length);
});

it("producers of other queues leave room for every settlement", async () => {
  const others = Array.from({ length: 12 }, (_, index) => `other${index}`);
  const { client } = await start(["jobs", ...others].map((Name) => ({ Name })));
  const count = await fillBySending(client.createSender("jobs"), { body: Buffer.alloc(4_000) }, 20);
  let admitted = 0;
  for (const other of others)
    admitted += await fillBySending(client.createSender(other), { body: Buffer.alloc(4_000) });
  // They share three quarters of the reserve, which is a tenth of the limit.
  expect(admitted * 5_000).toBeLessThan(LIMIT_BYTES * 0.08);
  await deadLetter(client, count, WITH_TRACE);
});
