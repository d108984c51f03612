// A queue whose record is stored, but whose declaration is not answered yet, takes one place of a limit.
import { openManagedBroker } from "@amqp/broker/managed";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { openChannel } from "../../harness/faults/stage.ts";
import { startNats } from "../../harness/nats/server.ts";
import { until } from "../../harness/patience.ts";

const ignore = () => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };

it.for([
  { vhost: "/", limit: "AMQP_MAX_REPLICATED_QUEUES" },
  { vhost: "shop", limit: "AMQP_MAX_REPLICATED_QUEUES" },
  { vhost: "shop", limit: "AMQP_MAX_REPLICATED_QUEUES", tenantStreams: { vhosts: { shop: {} } } },
  { vhost: "/", limit: "queue limit", maxQueues: 2 },
])("admits the last queue while another waits for the disk: %j", async ({ vhost, limit, tenantStreams, maxQueues }) => {
  const nats = await startNats();
  onTestFinished(() => nats.stop());
  const dial = async () => {
    const [publishing, delivering] = [await connect({ servers: nats.url }), await connect({ servers: nats.url })];
    return { publishing, delivering, close: () => publishing.close().then(() => delivering.close()) };
  };
  const { close, ...connections } = await dial();
  const slowSyncs: Promise<void>[] = [];
  const broker = await openManagedBroker({
    ...{ ...connections, connect: dial, log, tenantStreams },
    profile: "rabbitmq",
    auth: { kind: "none", vhosts: ["shop"] },
    maxReplicatedQueues: maxQueues === undefined ? 2 : undefined,
    replicatesClassicQueues: true,
    syncStream: async () => await slowSyncs.pop(),
  });
  const disk = Promise.withResolvers<void>();
  onTestFinished(async () => {
    disk.resolve();
    await broker.close().finally(close);
  });
  const management = await broker.manage(vhost);
  await management?.changeSettings({ part: "metadata", merge: { maxQueues: maxQueues ?? -1 } });
  await management?.close();
  const { port } = await broker.listen({ host: "127.0.0.1", port: 0 });
  const open = () => openChannel(`amqp://127.0.0.1:${port}/${encodeURIComponent(vhost)}`);
  const [waiting, channel] = [await open(), await open()];

  slowSyncs.push(disk.promise);
  const first = waiting.assertQueue("first").catch(String);
  await until(() => slowSyncs.length === 0);
  // Its answer shows that the gateway has read the earlier record too.
  await channel.assertExchange("later", "direct");
  await channel.assertQueue("second");
  await expect(channel.assertQueue("third")).rejects.toThrow(limit);
  disk.resolve();
  expect(await first).toMatchObject({ queue: "first" });
});
