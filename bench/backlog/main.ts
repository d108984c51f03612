// What one backlog costs 200 healthy queues: node bench/backlog/main.ts SHAPE MESSAGES [--mixed] [--quorum] [--hip]
// [--reference] [--bin GATEWAY]
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type ConfirmChannel, connect } from "amqplib";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { cpuSeconds, residentKib } from "../processes.ts";
import { type Broker, startOurs, startReference } from "./brokers.ts";
import { Bystander, EXCHANGE, HEALTHY } from "./bystander.ts";
import { SHAPES, type Shape } from "./shapes.ts";

const BODY: Buffer = Buffer.alloc(200, "x");
/** Each power of two from 16 B to 256 KiB. */
const MIXED_BODIES: readonly Buffer[] = Array.from({ length: 15 }, (_, index) => Buffer.alloc(16 << index, "x"));

const REST_MS = 10_000;

/** The sizes are scrambled, so that each queue gets all of them. */
function mixedBody(index: number): Buffer {
  return MIXED_BODIES[(Math.imul(index, 2_654_435_761) >>> 8) % MIXED_BODIES.length] ?? BODY;
}

async function measure(
  target: Broker,
  { deep, live, holdsFirst, keyOf }: Shape,
  messages: number,
  type: string,
  bodyOf: (index: number) => Buffer,
): Promise<void> {
  const open = async (): Promise<ConfirmChannel> =>
    (await connect(target.url(), { noDelay: true })).on("error", () => undefined).createConfirmChannel();
  let [sender, worker, bystander] = [await open(), await open(), new Bystander(await open())];
  const declare = async (queue: string, ...keys: string[]): Promise<void> => {
    await sender.assertQueue(queue, { arguments: { "x-queue-type": type } });
    for (const key of keys) await sender.bindQueue(queue, EXCHANGE, key);
  };
  for (let index = 0; index < HEALTHY; index++)
    await declare(`healthy${index}`, `order.*.step${index}`, `invoice.kind${index}.#`);
  for (const [queue, key] of Object.entries({ ...deep, ...(live && { live }) })) await declare(queue, key);
  let worked = 0;
  const work = async (queue: string): Promise<void> => {
    const channel = worker;
    await channel.prefetch(500);
    await channel.consume(queue, (message) => {
      if (message !== null && (worked++ > 0 || holdsFirst !== true)) channel.ack(message);
    });
  };
  const untilWorked = async (count: number): Promise<void> => {
    while (worked < count) await sleep(20);
  };
  const restart = async (signal: "SIGTERM" | "SIGKILL"): Promise<void> => {
    bystander.stop();
    await target.restart(signal);
    [sender, worker, bystander] = [await open(), await open(), new Bystander(await open())];
    const backlogs = [...Object.keys(deep), ...(live === undefined ? [] : ["live"])];
    await Promise.all([bystander.start(), ...backlogs.map((queue) => worker.get(queue))]);
    worker.nackAll();
  };
  const step = async (name: string, run: () => Promise<unknown>): Promise<void> => {
    const [start, [pid], cpu] = [performance.now(), target.pids(), cpuSeconds(target.pids())];
    bystander.takeLongest();
    await run();
    const pids = target.pids();
    const seconds = [
      (performance.now() - start) / 1_000,
      cpuSeconds(pids) - (pids[0] === pid ? cpu : 0),
      bystander.takeLongest() / 1_000,
    ];
    const [took, used, waited] = seconds.map((each) => each.toFixed(2));
    const mib = Math.round(pids.reduce((sum, each) => sum + residentKib(each), 0) / 1024);
    const peakMib = Math.round(residentKib(pids[0] ?? 0, "peak") / 1024);
    const memory = `${mib} MiB (the main process has peaked at ${peakMib})`;
    console.log(
      `${target.name} ${name}: ${took} s, ${used} s of CPU time, ${memory}; a healthy queue waited ${waited} s`,
    );
  };

  if (live !== undefined) await work("live");
  await bystander.start();
  await step("fill", async () => {
    let created = 0;
    for (let index = 1; index <= messages; index++) {
      const key = keyOf(index);
      if (key.endsWith("created")) created++;
      sender.publish(EXCHANGE, key, bodyOf(index), { persistent: true });
      if (index % 1_000 === 0 || index === messages) await sender.waitForConfirms();
    }
    if (live !== undefined) await untilWorked(created);
  });
  await step("rest", () => sleep(REST_MS));
  let total = worked;
  await step("count", async () => {
    for (const queue of Object.keys(deep)) total += (await sender.checkQueue(queue)).messageCount;
  });
  await step("restart", () => restart("SIGTERM"));
  await step("crash", () => restart("SIGKILL"));
  await step("drain", () => Promise.all([...Object.keys(deep).map(work), untilWorked(total)]));
  bystander.stop();
}

const flag = { type: "boolean" } as const;
const {
  positionals: [name = "", count],
  values: { mixed, quorum, hip, reference, bin },
} = parseArgs({
  allowPositionals: true,
  options: { mixed: flag, quorum: flag, hip: flag, reference: flag, bin: { type: "string" } },
});
const shape = SHAPES[name];
if (shape === undefined || !(Number(count) > 0))
  throw new Error(`name a shape (${Object.keys(SHAPES).join(", ")}) and a number of messages`);
const env = { AMQP_PROFILE: hip ? "hip" : "rabbitmq", AMQP_SYNC: "interval", LOG_LEVEL: "info" };
const target = reference
  ? await startReference()
  : await startOurs({ env, ...(bin && { program: [process.execPath, bin] }) });

try {
  await measure(target, shape, Number(count), quorum ? "quorum" : "classic", mixed ? mixedBody : () => BODY);
} finally {
  await releaseAll();
}
