import { expect, it, onTestFinished } from "vitest";
import type { Delivery } from "../../src/core/ports/message.ts";
import { commit } from "../../src/core/storage/transaction.ts";
import { Code } from "../../src/nats/api/api.ts";
import { NatsServer, NONE, open } from "./harness.ts";

async function start() {
  const server = await NatsServer.start();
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
  const { bus, delivering } = await start();
  const errors = [{ err_code: code, description }, { err_code: Code.batchDuplicate }];
  delivering.subscribe("mock", {
    callback: (_, request) => void request.respond(JSON.stringify({ error: errors.shift() })),
  });
  await delivering.flush();
  expect(await bus.publishAll([{ subject: "mock", properties: NONE, body: [], first: true }])).toBe("stored");
});

it("a transaction that accepts one delivery twice is committed", async () => {
  const { bus } = await start();
  const delivery = { queue: "q", sequence: 1, isPending: true, settle: () => undefined } as unknown as Delivery;
  const accepted = { delivery, outcome: "complete" } as const;
  expect(await commit({ jetstream: bus, root: "amqp", holdsLease: () => true }, [], [accepted, accepted])).toBe(
    "stored",
  );
});
