// A receive that times out drains its link. That, or closing the link, ends a pull that NATS may be answering at that
// moment.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import rhea, { type Connection, type Delivery } from "rhea";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { tokenFor } from "../../harness/servicebus/entity-file.ts";
import { connect, connectionString, type QueueEntry, startNamespace } from "../../harness/servicebus/namespace.ts";

const [LOCKED, DELETING] = [0, 1] as const;
const DRAINS = 150;
const CLOSES = 40;
const BURST = 60;
const PAUSE_MS = 5;
/** More than a burst, and less. */
const CREDITS = [500, 7, 500, 200];
/** NATS sends a forgotten message again when the lock duration has passed. The test does not wait that long. */
const QUEUE = { Name: "q", Properties: { LockDuration: "PT5M" } };
const CATCH_UP_MS = PATIENCE;
/** More than any credit. Without a limit, a slow machine would get more messages to receive. */
const MAX_BACKLOG = 1_200;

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

/** Sends ascending numbers in bursts. */
async function keepSending(connection: Connection, queue: string, received: () => number) {
  const sender = connection.open_sender(queue);
  await once(sender, "sendable");
  const sent: number[] = [];
  let isSending = true;
  const sends = (async () => {
    while (isSending) {
      for (let left = BURST; left > 0 && sender.sendable() && sent.length - received() < MAX_BACKLOG; left--)
        sender.send({ body: sent.push(sent.length + 1) });
      await sleep(PAUSE_MS);
    }
  })();
  const stop = (): Promise<void> => {
    isSending = false;
    return sends;
  };
  return { sent, stop };
}

/** While numbers are sent, a receiver asks for a batch, drains a moment later, and completes what it got. */
async function expectAllInOrder(port: number, mode: 0 | 1): Promise<void> {
  const [sending, receiving] = [await logIn(port), await logIn(port)];
  const receiver = receiving.open_receiver({ source: "q", snd_settle_mode: mode, credit_window: 0, autoaccept: false });
  await once(receiver, "receiver_open");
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
  const { sent, stop } = await keepSending(sending, "q", () => received.length);
  for (let round = 0; round < DRAINS; round++) {
    await receive(CREDITS[round % CREDITS.length] as number, () => sleep(round % 7));
  }
  await stop();
  const deadline = Date.now() + CATCH_UP_MS;
  while (received.length < sent.length && Date.now() < deadline) await receive(500, () => sleep(50));
  expect(received.length).toBe(sent.length);
  expect(received.find((number, index) => number !== sent[index])).toBeUndefined();
}

it.each([
  ["with locks", LOCKED],
  ["in receive-and-delete mode", DELETING],
] as const)("drains leave no message behind and keep the order, %s", async (_, mode) => {
  await expectAllInOrder((await startNamespace([QUEUE])).port, mode);
});

describe("on a cluster", () => {
  let cluster: NatsCluster;

  beforeAll(async () => {
    cluster = await NatsCluster.start();
  });
  afterAll(() => cluster.stop());

  async function startOn(server: string, queues: readonly QueueEntry[]): Promise<number> {
    const env = { NATS_URL: `127.0.0.1:${cluster.server(server).port}`, AMQP_STREAM_REPLICAS: "3" };
    const gateway = await startNamespace(queues, { env });
    onTestFinished(() => gateway.stop());
    return gateway.port;
  }

  /** Starts a gateway whose messages come from another server. */
  async function startRemote(queue: string): Promise<number> {
    const port = await startOn("n1", [{ ...QUEUE, Name: queue }]);
    await once((await logIn(port)).open_receiver({ source: queue, credit_window: 0 }), "receiver_open");
    await cluster.until("another server leads the consumer", async () => {
      const { leader } = await cluster.consumer("AMQP_SB", queue);
      if (leader === "n1") await cluster.stepDown("AMQP_SB", queue);
      return leader !== undefined && leader !== "n1";
    });
    return port;
  }

  it("drains leave no message behind on its way from another server", async () => {
    await expectAllInOrder(await startRemote("q"), LOCKED);
  });

  it("nor do receivers that close with credit left", async () => {
    const port = await startRemote("closed");
    const [sending, receiving] = [await logIn(port), await logIn(port)];
    const received = new Set<number>();
    const { sent, stop } = await keepSending(sending, "closed", () => received.size);
    const receive = async (credit: number, meanwhile: () => Promise<unknown>): Promise<void> => {
      const receiver = receiving.open_receiver({ source: "closed", snd_settle_mode: DELETING, credit_window: 0 });
      receiver.on("message", ({ message }) => received.add(message.body));
      await once(receiver, "receiver_open");
      receiver.add_credit(credit);
      await meanwhile();
      receiver.close();
      await once(receiver, "receiver_close");
    };
    for (let round = 0; round < CLOSES; round++) await receive(1_000, () => sleep(round % 7));
    await stop();
    await receive(sent.length, () => expect.poll(() => received.size).toBe(sent.length));
  });

  it("another gateway can accept a session as soon as its receiver is closed", async () => {
    const queues = [{ Name: "sessions", Properties: { RequiresSession: true } }];
    const ports = [await startOn("n1", queues), await startOn("n2", queues)];
    const clients = ports.map((port) => connect(connectionString(port)));
    for (let round = 0; round < 10; round++) {
      for (const client of clients) {
        const receiver = await client.acceptSession("sessions", "a");
        expect(receiver.sessionId).toBe("a");
        await receiver.close();
      }
    }
  });
});
