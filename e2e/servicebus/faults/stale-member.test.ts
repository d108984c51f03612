// One member of the stream loses its two peers, but still reaches the gateway's server, which has no replica. It then
// refuses each deletion before the stream's leader answers.
import { expect, it, onTestFinished } from "vitest";
import { NatsCluster, SYSTEM_ACCOUNT } from "../../harness/nats/cluster.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";

const STREAM = "AMQP_SB";
const BODIES = Array.from({ length: 300 }, (_, at) => `m${at}`);
const MODES = ["peekLock", "receiveAndDelete"] as const;

it("each message is received once beside a stale member of the stream, in both receive modes", async () => {
  const cluster = await NatsCluster.start({ size: 4, partitionable: true, conf: SYSTEM_ACCOUNT });
  onTestFinished(() => cluster.stop());
  const start = async (NATS_URL: string) => {
    const queues = MODES.map((Name) => ({ Name }));
    const gateway = await startNamespace(queues, { env: { NATS_URL, AMQP_STREAM_REPLICAS: "3" } });
    onTestFinished(() => gateway.stop());
    return gateway;
  };
  await (await start(cluster.urls)).stop();
  await cluster.whole([STREAM]);
  type Info = { cluster: { leader: string; replicas: { name: string }[] } };
  const { leader, replicas } = (await until(async () => (await cluster.ask<Info>(`STREAM.INFO.${STREAM}`)) ?? false))
    .cluster;
  const members = [leader, ...replicas.map(({ name }) => name)];
  const outsider = cluster.server(cluster.servers.find(({ name }) => !members.includes(name))?.name ?? "");
  const sdk = connect(connectionString((await start(outsider.url)).port));
  for (const queue of MODES) await sdk.createSender(queue).sendMessages(BODIES.map((body) => ({ body })));
  // A changed message has a record, which is deleted after it.
  for (const queue of MODES) {
    const receiver = sdk.createReceiver(queue);
    const message = await until(async () => (await receiver.receiveMessages(1))[0] ?? false);
    // A later election of the consumer's leader would delay the abandoned message by a lock's duration.
    await cluster.moveLeader(leader, STREAM, queue.toLowerCase());
    await receiver.abandonMessage(message, { tried: true });
    await receiver.close();
  }
  await cluster.observeFrom(outsider);
  await cluster.moveMetaLeader(outsider.name);
  cluster.isolate(cluster.server(members[1] ?? ""), "routes", outsider);
  await until(async () => {
    const request = cluster.connection.request(`$JS.API.STREAM.MSG.DELETE.${STREAM}`, `{"seq":${2 ** 40}}`);
    return (await request.catch(() => undefined))?.string().includes("temporarily unavailable") === true;
  });

  for (const mode of MODES) {
    const receiver = mode === "peekLock" ? sdk.createReceiver(mode) : sdk.createReceiver(mode, { receiveMode: mode });
    const received: unknown[] = [];
    await until(async () => {
      const messages = await receiver.receiveMessages(100, { maxWaitTimeInMs: 5_000 });
      if (mode === "peekLock") await Promise.all(messages.map((message) => receiver.completeMessage(message)));
      received.push(...messages.map(({ body }) => body));
      return received.length >= BODIES.length;
    });
    expect(received.toSorted(), mode).toEqual(BODIES.toSorted());
  }
});
