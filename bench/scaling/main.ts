// Measures whether cost follows a queue's own work: CPU time of gateway and nats-server at N and 10 N. See
// bench/README.md.
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import {
  consume,
  declareBound,
  EXCHANGE,
  openChannel,
  orderKey,
  peekIntoQuietQueue,
  publish,
} from "../../e2e/harness/amqplib/traffic.ts";
import { type Gateway, startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { cpuSeconds, familyOf } from "../processes.ts";
import { requeueOnNats } from "./nats-alone.ts";

const MAX_GROWTH = 1.5;
/** Enough to spread the cost of a trim, which grows with the stream and then pauses in proportion. */
const OPERATIONS = 20_000;
const MESSAGES_PER_SECOND = 5_000;
/** Storage counts as bounded if no more than this much traffic awaits removal in the second half of the run. */
const MAX_BACKLOG_SECONDS = 10;
const OPTIONS = { env: { LOG_LEVEL: "info" }, timeout: 120_000 } as const;

/** Row → microseconds of CPU time. */
type Costs = Readonly<Record<string, number>>;

async function cpuMicroseconds(gateway: Gateway, work: () => Promise<unknown>): Promise<number> {
  const family = familyOf(gateway.pid);
  const before = cpuSeconds(family);
  await work();
  return (cpuSeconds(family) - before) * 1e6;
}

async function restart(gateway: Gateway, size: number): Promise<Costs> {
  await peekIntoQuietQueue(gateway.url, size);
  await gateway.kill("SIGTERM");
  const next = await startGateway({ ...OPTIONS, dataDir: gateway.dataDir });
  await consume(next.url, "errors", 2, "ack");
  const seconds = cpuSeconds(familyOf(next.pid));
  await next.stop();
  return { "restart after a peek, per unrelated message": (seconds * 1e6) / size };
}

async function requeue(gateway: Gateway, size: number): Promise<Costs> {
  const channel = await openChannel(gateway.url);
  await declareBound(channel, "work", "work");
  const take = async (outcome: "ack" | "requeue"): Promise<number> =>
    (await cpuMicroseconds(gateway, async () => {
      await consume(gateway.url, "work", size, outcome);
      // The count waits until NATS has processed all settlements.
      await channel.checkQueue("work");
    })) / size;
  // The first round also warms up V8.
  await publish(channel, size, () => "work");
  const fresh = await take("ack");
  await publish(channel, size, () => "work");
  return {
    "drain, per fresh message": fresh,
    "take and requeue, per message": await take("requeue"),
    "drain, per requeued message": await take("ack"),
    "the same on nats-server alone":
      (await cpuMicroseconds(gateway, await requeueOnNats(gateway.natsUrl, size))) / size,
  };
}

async function count(gateway: Gateway, size: number): Promise<Costs> {
  const channel = await openChannel(gateway.url);
  await declareBound(channel, "orders", "order.#");
  await publish(channel, size, orderKey);
  await channel.bindQueue("orders", EXCHANGE, "refund.#");
  const times = Math.min(OPERATIONS, size / 2);
  const repeat = async (operation: () => Promise<unknown>): Promise<number> =>
    (await cpuMicroseconds(gateway, async () => {
      for (let done = 0; done < times; done++) await operation();
    })) / times;
  return {
    "first declare, per stored message": (await cpuMicroseconds(gateway, () => channel.assertQueue("orders"))) / size,
    "each further declare": await repeat(() => channel.assertQueue("orders")),
    "each get": await repeat(() => channel.get("orders", { noAck: true })),
    "purge, per message": (await cpuMicroseconds(gateway, () => channel.purgeQueue("orders"))) / size,
  };
}

async function storage(gateway: Gateway, total: number): Promise<void> {
  const nats = await connect({ servers: gateway.natsUrl });
  const { streams } = await jetstreamManager(nats);
  const channel = await openChannel(gateway.url);
  await declareBound(channel, "unread", "order.*.failed");
  await declareBound(channel, "work", "order.#");
  const surplus: number[] = [];
  const began = performance.now();
  const send = async (): Promise<void> => {
    for (let sent = 0; sent < total;) {
      await publish(channel, Math.min(MESSAGES_PER_SECOND / 10, total - sent), () => orderKey(sent++));
      surplus.push((await streams.info("AMQP")).state.messages - Math.ceil(sent / 100));
      await sleep(Math.max(0, began + (sent / MESSAGES_PER_SECOND) * 1_000 - performance.now()));
    }
  };
  const cpu = await cpuMicroseconds(gateway, () => Promise.all([send(), consume(gateway.url, "work", total, "ack")]));
  const rate = Math.round((total / (performance.now() - began)) * 1_000);
  await nats.close();
  const quarter = surplus.length / 4;
  const peaks = [0, 1, 2, 3].map((at) => Math.max(0, ...surplus.slice(at * quarter, (at + 1) * quarter)));
  const isMet =
    Math.max(...peaks.slice(2)) <= MAX_BACKLOG_SECONDS * MESSAGES_PER_SECOND && rate >= MESSAGES_PER_SECOND * 0.95;
  report(
    `storage: ${total} messages at ${rate}/s, ${Math.round(cpu / total)} µs each; peak of unneeded messages by quarter: ${peaks.join(", ")}`,
    isMet,
  );
}

function report(line: string, isMet: boolean = true): void {
  process.stdout.write(`${line}${isMet ? "" : " MISSED"}\n`);
  if (!isMet) process.exitCode = 1;
}

async function onNewGateway<T>(scenario: (gateway: Gateway, size: number) => Promise<T>, size: number): Promise<T> {
  const gateway = await startGateway(OPTIONS);
  try {
    return await scenario(gateway, size);
  } finally {
    await gateway.stop();
  }
}

async function compare(scenario: (gateway: Gateway, size: number) => Promise<Costs>, size: number): Promise<void> {
  const small = await onNewGateway(scenario, size);
  const large = await onNewGateway(scenario, size * 10);
  for (const [row, before] of Object.entries(small)) {
    const after = large[row] ?? Number.NaN;
    const growth = after / before;
    report(
      `| ${row} | ${size} | ${before.toFixed(1)} µs | ${after.toFixed(1)} µs | ${growth.toFixed(2)} |`,
      growth <= MAX_GROWTH,
    );
  }
}

const { values } = parseArgs({ options: { n: { type: "string", default: "200000" }, only: { type: "string" } } });
const n = Number(values.n);
const scenarios = Object.entries({
  restart: () => compare(restart, n),
  requeue: () => compare(requeue, Math.round(n / 10)),
  count: () => compare(count, n),
  storage: () => onNewGateway(storage, n),
}).filter(([name]) => name === (values.only ?? name));
if (!Number.isInteger(n) || n < 1_000) throw new Error(`--n must be an integer of at least 1000, not ${values.n}`);
if (scenarios.length === 0) throw new Error(`--only must be restart, requeue, count or storage, not ${values.only}`);
try {
  report("| CPU time | N | at N | at 10 N | growth |\n| --- | --- | --- | --- | --- |");
  for (const [, run] of scenarios) await run();
} finally {
  await releaseAll();
}
