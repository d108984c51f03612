// The measurements behind history, troubles and metrics, and the requests that they cost on one NATS server.

import { openManagedBroker } from "@amqp/broker/managed";
import { channelOf, login } from "@amqp/harness/amqplib/logins.ts";
import { quietLog } from "@amqp/harness/fake.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { releaseAll } from "@amqp/harness/owned.ts";
import { connect } from "@nats-io/transport-node";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { Applications } from "../src/health/applications/applications.ts";
import { toPeriods } from "../src/health/applications/finding.ts";

const QUEUES = 40;
const log = quietLog;

afterAll(releaseAll);

async function open(vhost: string) {
  const nats = await connect({ servers: (await startNats()).url });
  const delivering = await connect({ servers: nats.getServer() });
  onTestFinished(() => nats.close().then(() => delivering.close()));
  const auth = { kind: "none", vhosts: ["shop"] } as const;
  const broker = await openManagedBroker({ publishing: nats, delivering, log, profile: "rabbitmq", auth });
  onTestFinished(() => broker.close());
  const { port } = await broker.listen({ host: "127.0.0.1", port: 0 });
  const channel = await channelOf(await login(port, { user: "guest", password: "guest", vhost }));
  return { nats, broker, channel, inspector: broker.inspectors().find((each) => each.vhost === vhost)?.inspector };
}

it("does not count a large held message twice when a small one is acknowledged during the measurement", async () => {
  const { channel, inspector } = await open("shop");
  await channel.assertQueue("work");
  for (const bytes of [5_000, 10]) channel.sendToQueue("work", Buffer.alloc(bytes));
  await channel.waitForConfirms();
  const unackedBytes = async (): Promise<unknown> =>
    (await inspector?.sizes?.([{ name: "work", ready: 0, unacked: 2 }]))?.get("work")?.unackedBytes;
  await channel.get("work");
  const small = await channel.get("work");
  await expect.poll(unackedBytes).toBe(5_010);
  if (small !== false) channel.ack(small);
  await expect.poll(() => inspector?.held?.()).toMatchObject({ items: [{ count: 1 }] });
  expect(await unackedBytes()).toBe(5_010);
});

it.for([
  ["classic", "shop"],
  ["quorum", "shop"],
  ["quorum", "/"],
] as const)("measures %s queues in the virtual host %s without a request for each", async ([type, vhost]) => {
  const { nats, broker, channel, inspector } = await open(vhost);
  await channel.assertQueue("source", { deadLetterExchange: "amq.fanout" });
  for (let index = 0; index < QUEUES; index++) {
    await channel.assertQueue(`dead.${index}`, { arguments: { "x-queue-type": type } });
    await channel.bindQueue(`dead.${index}`, "amq.fanout", "");
  }
  channel.publish("amq.fanout", "", Buffer.alloc(100));
  await channel.waitForConfirms();

  const requests = nats.subscribe("$JS.API.>", { callback: () => undefined });
  const measureQueues = async (): Promise<number> => {
    // The history and the metrics read this list. A sample is not cached, so each call pays in full.
    const { items = [] } = (await inspector?.queues({ allowUncounted: true, isSample: true })) ?? {};
    const sizes = await inspector?.sizes?.(items);
    return items.filter(({ name }) => sizes?.get(name)?.readyBytes === 100).length;
  };
  await expect.poll(measureQueues).toBe(QUEUES);
  for (const [name, measure] of Object.entries({
    "counts and sizes": measureQueues,
    warnings: () => new Applications(toPeriods()).read(broker),
    storage: () => inspector?.largest?.(),
  })) {
    const count = async (): Promise<number> => {
      const before = requests.getReceived();
      await measure();
      await nats.flush();
      return requests.getReceived() - before;
    };
    // The broker's background work can only add requests, so one cheap round is proof.
    await expect.poll(count, { message: name }).toSatisfy((sent: number) => sent > 0 && sent < QUEUES / 2);
  }
});
