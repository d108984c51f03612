// Recovery and routine work at the size of a real installation: node bench/scaling/size.ts [WORD]. Needs Linux and
// NATS_SERVER_BIN.
import { readFileSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import type { ConfirmChannel } from "amqplib";
import { consume, declareBound, EXCHANGE, openChannel, publish } from "../../e2e/harness/amqplib/traffic.ts";
import { type Gateway, startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../e2e/harness/gateways/http.ts";
import { NatsCluster } from "../../e2e/harness/nats/cluster.ts";
import { startNats } from "../../e2e/harness/nats/server.ts";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { until } from "../../e2e/harness/patience.ts";

const names = (length: number): string[] => Array.from({ length }, (_, index) => `q${index}`);
const since = (start: number): string => `${((performance.now() - start) / 1_000).toFixed(2)} s`;

function peakMemory({ pid }: Gateway): string {
  return `${Math.round(Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1_024)} MiB`;
}

function cpuSeconds(pid: unknown): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

async function start(env: Record<string, string> = {}): Promise<{ gateway: Gateway; channel: ConfirmChannel }> {
  const gateway = await startGateway({
    env: { AMQP_PROFILE: "rabbitmq", LOG_LEVEL: "info", ...env },
    args: ["--management-port", "0"],
  });
  return { gateway, channel: await openChannel(gateway.url) };
}

/** The longest wait of another client for a confirm and a get during `work`. */
async function longestWait({ url }: Gateway, work: () => Promise<unknown>): Promise<string> {
  const channel = await openChannel(url);
  await channel.assertQueue("probe");
  let [isWorking, longestMs] = [true, 0];
  const probe = async (): Promise<void> => {
    for (; isWorking; await sleep(20)) {
      const began = performance.now();
      channel.sendToQueue("probe", Buffer.alloc(1));
      await channel.waitForConfirms();
      await channel.get("probe", { noAck: true });
      longestMs = Math.max(longestMs, performance.now() - began);
    }
  };
  await Promise.all([probe(), work().finally(() => (isWorking = false))]);
  return `others wait at most ${Math.round(longestMs)} ms`;
}

const ROWS: Record<string, () => Promise<string>> = {
  "crash of a gateway with 1,000 busy queues, three servers": async () => {
    const cluster = await NatsCluster.start();
    const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" };
    const [victim, survivor] = [await start(env), await start(env)];
    let [held, returned] = [0, 0];
    for (const queue of names(1_000)) await victim.channel.assertQueue(queue);
    for (const queue of names(1_000)) await victim.channel.consume(queue, () => held++);
    for (let index = 0; index < 3_000; index++) victim.channel.sendToQueue(`q${index % 1_000}`, Buffer.alloc(100));
    await until(() => held === 3_000);
    for (const queue of names(1_000)) await survivor.channel.consume(queue, () => returned++);
    const began = performance.now();
    await victim.gateway.crash();
    const hasLease = async (): Promise<boolean> => {
      const query = JSON.stringify({
        last_by_subj: `$KV.amqp.r.${victim.gateway.lines.find(({ gateway }) => gateway)?.gateway}`,
      });
      const answer = await cluster.ask<{ message: { data?: string } }>("STREAM.MSG.GET.KV_amqp", query);
      return answer === undefined || answer.message.data !== undefined;
    };
    const conditions = [async () => !(await hasLease()), () => returned > 0, () => returned >= 3_000];
    const [lease, first, all] = await Promise.all(conditions.map((holds) => until(holds).then(() => since(began))));
    const lapses = survivor.gateway.lines.filter(({ msg }) => msg.includes("lease lapsed")).length;
    const memory = peakMemory(survivor.gateway);
    await survivor.gateway.crash();
    await cluster.stop();
    return `lease ${lease}, first message ${first}, all ${all}; ${lapses} lapses, ${memory}`;
  },
  "takeover with one held message below a million settled ones": async () => {
    const { url } = await startNats();
    const [{ gateway, channel }, survivor] = [await start({ NATS_URL: url }), await start({ NATS_URL: url })];
    for (const queue of ["work", "audit"]) await declareBound(channel, queue, "work");
    await publish(channel, 1_000_001, () => "work");
    await channel.get("work");
    await consume(gateway.url, "work", 1_000_000, "ack");
    const nats = await connect({ servers: url });
    const began = performance.now();
    await gateway.crash();
    const all = nats.subscribe(">", { callback: () => undefined });
    await new Promise((resolve) => survivor.channel.consume("work", resolve));
    await nats.drain();
    return `${since(began)}, ${all.getReceived()} NATS messages`;
  },
  "purge of 1.9 million while 100 are held": async () => {
    const { channel } = await start();
    await declareBound(channel, "work", "work");
    await publish(channel, 1_900_100, () => "work");
    for (let held = 0; held < 100; held++) await channel.get("work");
    const began = performance.now();
    return `${(await channel.purgeQueue("work")).messageCount} in ${since(began)}`;
  },
  "10,000 bindings on one queue": async () => {
    const { gateway, channel } = await start();
    await channel.assertQueue("chat");
    await channel.consume("chat", () => undefined);
    const times: string[] = [];
    const wait = await longestWait(gateway, async () => {
      for (let count = 1; count <= 10_000; count++) {
        await channel.bindQueue("chat", "amq.direct", `user${count}`);
        if (count !== 2_000 && count !== 10_000) continue;
        const began = performance.now();
        for (let index = count - 100; index < count; index++) {
          await channel.bindQueue("chat", "amq.direct", `new${index}`);
          await channel.unbindQueue("chat", "amq.direct", `user${index}`);
        }
        times.push(`${since(began)} beside ${count}`);
      }
      await sleep(5_000);
    });
    return `${wait}; 100 binds and unbinds take ${times.join(", ")}`;
  },
  "a policy beside 1,000 exchanges": async () => {
    const { gateway, channel } = await start();
    const http = new Http(managementUrl(gateway));
    for (const exchange of names(1_000)) await channel.assertExchange(exchange, "fanout");
    for (const queue of names(100)) await channel.assertQueue(queue, { arguments: { "x-queue-type": "quorum" } });
    const began = performance.now();
    for (const queue of names(100))
      await http.ask("PUT", `policies/%2F/${queue}`, {
        pattern: `^${queue}$`,
        "apply-to": "quorum_queues",
        definition: { "delivery-limit": 9 },
      });
    return `${since(began)} for ${(await http.get("policies")).length}`;
  },
  "trim beside 500 backlogs": async () => {
    const { gateway, channel } = await start();
    for (const queue of ["old", ...names(500), "new"]) {
      await declareBound(channel, queue, queue);
      for (let left = queue.startsWith("q") ? 40 : 20_000; left > 0; left--)
        channel.publish(EXCHANGE, queue, Buffer.alloc(1_000));
      await channel.waitForConfirms();
    }
    for (const queue of names(500)) await channel.get(queue, { noAck: true });
    await sleep(15_000);
    return await longestWait(gateway, async () => {
      for (const end = performance.now() + 30_000; performance.now() < end; await sleep(10))
        await channel.get("old", { noAck: true });
    });
  },
  "10,000 exclusive queues with idle consumers": async () => {
    const { gateway, channel } = await start();
    const pids = [gateway.pid, gateway.lines.find(({ msg }) => msg.startsWith("embedded nats-server runs"))?.pid];
    for (const queue of names(10_000)) {
      await channel.assertQueue(queue, { exclusive: true });
      await channel.consume(queue, () => undefined);
    }
    await sleep(15_000);
    const before = pids.map(cpuSeconds);
    await sleep(30_000);
    const [own, nats] = pids.map((pid, index) => ((cpuSeconds(pid) - Number(before[index])) / 30).toFixed(2));
    return `${own} cores in the gateway, ${nats} in NATS; ${peakMemory(gateway)}`;
  },
};

for (const [name, row] of Object.entries(ROWS))
  if (name.includes(process.argv[2] ?? "")) console.log(`${name}: ${await row().finally(releaseAll)}`);
