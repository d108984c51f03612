// A stream for each virtual host: how the load spreads over six servers, and what idle tenants cost.
import { setTimeout as sleep } from "node:timers/promises";
import { type Gateway, startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { NatsCluster } from "../../e2e/harness/nats/cluster.ts";
import { startNats } from "../../e2e/harness/nats/server.ts";
import type { Amqpload } from "../amqpload.ts";
import { cpuSeconds, residentKib } from "../processes.ts";
import { median, type OwnRow } from "../row.ts";
import type { Target } from "../targets.ts";

const SERVERS = 6;
const MAX_CPU_SHARE = 0.22;
const MESSAGES = 20_000;
const IDLE_TENANTS = 1_000;
/** The gateway has returned its unused memory by then, and renews the tenants' leases during the measurement. */
const SETTLING_MS = 100_000;
const IDLE_MS = 20_000;
const START_TIMEOUT_MS = 600_000;

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `tenant${index}`);
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const label = (perVhost: string): string => (perVhost === "1" ? "a stream each" : "one stream");

function targetOf({ port, pid, stop }: Gateway): Target {
  return { name: "gateway", port, pids: () => [pid], stop };
}

/** One new cluster, because NATS chooses placement and leaders at random. */
async function spread(load: Amqpload, perVhost: string, count: number): Promise<readonly number[]> {
  const cluster = await NatsCluster.start({ size: SERVERS });
  const tenants = namesOf(SERVERS);
  const env = { AMQP_STREAM_REPLICAS: "3", AMQP_STREAM_PER_VHOST: perVhost, AMQP_VHOSTS: "*", LOG_LEVEL: "info" };
  const gateways: Gateway[] = [];
  try {
    for (const { url } of cluster.servers) gateways.push(await startGateway({ env: { ...env, NATS_URL: url } }));
    const flow = (index: number, messages: number): Promise<unknown> =>
      load.run(
        `-m flow -d -w 1000 -f 100 -s 1024 -x -v ${tenants[index]} -n ${messages}`,
        targetOf(gateways[index] as Gateway),
      );
    for (const index of tenants.keys()) await flow(index, count / 10);
    const cpu = (): number[] => cluster.servers.map(({ pid }) => cpuSeconds([pid]));
    const before = cpu();
    await Promise.all(tenants.map((_, index) => flow(index, count)));
    const used = cpu().map((seconds, index) => seconds - (before[index] ?? 0));
    const streams = perVhost === "1" ? tenants.map((name) => `AMQP_V_${name}`) : ["AMQP"];
    let storing = 0;
    for (const server of cluster.servers) {
      const copies = await Promise.all(streams.map((stream) => server.copy(stream)));
      if (copies.some(({ lastSequence }) => lastSequence > 0)) storing++;
    }
    return [Math.max(...used) / sum(used), storing, (Math.max(...used) * 1e6) / (count * SERVERS)];
  } finally {
    await Promise.all(gateways.map((gateway) => gateway.stop()));
    await cluster.stop();
  }
}

const SPREAD: OwnRow = {
  name: "tenants: six on six servers with three replicas",
  must: `with a stream each, the busiest server has at most ${MAX_CPU_SHARE} of the CPU time, and all store data`,
  async measure(load, { rounds, scale }) {
    const lines: string[] = [];
    let met = false;
    for (const perVhost of ["0", "1"]) {
      const samples: (readonly number[])[] = [];
      while (samples.length < rounds) samples.push(await spread(load, perVhost, MESSAGES * scale));
      const column = (at: number): number[] => samples.map((sample) => sample[at] as number);
      const [share, storing, micros] = [median(column(0)), Math.min(...column(1)), median(column(2))];
      const shares = column(0).map((each) => each.toFixed(2));
      lines.push(
        `${label(perVhost)}: the busiest has ${share.toFixed(2)} (${shares.join(", ")}), ${micros.toFixed(1)} µs a message; ${storing} store data`,
      );
      met = share <= MAX_CPU_SHARE && storing === SERVERS;
    }
    return { lines, met };
  },
};

const IDLE: OwnRow = {
  name: `tenants: ${IDLE_TENANTS} idle ones on one server`,
  must: "reported",
  async measure() {
    const lines: string[] = [];
    for (const perVhost of ["0", "1"]) {
      const nats = await startNats();
      const env = { NATS_URL: nats.url, AMQP_STREAM_PER_VHOST: perVhost, LOG_LEVEL: "info" };
      for (const state of ["open", "closed"]) {
        const began = performance.now();
        const vhosts = state === "open" ? namesOf(IDLE_TENANTS).join() : "*";
        const gateway = await startGateway({ env: { ...env, AMQP_VHOSTS: vhosts }, timeout: START_TIMEOUT_MS });
        const start = ((performance.now() - began) / 1_000).toFixed(1);
        await sleep(SETTLING_MS);
        const pids = [gateway.pid, nats.pid];
        const before = pids.map((pid) => cpuSeconds([pid]));
        await sleep(IDLE_MS);
        const [own, server] = pids.map((pid, index) => {
          const cores = ((cpuSeconds([pid]) - (before[index] ?? 0)) * 1_000) / IDLE_MS;
          return `${Math.round(residentKib(pid) / 1_024)} MiB, ${cores.toFixed(3)} cores`;
        });
        lines.push(`${label(perVhost)}, ${state}: start ${start} s; gateway ${own}; nats-server ${server}`);
        await gateway.stop();
        await nats.kill("SIGTERM");
        await nats.restart();
      }
      await nats.stop();
    }
    return { lines, met: undefined };
  },
};

export const TENANT_ROWS: readonly OwnRow[] = [SPREAD, IDLE];
