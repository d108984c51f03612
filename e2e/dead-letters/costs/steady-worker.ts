// The thread of a worker that takes one job at a time. In the publishers' thread, each of its steps would take seconds.
import { setTimeout as sleep } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import amqp from "amqplib";

export interface WorkerData {
  readonly url: string;
  readonly queue: string;
  /** Its only element counts the publishers' confirms. The worker reports that count for each job. */
  readonly confirms: Int32Array;
}

const JOB_MS = 5;

const { url, queue, confirms } = workerData as WorkerData;
const channel = await (await amqp.connect(url, { noDelay: true })).createChannel();
await channel.prefetch(1);
await channel.consume(queue, async (job) => {
  if (job === null) return;
  parentPort?.postMessage(Atomics.load(confirms, 0));
  await sleep(JOB_MS);
  channel.ack(job);
});
parentPort?.postMessage("consuming");
