// A Service Bus message is confirmed only after the sync of its stream, on each path by which the store writes it.
import { startNats } from "@amqp/harness/nats/server.ts";
import { expect, it, onTestFinished } from "vitest";
import { SERVICE_BUS_ROOT as ROOT } from "../../core/src/nats/provision/specs.ts";
import { bytes, Lines } from "../../core/test/nats/harness.ts";
import { Store } from "../src/nats/store.ts";

const MESSAGE = { subject: `${ROOT}.q.m.active`, payload: bytes("x") };

/** Opens a store whose syncs fail once it is open. */
async function openFailingStore(): Promise<Store> {
  const server = await startNats();
  const [publishing, delivering] = [await server.connect(), await server.connect()];
  let isFailing = false;
  const syncStream = async (): Promise<void> => {
    if (isFailing) throw new Error("EIO");
  };
  const store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 30_000, syncStream, log: new Lines() });
  onTestFinished(async () => {
    await store.close();
    await Promise.all([publishing.close(), delivering.close()]);
    await server.stop();
  });
  await store.open();
  isFailing = true;
  return store;
}

it("a single message is not confirmed if the sync fails", async () => {
  const store = await openFailingStore();
  const outcome = new Promise((resolve) =>
    store.publish(MESSAGE.subject, MESSAGE.payload, { published: (_, outcome) => resolve(outcome) }, 1),
  );
  expect(await outcome).toBe("unknown");
});

it("a batch is not confirmed if the sync fails", async () => {
  const store = await openFailingStore();
  await expect(store.append([MESSAGE, MESSAGE], { kind: "send" })).rejects.toThrow("not synced to disk");
});
