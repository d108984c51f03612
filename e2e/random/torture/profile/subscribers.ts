// The scenarios of consumers that subscribe and cancel while faults strike: single active consumers, and auto-delete
// queues.
import { setTimeout as sleep } from "node:timers/promises";
import { PATIENCE } from "../../../harness/patience.ts";
import type { Random } from "../../../harness/random.ts";
import type { Client } from "./client.ts";

/**
 * Not the main queue, whose order is checked: a message in transit to a cancelled consumer may arrive after later ones.
 */
const JOBS = "jobs";
/**
 * A round spends most of its time in these pauses, so an outage usually begins before a subscription or a cancellation.
 */
const MAX_PAUSE_MS = 1_000;
const POLL_INTERVAL_MS = 100;

/** Resolves to whether the subscription and its cancellation were both answered. */
function subscribeBriefly(client: Client, random: Random): Promise<boolean> {
  return client.attempt(async ({ channel }) => {
    await sleep(random.integer(0, MAX_PAUSE_MS));
    const { consumerTag } = await channel.consume(client.fullName(JOBS), () => undefined);
    await sleep(random.integer(0, MAX_PAUSE_MS / 4));
    await channel.cancel(consumerTag);
  });
}

/**
 * A consumer that has left must not stay the active one. Only consumers read the queue, because a get would hide its
 * silence.
 */
export async function singleActive(client: Client, random: Random): Promise<void> {
  await client.declareExchange("fanout");
  await client.declareQueue(JOBS, { "x-single-active-consumer": true }, "consumers");
  await client.bind(JOBS);
  await Promise.all([subscribeBriefly(client, random), subscribeBriefly(client, random)]);
  await client.fill(() => ({ queues: [JOBS] }));
}

export async function autoDelete(client: Client, random: Random): Promise<void> {
  const queue = client.fullName(JOBS);
  const isDeclared = await client.attempt(({ channel }) =>
    channel.assertQueue(queue, { durable: false, autoDelete: true }),
  );
  if (!isDeclared || !(await subscribeBriefly(client, random))) return;
  let isGone = false;
  for (const deadline = performance.now() + PATIENCE / 2; !isGone && performance.now() < deadline;) {
    await client.attempt(async ({ connection }) => {
      const channel = (await connection.createChannel()).on("error", () => undefined);
      isGone = await channel.checkQueue(queue).then(
        () => false,
        (error: unknown) => (String(error).includes("404") ? true : Promise.reject(error)),
      );
      if (isGone) return;
      void channel.close().catch(() => undefined);
      await sleep(POLL_INTERVAL_MS);
    });
  }
  if (!isGone) client.ledger.findings.push("the auto-delete queue outlived its last consumer");
}
