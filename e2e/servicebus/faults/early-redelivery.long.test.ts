// A NATS cluster redelivers messages before their ack wait ends. No other gateway may pass those on while they are
// locked.
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceBusReceivedMessage, ServiceBusReceiver } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString, putToken, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const STREAM = "AMQP_SB";
const LOCK_SECONDS = 12;
const ACK_WAIT_MS: number = (LOCK_SECONDS + 5) * 1_000;

let cluster: NatsCluster;

beforeAll(async () => {
  cluster = await NatsCluster.start();
});
afterAll(() => cluster.stop());

/** Two gateways, the first behind a tap, and the message "first" in the queue. */
async function start(queue: string) {
  const tap = await NatsTap.start(cluster.server("n1").port);
  const open = async (NATS_URL: string) => {
    const queues = [{ Name: queue, Properties: { LockDuration: `PT${LOCK_SECONDS}S` } }];
    const gateway = await startNamespace(queues, { env: { NATS_URL, AMQP_STREAM_REPLICAS: "3" } });
    onTestFinished(() => gateway.stop());
    const sdk = connect(connectionString(gateway.port));
    return { port: gateway.port, sdk, receiver: sdk.createReceiver(queue, { maxAutoLockRenewalDurationInMs: 0 }) };
  };
  const [tapped, direct] = [await open(tap.url), await open(cluster.urls)];
  const send = (text: string) => direct.sdk.createSender(queue).sendMessages({ body: Buffer.from(text) });
  await send("first");
  const deliveries = async () =>
    (await cluster.ask<ConsumerInfo>(`CONSUMER.INFO.${STREAM}.${queue}`))?.delivered.consumer_seq ?? 0;
  /** What a client of the tapped gateway receives if `fault` causes a redelivery there. */
  const receivedAfter = async (fault: () => unknown) => {
    const client = await Transactor.connect(tapped.port, putToken(tapped.port));
    onTestFinished(() => client.destroy());
    const link = await client.receiver(queue, 1);
    const before = await until(async () => (await deliveries()) || false);
    await fault();
    await until(async () => (await deliveries()) > before);
    await send("second");
    return (await client.take(link)).text;
  };
  return { tap, tapped, direct, receivedAfter };
}

function take(receiver: ServiceBusReceiver): Promise<ServiceBusReceivedMessage> {
  return until(async () => (await receiver.receiveMessages(1))[0] ?? false);
}

it("keeps a lock when the NAK of an earlier holder arrives late, as after a partition", async () => {
  const { tap, tapped, direct, receivedAfter } = await start("late");
  const first = await take(tapped.receiver);
  tap.hold(/^\$JS\.ACK\./);
  await tapped.receiver.abandonMessage(first);
  const held = await take(direct.receiver);
  expect(await receivedAfter(() => tap.release())).toBe("second");
  await direct.receiver.completeMessage(held);
});

it("keeps the lock on an old message when the consumer's leader changes", async () => {
  const { direct, receivedAfter } = await start("old");
  // A new leader counts the ack wait from when the message was stored.
  await sleep(ACK_WAIT_MS);
  const held = await take(direct.receiver);
  expect(await receivedAfter(() => cluster.stepDown(STREAM, "old"))).toBe("second");
  await direct.receiver.abandonMessage(held);
  expect(await take(direct.receiver)).toMatchObject({ body: Buffer.from("first"), deliveryCount: 1 });
});

it("keeps a lock whose gateway does not answer the question about a redelivery", async () => {
  const { tap, direct, receivedAfter } = await start("silent");
  const { sequenceNumber } = await take(direct.receiver);
  tap.intercept = ({ command }) => command.includes('"says":"holders"');
  const nats = await connectNats({ servers: cluster.urls.split(",") });
  onTestFinished(() => nats.close());
  const nak = () => nats.publish(`$JS.ACK.${STREAM}.silent.1.${sequenceNumber}.1.0.0`, "-NAK");
  expect(await receivedAfter(nak)).toBe("second");
});

interface ConsumerInfo {
  readonly delivered: { readonly consumer_seq: number };
}
