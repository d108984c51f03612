// A receive that times out drains its link, which ends a pull that NATS may be answering at that moment.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import rhea, { type Connection, type Delivery } from "rhea";
import { expect, it, onTestFinished } from "vitest";
import { NatsCluster } from "../cluster/servers.ts";
import { tokenFor } from "./entity-file.ts";
import { startNamespace } from "./namespace.ts";

const [LOCKED, DELETING] = [0, 1] as const;
const DRAINS = 150;
const BURST = 60;
const PAUSE_MS = 5;
/** More than a burst, and less. */
const CREDITS = [500, 7, 500, 200];
/** NATS sends a forgotten message again when the lock duration has passed. The test does not wait that long. */
const QUEUES = [{ Name: "q", Properties: { LockDuration: "PT5M" } }];
const CATCH_UP_MS = 30_000;

async function logIn(port: number): Promise<Connection> {
  const connection = rhea.create_container().connect({ host: "127.0.0.1", port, reconnect: false });
  onTestFinished(() => connection.close());
  const [requests, answers] = [connection.open_sender("$cbs"), connection.open_receiver("$cbs")];
  const { audience, token } = tokenFor(port);
  await once(requests, "sendable");
  requests.send({ application_properties: { operation: "put-token", name: audience }, body: token });
  await once(answers, "message");
  return connection;
}

/** Sends numbers in bursts, while a receiver asks for a batch, drains a moment later, and completes what it got. */
async function expectAllInOrder(port: number, mode: 0 | 1): Promise<void> {
  const [sending, receiving] = [await logIn(port), await logIn(port)];
  const sender = sending.open_sender("q");
  const receiver = receiving.open_receiver({ source: "q", snd_settle_mode: mode, credit_window: 0, autoaccept: false });
  await Promise.all([once(sender, "sendable"), once(receiver, "receiver_open")]);
  const sent: number[] = [];
  const received: number[] = [];
  const held: Delivery[] = [];
  receiver.on("message", ({ message, delivery }) => {
    received.push(message.body);
    held.push(delivery);
  });
  const receive = async (credit: number, meanwhile: () => Promise<unknown>): Promise<void> => {
    receiver.drain = false;
    receiver.add_credit(credit);
    await meanwhile();
    if (receiver.has_credit()) {
      receiver.drain_credit();
      await once(receiver, "receiver_drained");
    }
    for (const delivery of held.splice(0)) delivery.accept();
  };
  let isSending = true;
  const sends = (async () => {
    while (isSending) {
      for (let left = BURST; left > 0 && sender.sendable(); left--) sender.send({ body: sent.push(sent.length + 1) });
      await sleep(PAUSE_MS);
    }
  })();
  for (let round = 0; round < DRAINS; round++) {
    await receive(CREDITS[round % CREDITS.length] as number, () => sleep(round % 7));
  }
  isSending = false;
  await sends;
  const deadline = Date.now() + CATCH_UP_MS;
  while (received.length < sent.length && Date.now() < deadline) await receive(500, () => sleep(50));
  expect(received.length).toBe(sent.length);
  expect(received.find((number, index) => number !== sent[index])).toBeUndefined();
}

it.each([
  ["with locks", LOCKED],
  ["in receive-and-delete mode", DELETING],
] as const)("drains leave no message behind and keep the order, %s", async (_, mode) => {
  await expectAllInOrder((await startNamespace(QUEUES)).port, mode);
});

it("drains leave no message behind on its way from another server of a cluster", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const env = { NATS_URL: `127.0.0.1:${cluster.server("n1").port}`, AMQP_STREAM_REPLICAS: "3" };
  const gateway = await startNamespace(QUEUES, { env });
  onTestFinished(() => gateway.stop());
  await once((await logIn(gateway.port)).open_receiver({ source: "q", credit_window: 0 }), "receiver_open");
  await cluster.until("another server leads the consumer", async () => {
    const info = await cluster.ask<{ cluster?: { leader?: string } }>("CONSUMER.INFO.AMQP_SB.q");
    const leader = info?.cluster?.leader;
    if (leader === "n1") await cluster.stepDown("AMQP_SB", "q");
    return leader !== undefined && leader !== "n1";
  });
  await expectAllInOrder(gateway.port, LOCKED);
});
