// What one backlog costs 200 healthy queues: node bench/backlog/main.ts SHAPE MESSAGES [--quorum] [--hip] [--reference] [--bin GATEWAY]
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type ConfirmChannel, connect } from "amqplib";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { cpuSeconds } from "../processes.ts";
import { startOurs, startReference, type Target } from "../targets.ts";
import { SHAPES, type Shape } from "./shapes.ts";

const HEALTHY = 200;
const BODY: Buffer = Buffer.alloc(200, "x");
const PROBE_INTERVAL_MS = 50;
const REST_MS = 15_000;
const EXCHANGE = "amq.topic";

async function measure(
  target: Target,
  { deep, live, holdsFirst, keyOf }: Shape,
  messages: number,
  type: string,
): Promise<void> {
  const connections = await Promise.all(
    [0, 1, 2].map(() => connect(`amqp://127.0.0.1:${target.port}`, { noDelay: true })),
  );
  const [sender, bystander, worker] = (await Promise.all(connections.map((each) => each.createConfirmChannel()))) as [
    ConfirmChannel,
    ConfirmChannel,
    ConfirmChannel,
  ];
  const declared: string[] = [];
  const declare = async (queue: string, ...keys: string[]): Promise<void> => {
    declared.push((await sender.assertQueue(queue, { arguments: { "x-queue-type": type } })).queue);
    for (const key of keys) await sender.bindQueue(queue, EXCHANGE, key);
  };

  const sentAt = new Map<string, number>();
  let [probes, longestMs, worked] = [0, 0, 0];
  await bystander.prefetch(20);
  for (let index = 0; index < HEALTHY; index++) {
    await declare(`healthy${index}`, `order.*.step${index}`, `invoice.kind${index}.#`);
    await bystander.consume(`healthy${index}`, (message) => {
      if (message === null) return;
      bystander.ack(message);
      longestMs = Math.max(
        longestMs,
        performance.now() - (sentAt.get(`${message.content}`) ?? Number.POSITIVE_INFINITY),
      );
      sentAt.delete(`${message.content}`);
    });
  }
  for (const [queue, key] of Object.entries({ ...deep, ...(live && { live }) })) await declare(queue, key);
  await worker.prefetch(500);
  const work = (queue: string): Promise<unknown> =>
    worker.consume(queue, (message) => {
      if (message !== null && (worked++ > 0 || holdsFirst !== true)) worker.ack(message);
    });
  const untilWorked = async (count: number): Promise<void> => {
    while (worked < count) await sleep(20);
  };
  if (live !== undefined) await work("live");
  const probing = setInterval(() => {
    sentAt.set(`${++probes}`, performance.now());
    bystander.publish(EXCHANGE, `order.eu.step${probes % HEALTHY}`, Buffer.from(`${probes}`), { persistent: true });
  }, PROBE_INTERVAL_MS);

  const step = async (name: string, run: () => Promise<unknown>): Promise<void> => {
    const [start, cpu] = [performance.now(), cpuSeconds(target.pids())];
    longestMs = 0;
    await run();
    const end = performance.now();
    const [oldest = end] = sentAt.values();
    const [took, used, waited] = [
      (end - start) / 1_000,
      cpuSeconds(target.pids()) - cpu,
      Math.max(longestMs, end - oldest) / 1_000,
    ].map((each) => each.toFixed(2));
    console.log(`${target.name} ${name}: ${took} s, ${used} s of CPU time; a healthy queue waited ${waited} s`);
  };
  await step("fill", async () => {
    let created = 0;
    for (let index = 1; index <= messages; index++) {
      const key = keyOf(index);
      if (key.endsWith("created")) created++;
      sender.publish(EXCHANGE, key, BODY, { persistent: true });
      if (index % 1_000 === 0 || index === messages) await sender.waitForConfirms();
    }
    if (live !== undefined) await untilWorked(created);
  });
  await step("rest", () => sleep(REST_MS));
  let total = worked;
  await step("count", async () => {
    for (const queue of Object.keys(deep)) total += (await sender.checkQueue(queue)).messageCount;
  });
  await step("drain", () => Promise.all([...Object.keys(deep).map(work), untilWorked(total)]));
  clearInterval(probing);
  // RabbitMQ keeps its data for the next run.
  if (target.name === "rabbitmq") for (const queue of declared) await sender.deleteQueue(queue);
  await Promise.all(connections.map((each) => each.close()));
}

const flag = { type: "boolean" } as const;
const {
  positionals: [name = "", count],
  values: { quorum, hip, reference, bin },
} = parseArgs({
  allowPositionals: true,
  options: { quorum: flag, hip: flag, reference: flag, bin: { type: "string" } },
});
const shape = SHAPES[name];
if (shape === undefined || !(Number(count) > 0))
  throw new Error(`name a shape (${Object.keys(SHAPES).join(", ")}) and a number of messages`);
const env = { AMQP_PROFILE: hip ? "hip" : "rabbitmq", AMQP_SYNC: "interval" };
const target = reference
  ? startReference()
  : await startOurs({ env, ...(bin && { program: [process.execPath, bin] }) });
if (typeof target === "string") throw new Error(target);
await measure(target, shape, Number(count), quorum ? "quorum" : "classic").finally(() => target.stop());
await releaseAll();
