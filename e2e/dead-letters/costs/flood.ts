// A flood of a queue that sheds its messages as dead letters, beside one steady worker.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import type { Options } from "amqplib";
import { connectTo, openSender, send } from "../../harness/rhea/links.ts";
import type { Site } from "../../harness/sites/distant.ts";
import type { WorkerData } from "./steady-worker.ts";

export const TO_DEAD = { deadLetterExchange: "", deadLetterRoutingKey: "dead" };
export const BODY = Buffer.alloc(200);
export const FLOOD_MESSAGES = 80_000;
const PUBLISHERS = 8;
const OUTSTANDING = 1_000;
/** The publishers' outstanding messages, two rounds, the length limit, and as much again. */
export const MARGIN = 2 * (PUBLISHERS * OUTSTANDING + 3_000);

const CAUSES = {
  overflow: [{ maxLength: 1_000 }, {}],
  "the queue's time to live": [{ messageTtl: 100 }, {}],
  "a message's time to live": [{}, { expiration: 100 }],
} as const satisfies Record<string, readonly [Options.AssertQueue, Options.Publish]>;

/** The cause of the dead letters, the profile, the publishers' protocol, and the number of gateways. */
export const FLOODS = [
  ["overflow", "rabbitmq", "0-9-1", 1],
  ["overflow", "rabbitmq", "1.0", 2],
  ["the queue's time to live", "rabbitmq", "0-9-1", 1],
  ["a message's time to live", "hip", "0-9-1", 1],
] as const;

export interface Flooded {
  /** The most confirmed messages that were neither delivered nor dead-lettered. */
  readonly mostKept: number;
  /** The numbers of confirms before the worker's first job, between its jobs, and after its last one. */
  readonly gaps: readonly number[];
}

type Publish = () => Promise<unknown>;

async function publisherOf(site: Site, protocol: string, options: Options.Publish): Promise<Publish> {
  if (protocol === "1.0") {
    const sender = await openSender(await connectTo(site.gateway.port), "/queues/work");
    // Each outstanding message listens for its own outcome.
    sender.setMaxListeners(OUTSTANDING);
    return () => send(sender, { body: BODY });
  }
  const channel = await site.channel();
  return () => new Promise((resolve) => channel.sendToQueue("work", BODY, options, resolve));
}

/** Publishes {@link FLOOD_MESSAGES} messages, and more until the worker has had `minJobs` jobs. */
export async function runFlood(
  site: Site,
  cause: keyof typeof CAUSES,
  protocol: string,
  minJobs = 0,
): Promise<Flooded> {
  const [declared, published] = CAUSES[cause];
  const observer = await site.channel();
  await observer.assertQueue("dead");
  await (await site.channel(site.leader)).assertQueue("work", { ...TO_DEAD, ...declared });
  const confirms = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const workerData: WorkerData = { url: site.leader.url, queue: "work", confirms };
  await using worker = new Worker(new URL("./steady-worker.ts", import.meta.url), { workerData });
  await once(worker, "message");
  const deliveries: number[] = [];
  worker.on("message", (count: number) => deliveries.push(count));

  let [sent, confirmed] = [0, 0];
  const flood = async (publish: Publish): Promise<void> => {
    while (sent < FLOOD_MESSAGES || deliveries.length < minJobs) {
      sent++;
      await publish();
      Atomics.store(confirms, 0, ++confirmed);
    }
  };
  const publishers = await Promise.all(
    Array.from({ length: PUBLISHERS }, () => publisherOf(site, protocol, published)),
  );
  const floods = Promise.all(publishers.flatMap((each) => Array.from({ length: OUTSTANDING }, () => flood(each))));
  let mostKept = 0;
  while (confirmed < sent) {
    await sleep(200);
    const before = confirmed;
    mostKept = Math.max(mostKept, before - (await observer.checkQueue("dead")).messageCount - deliveries.length);
  }
  await floods;
  return { mostKept, gaps: [...deliveries, confirmed].map((count, at) => count - (deliveries[at - 1] ?? 0)) };
}
