// Measures the gateway beside retry loops and floods: node bench/progress.ts [--bin FILE] [--seconds N]
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type ConfirmChannel, connect } from "amqplib";
import { releaseAll } from "../e2e/harness/owned.ts";
import { Amqpload } from "./amqpload.ts";
import { cpuSeconds, residentKib } from "./processes.ts";
import { startOurs } from "./targets.ts";

const PAIRS = 5;
const JOBS = 30_000;
const FLOODS = 20;
const WARM_UP_MS = 5_000;

const { values } = parseArgs({ options: { bin: { type: "string" }, seconds: { type: "string", default: "15" } } });
const seconds = Number(values.seconds);

function start(): ReturnType<typeof startOurs> {
  const env = { AMQP_PROFILE: "rabbitmq" };
  return startOurs(values.bin === undefined ? { env } : { env, program: [process.execPath, values.bin] });
}

/**
 * Workers reject every job, and each job returns after a second. Another connection waits for one confirm after
 * another.
 */
async function measureRetryLoops(): Promise<void> {
  const { gateway, pids } = await start();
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
  const micros = Math.round(((cpuSeconds(pids()) - cpuBefore) * 1e6) / counted);
  console.log(`retry loops: ${Math.round(counted / seconds)} rejections a second, with ${micros} µs of CPU time each`);
  console.log(`longest confirm beside them: ${longest} of ${counted} rejections`);
  await gateway.crash();
}

async function measureFloods(load: Amqpload): Promise<void> {
  const target = await start();
  const flood = (number: number): Promise<unknown> => load.run(`-m flow -N -s 1024 -n 20000 -q flood${number}`, target);
  await Promise.all(Array.from({ length: FLOODS }, (_, number) => flood(number)));
  console.log(
    `peak memory beside ${FLOODS} floods: ${Math.round(residentKib(target.gateway.pid, "peak") / 1_024)} MiB`,
  );
}

const load = Amqpload.build();
try {
  await measureRetryLoops();
  await measureFloods(load);
} finally {
  await releaseAll();
  load.remove();
}
