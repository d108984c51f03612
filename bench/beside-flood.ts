// How long single messages of one queue wait while another connection floods another queue.
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "amqplib";
import type { Amqpload } from "./amqpload.ts";
import { median } from "./row.ts";
import type { Target } from "./targets.ts";

const PROBE_INTERVAL_MS = 10;
const QUEUE = "bystander";

/**
 * Resolves to the median wait in milliseconds. The flood has neither confirms nor acknowledgements, so only the broker
 * slows it.
 */
export async function waitBesideFlood(load: Amqpload, target: Target, bytes: number, count: number): Promise<number> {
  const connection = await connect(`amqp://127.0.0.1:${target.port}`, { noDelay: true });
  const channel = await connection.createChannel();
  await channel.assertQueue(QUEUE);
  const sentAt: number[] = [];
  const waits: number[] = [];
  await channel.consume(QUEUE, () => waits.push(performance.now() - (sentAt[waits.length] as number)), { noAck: true });
  // Probes do not wait for each other, or the quick moments would supply most of them.
  const timer = setInterval(() => {
    sentAt.push(performance.now());
    channel.sendToQueue(QUEUE, Buffer.alloc(16));
  }, PROBE_INTERVAL_MS);
  await load.run(`-m flow -N -s ${bytes} -n ${count}`, target).finally(() => clearInterval(timer));
  while (waits.length < sentAt.length) await sleep(PROBE_INTERVAL_MS);
  await channel.deleteQueue(QUEUE);
  await connection.close();
  return median(waits);
}
