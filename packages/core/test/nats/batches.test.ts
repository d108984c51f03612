import { fake } from "@amqp/harness/fake.ts";
import { LARGE_PAYLOADS, startNats } from "@amqp/harness/nats/server.ts";
import { Code } from "@amqp/jetstream";
import type { Topology } from "@amqp/topology";
import { expect, it, onTestFinished } from "vitest";
import type { Delivery } from "../../src/ports/message.ts";
import { commit } from "../../src/storage/transaction.ts";
import { NONE, open } from "./harness.ts";

async function start() {
  const server = await startNats(LARGE_PAYLOADS);
  const opened = await open(server);
  onTestFinished(async () => {
    await opened.close();
    await server.stop();
  });
  return opened;
}

it.for([
  ["a deposed leader reports a pending write", Code.wrongSequenceNow, "wrong last sequence"],
  ["the server stopped while it wrote", Code.storeFailed, "store is closed"],
] as const)("a batch is asked for again if %s", async ([, code, description]) => {
  const { js, delivering } = await start();
  const errors = [{ err_code: code, description }, { err_code: Code.batchDuplicate }];
  delivering.subscribe("mock", {
    callback: (_, request) => void request.respond(JSON.stringify({ error: errors.shift(), stream: "AMQP", seq: 0 })),
  });
  await delivering.flush();
  expect(await js.publishAll([{ subject: "mock", properties: NONE, body: [], first: true }])).toBe("stored");
});

it("a transaction that accepts one delivery twice is committed", async () => {
  const { js } = await start();
  const delivery = fake<Delivery>({
    queue: "q",
    sequence: 1,
    isPending: true,
    settle: () => undefined,
    isRetained: undefined,
    redelivered: false,
  });
  const topology = fake<Topology>({ root: "amqp", queue: () => undefined });
  const accepted = { delivery, outcome: "complete" } as const;
  expect(await commit({ jetstream: js, topology, holdsLease: () => true }, [], [accepted, accepted])).toBe("stored");
});
