// Each kind of write that must survive a power cut depends on the sync of its own stream: it is not confirmed if that
// sync fails.
import { encodeProperties } from "@amqp/codec";
import { startNats } from "@amqp/harness/nats/server.ts";
import { PATIENCE } from "@amqp/harness/patience.ts";
import { openBucket } from "@amqp/topology";
import { expect, it, onTestFinished } from "vitest";
import type { NatsJetStream } from "../../src/nats/jetstream.ts";
import { withSyncedWrites } from "../../src/nats/persistence.ts";
import type { JetStream, PublishOutcome, PublishSink } from "../../src/ports/jetstream.ts";
import { bytes, NONE, open } from "./harness.ts";

const SUBJECT = "amqp._.q";
const PERSISTENT = { properties: encodeProperties({ deliveryMode: 2 }), body: [bytes("x")] };

/** Opens a JetStream whose syncs all fail. `synced` lists the streams that it has tried to sync. */
async function start() {
  const server = await startNats();
  const synced: string[] = [];
  const syncStream = async (stream: string): Promise<void> => {
    synced.push(stream);
    throw new Error("EIO");
  };
  const opened = await open(server, { syncStream, syncFedStreams: () => syncStream("FED") });
  onTestFinished(async () => {
    await opened.close();
    await server.stop();
  });
  return { ...opened, synced, syncStream };
}

function outcomeOf(publish: (sink: PublishSink) => void): Promise<PublishOutcome> {
  return new Promise((resolve) => publish({ published: (_, outcome) => resolve(outcome) }));
}

it.for<[string, RegExp, (js: JetStream) => Promise<unknown>]>([
  ["a transaction", /^AMQP$/, (js) => js.publishAll([{ subject: SUBJECT, ...PERSISTENT }])],
  [
    "a dead letter without a delivery mode",
    /^AMQP$/,
    (js) => {
      const routed = { origin: SUBJECT, isDeadLetter: true };
      return outcomeOf((sink) => js.publish(SUBJECT, NONE, [bytes("x")], sink, 1, undefined, routed));
    },
  ],
  [
    "a delayed message",
    /^AMQP_DELAY$/,
    async (js) => {
      const delays = js.sideStreams.ofDelays("amqp");
      await delays.provision(() => undefined);
      return await outcomeOf((sink) => delays.schedule(Date.now() + 3_600_000, [bytes("x")], sink, 1, PERSISTENT));
    },
  ],
  [
    "a stream queue's message",
    /^AMQP_.+7$/,
    async (js) => {
      const stream = js.sideStreams.ofQueue("amqp", { name: "log", id: 7 });
      await stream.provision(() => undefined);
      return await outcomeOf((sink) => stream.publish(PERSISTENT, undefined, sink, 1));
    },
  ],
])("%s is not confirmed if the sync of its stream fails", async ([, stream, write]) => {
  const { js, synced } = await start();
  expect(await write(js)).toBe("unknown");
  expect(synced).toEqual([expect.stringMatching(stream)]);
});

it("a declaration in a tenant's part of the bucket is not confirmed if the sync fails", async () => {
  const { delivering, syncStream } = await start();
  const bucket = withSyncedWrites(await openBucket(delivering), () => syncStream("KV_amqp"));
  const record = bytes(JSON.stringify({ durable: true, exclusive: null }));
  await expect(bucket.within("t.shop.").create("q.orders", record)).rejects.toThrow("EIO");
});

it.for<[string, (js: NatsJetStream) => Promise<unknown>]>([
  ["trim", (js) => js.trim(1, () => undefined)],
  ["purge", (js) => js.purge(SUBJECT, 2, () => undefined)],
  ["removal", (js) => js.remove([1], () => undefined)],
])("a %s deletes nothing if the sync of the fed streams fails", async ([, remove]) => {
  const { js, delivering } = await start();
  await delivering.request(SUBJECT, "x", { timeout: PATIENCE });
  await expect(remove(js)).rejects.toThrow("EIO");
  expect(await js.streamState()).toMatchObject({ messages: 1 });
});
