// Tens of thousands of durable classic queues under the profile: what they cost while idle, and how long a failure
// pauses them.
import { setTimeout as sleep } from "node:timers/promises";
import { type Channel, connect } from "amqplib";
import { type Gateway, startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { NatsCluster } from "../../e2e/harness/nats/cluster.ts";
import { cpuSeconds, residentKib } from "../processes.ts";
import type { OwnRow } from "../row.ts";

const QUEUES = 10_000;
const CONNECTIONS = 20;
const IDLE_SECONDS = 20;
const TOLERANCE = 1.1;
const ENV = { AMQP_PROFILE: "rabbitmq", LOG_LEVEL: "info" };

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1_000;
}

/** Connects clients that share the queues among them. */
async function clientsOf({ url }: Gateway, count: number) {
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
  const declare = () =>
    forEach((channel, queue) => channel.assertQueue(queue).then(() => channel.bindQueue(queue, "all", "")));

  const publish = (text: string): Promise<void> => {
    publisher.publish("all", "", Buffer.from(text), { persistent: true });
    return publisher.waitForConfirms();
  };
  return { forEach, declare, publish };
}

/** Consumes from all queues. `broadcast` resolves when each of them has delivered a new message. */
async function consumeAll({ forEach, publish }: Awaited<ReturnType<typeof clientsOf>>, count: number) {
  const received = new Map<string, Set<string>>();
  let repeats = 0;
  await forEach((channel, queue) =>
    channel.consume(queue, (message) => {
      const queues = received.get(`${message?.content}`);
      if (queues?.has(queue) !== false) repeats++;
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
  return { broadcast, repeats: () => repeats };
}

const onThreeServers = (queues: number): OwnRow => ({
  name: `${queues.toLocaleString("en")} queues with consumers on three servers`,
  must: "within the limits in brackets",
  async measure(_, { scale }) {
    const count = queues * scale;
    const cluster = await NatsCluster.start({});
    const env = { ...ENV, NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" };
    const gateway = await startGateway({ env });
    let other: Gateway | undefined;
    const lines: string[] = [];
    let met = true;
    const report = (what: string, value: number, limit: number): void => {
      lines.push(`${what}: ${value.toFixed(2)} (${limit})`);
      met &&= value <= limit * TOLERANCE;
    };
    try {
      const clients = await clientsOf(gateway, count);
      await clients.declare();
      const { broadcast, repeats } = await consumeAll(clients, count);
      lines.push(`seconds for the first broadcast: ${(await secondsOf(() => broadcast("first"))).toFixed(2)}`);
      await sleep(IDLE_SECONDS * 1_000);
      const pids = [gateway.pid, ...cluster.servers.map(({ pid }) => pid)];
      const before = cpuSeconds(pids);
      await sleep(IDLE_SECONDS * 1_000);
      report("idle cores", (cpuSeconds(pids) - before) / IDLE_SECONDS, (0.15 * queues) / QUEUES);
      report("MiB in the gateway", residentKib(gateway.pid) / 1_024, (450 * queues) / QUEUES);
      for (const failure of ["killed", "silent"]) {
        const server = cluster.server((await cluster.stream("AMQP")).leader ?? "");
        if (failure === "killed") await server.kill();
        else server.freeze();
        report(`seconds after the stream's leader is ${failure}`, await secondsOf(() => broadcast(failure)), 11);
        await server.start();
        await cluster.healthy();
      }
      report("repeats", repeats(), 0);
      report("lapses of the lease", gateway.lines.filter(({ msg }) => msg.includes("lease lapsed")).length, 0);
      if (queues === QUEUES) {
        other = await startGateway({ env });
        const moved = await clientsOf(other, count);
        await gateway.kill("SIGKILL");
        const resume = async () => (await consumeAll(moved, count)).broadcast("moved");
        report("seconds after the gateway that owns them is killed", await secondsOf(resume), 20);
      }
      return { lines, met };
    } catch (error) {
      return { lines: [...lines, `${error}`], met: false };
    } finally {
      for (const each of [gateway, other]) await each?.kill("SIGKILL").then(() => each.stop());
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
      const { declare, publish } = await clientsOf(first, count);
      await declare();
      await publish("kept");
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

export const TEN_THOUSAND_QUEUES: readonly OwnRow[] = [onThreeServers(QUEUES), onThreeServers(5 * QUEUES), RESTART];
