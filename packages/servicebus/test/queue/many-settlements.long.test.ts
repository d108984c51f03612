// One disposition can settle thousands of messages, and the requests of other clients wait behind its writes.
import { encodeMessage, Message, type Outcome } from "@amqp/codec10";
import { LARGE_PAYLOADS, startNats } from "@amqp/harness/nats/server.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Lines, until } from "../../../core/test/nats/harness.ts";
import { readOptions } from "../../src/descriptions/description.ts";
import { Store } from "../../src/nats/store.ts";
import type { HeldMessage, Taken } from "../../src/queue/held-message.ts";
import { Queue } from "../../src/queue/queue.ts";
import { FAILED } from "../../src/queue/settlement.ts";

const COUNT = 5_000;
const BATCH = 500;

async function lockMany() {
  const server = await startNats(LARGE_PAYLOADS);
  const [publishing, delivering] = [await server.connect(), await server.connect()];
  const log = new Lines();
  const store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 60_000, log });
  onTestFinished(() => store.close().then(() => server.stop()));
  await store.open();
  const settings = { options: readOptions({ kind: "queue", path: "q", properties: {} }), longestLock: 0 };
  const context = { store, log, find: () => undefined };
  const queue = new Queue("q", "q", settings, new Queue("dead", "q$dlq", settings, undefined, context), context);
  await queue.open();
  const copy = () => queue.copies(new Message(encodeMessage({ body: Buffer.alloc(1) })));
  for (let sent = 0; sent < COUNT; sent += BATCH)
    await store.append(Array.from({ length: BATCH }, copy).flat(), { kind: "record" });
  const locks: HeldMessage[] = [];
  const pull = queue.pull({
    message: (message) => locks.push((queue.take(message) as Taken).held),
    ended: (missing) => pull.request(missing, true),
  });
  pull.request(COUNT, true);
  await until(() => locks.length === COUNT);
  await pull.drain();
  return { store, queue, locks };
}

it.for<[string, Outcome, "append" | "remove"]>([
  ["abandons", FAILED, "append"],
  ["dead-letters", { type: "rejected", error: undefined }, "append"],
  ["completes", { type: "accepted" }, "remove"],
])("%s many messages with a limited number of open requests", async ([, outcome, write]) => {
  const { store, queue, locks } = await lockMany();
  const original = store[write].bind(store) as (...terms: unknown[]) => Promise<never>;
  let [open, most] = [0, 0];
  vi.spyOn(store, write).mockImplementation((...terms: unknown[]) => {
    most = Math.max(most, ++open);
    return original(...terms).finally(() => open--);
  });
  // The first message stays locked, so no purge can replace the single deletions.
  const results = await Promise.all(locks.slice(1).map((held) => queue.settlement.settle(held, outcome)));
  expect(new Set(results)).toEqual(new Set([true]));
  expect(most).toBeGreaterThan(0);
  expect(most).toBeLessThan(COUNT / 2);
});
