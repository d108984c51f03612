// In storage that was filled without prepayment, expired messages whose dead letters do not fit starve no live
// message, and leave when there is room.
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { startNats } from "../../harness/nats/server.ts";
import { fillReserve, LIMIT_BYTES } from "../../harness/servicebus/full-storage.ts";
import { connect, connectionString, putToken, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const Properties = { DeadLetteringOnMessageExpiration: true, LockDuration: "PT5S" };
const KEPT_MESSAGES = 100_000;
const BATCH_MESSAGES = 1_000;
const MAX_BYTES = KEPT_MESSAGES * 1_600;
const BALLAST_BYTES = 500_000;
/** The messages expire after this time, when the storage is full. */
const SENDING_MS = 40_000;
/** The lock duration and its margin. */
const ACK_WAIT_MS = 10_000;

const adminOf = ({ port }: BootedGateway) => new ServiceBusAdministrationClient(connectionString(port));
const countDeadLetters = async (gateway: BootedGateway) =>
  (await adminOf(gateway).getQueueRuntimeProperties("jobs")).deadLetterMessageCount;

it.for([1, 3])(
  "live messages pass the kept ones, also after a restart and through a second gateway, on %i servers",
  async (servers) => {
    const cluster = servers > 1 ? await NatsCluster.start() : undefined;
    onTestFinished(() => cluster?.stop());
    const env = { NATS_URL: cluster?.urls ?? (await startNats()).url, AMQP_STREAM_REPLICAS: `${servers}` };
    const start = async () => {
      const args = ["--stream-max-bytes", `${MAX_BYTES}`];
      const gateway = await startNamespace([{ Name: "jobs", Properties }], { env, args });
      onTestFinished(gateway.stop);
      return gateway;
    };
    const nats = await connectNats({ servers: env.NATS_URL.split(",") });
    onTestFinished(() => nats.close());
    const ask = async <T>(subject: string, body?: object) =>
      (await nats.request(`$JS.API.${subject}`, JSON.stringify(body) ?? "", { timeout: 30_000 })).json<T>();
    const countDeliveries = async () =>
      (await ask<{ delivered: { consumer_seq: number } }>("CONSUMER.INFO.AMQP_SB.jobs")).delivered.consumer_seq;
    const receiveLive = async ({ port }: BootedGateway) => {
      const client = await Transactor.connect(port, putToken(port));
      onTestFinished(() => client.destroy());
      const link = await client.receiver("jobs", 500, true);
      return { client, take: () => client.take(link) };
    };

    const first = await start();
    const sender = connect(connectionString(first.port)).createSender("jobs");
    const expiresAt = Date.now() + SENDING_MS;
    let lastExpiresAt = 0;
    for (let sent = 0; sent < KEPT_MESSAGES; sent += BATCH_MESSAGES) {
      const timeToLive = Math.max(expiresAt - Date.now(), SENDING_MS / 2);
      await sender.sendMessages(Array.from({ length: BATCH_MESSAGES }, () => ({ body: "", timeToLive })));
      lastExpiresAt = Math.max(lastExpiresAt, Date.now() + timeToLive);
    }
    await sender.sendMessages({ body: Buffer.from("live") });
    const { state } = await ask<{ state: { bytes: number } }>("STREAM.INFO.AMQP_SB");
    for (let left = MAX_BYTES * 0.98 - state.bytes; left > 0; left -= BALLAST_BYTES)
      await nats.request("amqp-sb.$ballast", Buffer.alloc(Math.ceil(Math.min(left, BALLAST_BYTES))), {
        timeout: 30_000,
      });
    await sleep(Math.max(0, lastExpiresAt - Date.now()) + 100);

    const receiver = await receiveLive(first);
    const live = await receiver.take();
    expect(live.text).toBe("live");
    await receiver.client.settle(live, undefined, { type: "released" });
    expect(await countDeliveries()).toBeLessThan(KEPT_MESSAGES * 1.5);
    receiver.client.destroy();
    await first.stop();

    const [restarted, second] = [await start(), await start()];
    const [before, since] = [await countDeliveries(), performance.now()];
    for (const gateway of [restarted, second]) {
      const { client, take } = await receiveLive(gateway);
      const taken = await take();
      expect(taken.text).toBe("live");
      if (gateway === restarted) client.destroy();
      else await client.settle(taken, undefined, { type: "accepted" });
    }
    await sleep(Math.max(0, since + ACK_WAIT_MS + 2_000 - performance.now()));
    // A last pull may have left its credit's worth of messages with the first gateway.
    expect((await countDeliveries()) - before).toBeLessThan(1_000 + (performance.now() - since) / 100);

    const deadLetters = await countDeadLetters(second);
    expect(deadLetters).toBeLessThan(KEPT_MESSAGES / 10);
    await ask("STREAM.PURGE.AMQP_SB", { filter: "amqp-sb.$ballast" });
    await expect.poll(() => countDeadLetters(second), { interval: 500 }).toBeGreaterThan(deadLetters + 1_000);
  },
);

it("expired messages leave a held session, although its receiver asks for none", async () => {
  const queue = { Name: "jobs", Properties: { ...Properties, RequiresSession: true, LockDuration: "PT5M" } };
  const gateway = await startNamespace([queue], { args: ["--stream-max-bytes", `${LIMIT_BYTES}`] });
  const client = connect(connectionString(gateway.port));
  const expiring = Array.from({ length: 200 }, () => ({ body: "", sessionId: "a", timeToLive: 4_000 }));
  await client.createSender("jobs").sendMessages([...expiring, { body: "live", sessionId: "a" }]);
  const session = await client.acceptSession("jobs", "a");
  const makeRoom = await fillReserve(gateway, 0.8);
  await sleep(3_000);
  const live = await receiveOne(session);
  expect(live.body).toBe("live");
  await makeRoom();
  await expect.poll(() => countDeadLetters(gateway)).toBe(200);
  await session.completeMessage(live);
});
