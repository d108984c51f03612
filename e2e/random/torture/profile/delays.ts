// The scenarios of delayed messages: an x-delayed-message exchange, expiry with dead-lettering, and the delivery delay
// and delayed retry of AMQP 1.0.
import { setTimeout as sleep } from "node:timers/promises";
import { type Entries, encodeMessage, fields, typed } from "@amqp/codec10";
import type { Random } from "../../../harness/random.ts";
import { Transactor } from "../../../harness/transactor.ts";
import { bodyOf, type Client } from "./client.ts";

/** Their messages have different delays, so they avoid the main queue, whose order is checked. */
const DUE = "due";
const MAX_DELAY_MS = 2_000;
const TAKE_TIMEOUT_MS = 5_000;

const dueAt = (time: number): Entries => fields({ "x-opt-delivery-time": typed("long", BigInt(time)) });

export async function delayedExchange(client: Client, random: Random): Promise<void> {
  await client.declareExchange("x-delayed-message", { "x-delayed-type": "fanout" });
  await client.declareQueue(DUE);
  await client.bind(DUE);
  await client.fill(() => {
    const delay = random.integer(1, MAX_DELAY_MS);
    return { queues: [DUE], dueAt: Date.now() + delay, options: { headers: { "x-delay": delay } } };
  });
}

/** Messages wait in a queue that nobody reads, until they expire and are dead-lettered. */
export async function expiry(client: Client, random: Random): Promise<void> {
  const deadLetters = { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": client.fullName(DUE) };
  await client.declareExchange("fanout");
  await client.declareQueue(DUE);
  await client.declareQueue("waiting", { ...deadLetters, "x-message-ttl": random.integer(1, MAX_DELAY_MS) }, "nobody");
  await client.bind("waiting");
  await client.fill(() => ({ queues: [DUE], dueAt: Date.now() }));
}

export async function deliveryDelay(client: Client, random: Random): Promise<void> {
  await client.declareQueue(DUE);
  await over10(client, async (peer) => {
    const link = await peer.sender(client.fullName(DUE));
    for (let left = random.integer(5, 20); left > 0; left--) {
      const time = Date.now() + random.integer(1, MAX_DELAY_MS);
      const message = client.ledger.publishing({ queues: [DUE], dueAt: time });
      const { type } = await peer.sendOctets(
        link,
        encodeMessage({ header: { durable: true }, messageAnnotations: dueAt(time), body: bodyOf(message) }),
      );
      message.outcome = type === "accepted" ? "confirmed" : "nacked";
    }
  });
}

export async function delayedRetry(client: Client, random: Random): Promise<void> {
  await client.declareExchange("fanout");
  await client.declareQueue(DUE);
  await client.bind(DUE);
  await client.fill(() => ({ queues: [DUE] }));
  const count = random.integer(1, 5);
  await over10(client, async (peer) => {
    const link = await peer.receiver(client.fullName(DUE), count);
    for (let left = count; left > 0; left--) {
      const taken = await Promise.race([peer.take(link), sleep(TAKE_TIMEOUT_MS, undefined, { ref: false })]);
      if (taken === undefined) throw new Error("no message came for a retry");
      const time = Date.now() + random.integer(1, MAX_DELAY_MS);
      const message = client.ledger.messages[Number(taken.text)];
      if (message !== undefined) message.retryAt = time;
      taken.delivery.settle({ type: "modified", messageAnnotations: dueAt(time) });
    }
    // Its answer follows the outcomes.
    await peer.declare();
  });
}

async function over10(client: Client, work: (peer: Transactor) => Promise<void>): Promise<void> {
  await client.attempt(async () => {
    const peer = await Transactor.connect((await client.gateway()).port);
    await work(peer).finally(() => peer.destroy());
  });
}
