// Ten thousand durable classic queues under the profile: what they cost while idle, and how long they pause when NATS loses their consumers.
import { setTimeout as sleep } from "node:timers/promises";
import { type Channel, connect } from "amqplib";
import { type Gateway, startGateway } from "../../e2e/harness/gateway.ts";
import { NatsCluster } from "../../e2e/harness/nats-cluster.ts";
import { cpuSeconds, residentKib } from "../processes.ts";
import type { OwnRow } from "../row.ts";

const QUEUES = 10_000;
const CONNECTIONS = 20;
const IDLE_SECONDS = 30;
const TOLERANCE = 1.1;
const ENV = { AMQP_PROFILE: "rabbitmq", LOG_LEVEL: "info" };

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1_000;
}

/** Bound queues, spread over the channels of several connections. */
async function declareAll({ url }: Gateway, count: number) {
  const open = async () => (await connect(url, { noDelay: true })).on("error", () => undefined);
  const channels = await Promise.all(Array.from({ length: CONNECTIONS }, async () => (await open()).createChannel()));
  const publisher = await (await open()).createConfirmChannel();
  const forEach = (work: (channel: Channel, queue: string) => Promise<unknown>) =>
    Promise.all(
      channels.map(async (channel, first) => {
        for (let index = first; index < count; index += CONNECTIONS) await work(channel, `q${index}`);
      }),
    );
  await publisher.assertExchange("all", "fanout");
  await forEach((channel, queue) => channel.assertQueue(queue).then(() => channel.bindQueue(queue, "all", "")));
  const publish = (text: string): Promise<void> => {
    publisher.publish("all", "", Buffer.from(text), { persistent: true });
    return publisher.waitForConfirms();
  };
  return { forEach, publish };
}

const onThreeServers = (event: string, signal: NodeJS.Signals, mostSeconds: number): OwnRow => ({
  name: `10,000 queues with consumers on three servers: ${event}`,
  must: `all deliver again after ${mostSeconds} s, without a repeat`,
  async measure(_, { scale }) {
    const count = QUEUES * scale;
    const cluster = await NatsCluster.start({});
    const gateway = await startGateway({ env: { ...ENV, NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
    try {
      const { forEach, publish } = await declareAll(gateway, count);
      const received = new Map<string, Set<string>>();
      let repeats = 0;
      await forEach((channel, queue) =>
        channel.consume(queue, (message) => {
          const queues = received.get(`${message?.content}`);
          if (queues?.has(queue)) repeats++;
          queues?.add(queue);
          if (message !== null) channel.ack(message);
        }),
      );
      const broadcast = async (text: string): Promise<void> => {
        const queues = new Set<string>();
        received.set(text, queues);
        await publish(text);
        for (const end = performance.now() + 120_000; queues.size < count; await sleep(20))
          if (performance.now() > end) throw new Error(`only ${queues.size} queues have delivered '${text}'`);
      };
      await broadcast("first");
      const lines: string[] = [];
      const parts: number[] = [];
      await sleep(signal === "SIGKILL" ? IDLE_SECONDS * 1_000 : 15_000);
      if (signal === "SIGKILL") {
        const pids = [gateway.pid, ...cluster.servers.map(({ pid }) => pid)];
        const before = cpuSeconds(pids);
        await sleep(IDLE_SECONDS * 1_000);
        const [cores, mib] = [(cpuSeconds(pids) - before) / IDLE_SECONDS, residentKib(gateway.pid) / 1_024];
        lines.push(`idle: ${cores.toFixed(2)} cores (0.35), gateway ${mib.toFixed(0)} MiB (500)`);
        parts.push(cores / 0.35, mib / 500);
      }
      void cluster.servers[0]?.kill(signal);
      const seconds = await secondsOf(() => sleep(signal === "SIGKILL" ? 100 : 1_500).then(() => broadcast("second")));
      lines.push(`all ${count} deliver again after ${seconds.toFixed(1)} s, with ${repeats} repeats`);
      return { lines, met: [...parts, seconds / mostSeconds].every((part) => part <= TOLERANCE) && repeats === 0 };
    } finally {
      await gateway.kill("SIGKILL");
      await gateway.stop();
      await cluster.stop();
    }
  },
});

const RESTART: OwnRow = {
  name: "10,000 queues: the embedded broker restarts",
  must: "a consumer has its first message 5 s after the start, without the flag",
  async measure(_, { scale }) {
    const count = QUEUES * scale;
    const first = await startGateway({ env: ENV });
    let next: Gateway | undefined;
    try {
      await (await declareAll(first, count)).publish("kept");
      await first.kill("SIGTERM");
      let isFlagged = false;
      const seconds = await secondsOf(async () => {
        next = await startGateway({ env: ENV, dataDir: first.dataDir });
        const channel = await (await connect(next.url)).on("error", () => undefined).createChannel();
        isFlagged = await new Promise((resolve, reject) => {
          channel.consume(`q${count - 1}`, (message) => resolve(message?.fields.redelivered !== false)).catch(reject);
        });
      });
      return { lines: [`${count} queues: ${seconds.toFixed(1)} s`], met: seconds <= 5 * TOLERANCE && !isFlagged };
    } finally {
      await next?.stop();
      await first.stop();
    }
  },
};

export const TEN_THOUSAND_QUEUES: readonly OwnRow[] = [
  onThreeServers("idle, then one is killed", "SIGKILL", 25),
  onThreeServers("lame duck mode", "SIGUSR2", 15),
  RESTART,
];
