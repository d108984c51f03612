// The rate of retry loops, and the gateway's memory beside floods. These figures have no bounds.
import { setTimeout as sleep } from "node:timers/promises";
import { type ConfirmChannel, connect } from "amqplib";
import { Amqpload } from "../amqpload.ts";
import { cpuSeconds, residentKib } from "../processes.ts";
import { startOurs } from "../targets.ts";
import type { Figure, Row } from "./row.ts";

const PAIRS = 5;
const JOBS = 30_000;
const FLOODS = 20;
const WARM_UP_MS = 5_000;

function start(bin: string | undefined): ReturnType<typeof startOurs> {
  const env = { AMQP_PROFILE: "rabbitmq" };
  return startOurs(bin === undefined ? { env } : { env, program: [process.execPath, bin] });
}

/**
 * Workers reject every job, and each job returns after a second. Another connection waits for one confirm after
 * another.
 */
async function measureRetryLoops(bin: string | undefined, seconds: number): Promise<Figure[]> {
  const { gateway, pids } = await start(bin);
  const open = async (): Promise<ConfirmChannel> =>
    await (await connect(gateway.url, { noDelay: true })).on("error", () => undefined).createConfirmChannel();
  const [worker, publisher] = [await open(), await open()];
  const queues = Array.from({ length: PAIRS }, (_, pair) => `jobs${pair}`);
  for (const queue of queues) {
    const wait = `${queue}-wait`;
    await worker.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: wait });
    await worker.assertQueue(wait, { deadLetterExchange: "", deadLetterRoutingKey: queue, messageTtl: 1_000 });
    for (let job = 0; job < JOBS / PAIRS; job++) worker.sendToQueue(queue, Buffer.alloc(1_024), { persistent: true });
    await worker.waitForConfirms();
  }
  await publisher.assertQueue("quiet");
  let rejections = 0;
  await worker.prefetch(250);
  for (const queue of queues)
    await worker.consume(queue, (job) => {
      rejections++;
      if (job !== null) worker.reject(job, false);
    });
  await sleep(WARM_UP_MS);
  const [rejectionsBefore, cpuBefore, end] = [rejections, cpuSeconds(pids()), sleep(seconds * 1_000, "over")];
  let longest = 0;
  for (let isOver = false; !isOver;) {
    const before = rejections;
    publisher.sendToQueue("quiet", Buffer.alloc(16));
    isOver = (await Promise.race([end, publisher.waitForConfirms()])) === "over";
    longest = Math.max(longest, rejections - before);
  }
  const counted = rejections - rejectionsBefore;
  const micros = ((cpuSeconds(pids()) - cpuBefore) * 1e6) / counted;
  await gateway.crash();
  return [
    { name: "rejections a second", value: counted / seconds },
    { name: "µs of CPU time for each", value: micros },
    { name: "rejections during the longest confirm", value: longest },
  ];
}

async function measureFloods(bin: string | undefined): Promise<Figure[]> {
  const load = Amqpload.build();
  try {
    const target = await start(bin);
    const flood = (number: number) => load.run(`-m flow -N -s 1024 -n 20000 -q flood${number}`, target);
    await Promise.all(Array.from({ length: FLOODS }, (_, number) => flood(number)));
    return [{ name: "peak memory in MiB", value: residentKib(target.gateway.pid, "peak") / 1_024 }];
  } finally {
    load.remove();
  }
}

/** `bin` is another build of the gateway, and `seconds` is how long the retry loops are measured. */
export function loadRows(bin: string | undefined, seconds: number): Row[] {
  return [
    { name: "load of retry loops", measure: () => measureRetryLoops(bin, seconds) },
    { name: `load of ${FLOODS} floods`, measure: () => measureFloods(bin) },
  ];
}
