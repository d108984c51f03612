// What a queue's owner costs: consumers on it and on another gateway, its memory under a backlog, and the pause when it
// ends. AMQP_BENCH_BASELINE names the program of another build, which then runs in alternating rounds.
import { setTimeout as sleep } from "node:timers/promises";
import amqp, { type Channel } from "amqplib";
import { BIN, type Gateway, startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { NatsCluster } from "../../e2e/harness/nats/cluster.ts";
import { startNats } from "../../e2e/harness/nats/server.ts";
import { until } from "../../e2e/harness/patience.ts";
import type { Amqpload, Sample } from "../amqpload.ts";
import { residentKib } from "../processes.ts";
import { type Effort, median, type OwnRow } from "../row.ts";
import type { Target } from "../targets.ts";

const WARM_UP_ROUNDS = 2;
const PROGRAMS: readonly string[] = [BIN, process.env.AMQP_BENCH_BASELINE ?? []].flat();

interface Site extends Target {
  readonly gateways: Gateway[];
  join(): Promise<Gateway>;
}

async function startSite(program: string, servers: 1 | 3, count: number): Promise<Site> {
  const nats = servers === 1 ? await startNats() : await NatsCluster.start({});
  const [url, members] = "servers" in nats ? [nats.urls, nats.servers] : [nats.url, [nats]];
  const env = { NATS_URL: url, AMQP_STREAM_REPLICAS: `${servers}`, LOG_LEVEL: "info" };
  const join = (): Promise<Gateway> => startGateway({ env, program: [process.execPath, program] });
  const gateways: Gateway[] = [];
  while (gateways.length < count) gateways.push(await join());
  return {
    name: "gateway",
    port: (gateways.at(-1) as Gateway).port,
    pids: () => [...gateways, ...members].map(({ pid }) => pid),
    stop: async () => {
      for (const gateway of gateways) await gateway.stop();
      await nats.stop();
    },
    gateways,
    join,
  };
}

async function channelOn({ url }: Gateway): Promise<Channel> {
  const connection = await amqp.connect(url, { noDelay: true });
  connection.on("error", () => undefined);
  return await connection.createChannel();
}

/** Makes that gateway the owner, and keeps it so with a consumer that has no credit left. */
async function pin(gateway: Gateway, queue: string): Promise<Channel> {
  const channel = await channelOn(gateway);
  await channel.assertQueue(queue);
  await channel.prefetch(1);
  channel.sendToQueue(queue, Buffer.from("pin"));
  await new Promise((resolve) => void channel.consume(queue, resolve));
  return channel;
}

const backlog = (prefetch: number): readonly string[] => [
  "-m pub -x -d -w 1000 -s 1024 -n {n} -q work",
  `-m con -d -f ${prefetch} -s 1024 -n {n} -q work`,
];
const FLOW: readonly string[] = ["-m flow -d -w 1000 -f 100 -s 1024 -n {n} -q work"];
const PATTERNS: readonly (readonly [name: string, calls: readonly string[], messages: number, gateways: number])[] = [
  ["publish + consume + ack, prefetch 100", FLOW, 30_000, 1],
  ["backlog, prefetch 100", backlog(100), 30_000, 1],
  ["backlog, prefetch 1", backlog(1), 3_000, 1],
  ["on another gateway: publish + consume + ack, prefetch 100", FLOW, 30_000, 2],
  ["on another gateway: backlog, prefetch 100", backlog(100), 30_000, 2],
  ["on another gateway: backlog, prefetch 1", backlog(1), 3_000, 2],
];

async function sample(load: Amqpload, site: Site, calls: readonly string[]): Promise<Sample> {
  const pinned = site.gateways.length > 1 ? await pin(site.gateways[0] as Gateway, "work") : undefined;
  const result = await load.run(calls, site);
  await pinned?.close();
  return result;
}

async function measureConsumers(servers: 1 | 3, load: Amqpload, { rounds, scale }: Effort): Promise<string[]> {
  const lines = ["| pattern | a second | CPU µs each | rate × baseline | CPU × baseline |"];
  for (const count of [1, 2]) {
    const sites: Site[] = [];
    try {
      for (const program of PROGRAMS) sites.push(await startSite(program, servers, count));
      for (const [name, templates, messages] of PATTERNS.filter(([, , , gateways]) => gateways === count)) {
        const calls = templates.map((call) => call.replace("{n}", `${Math.round(messages * scale)}`));
        const all: (readonly number[])[] = [];
        for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
          const samples: Sample[] = [];
          for (const site of sites) samples.push(await sample(load, site, calls));
          const [own, base = own] = samples as [Sample, Sample?];
          if (round >= 0)
            all.push([own.perSecond, own.micros, own.perSecond / base.perSecond, own.micros / base.micros]);
        }
        const figures = [0, 1, 2, 2].map((digits, at) => median(all.map((row) => row[at] as number)).toFixed(digits));
        lines.push(`| ${[name, ...figures.slice(0, sites.length * 2)].join(" | ")} |`);
      }
    } finally {
      for (const site of sites) await site.stop();
    }
  }
  return lines;
}

/**
 * From the signal until a consumer on another gateway has the message that the owner's client held, in milliseconds.
 */
async function pauseAfter(signal: NodeJS.Signals, site: Site): Promise<number> {
  const owner = await site.join();
  await pin(owner, signal);
  const channel = await channelOn(site.gateways[0] as Gateway);
  let receivedAt: number | false = false;
  await channel.consume(signal, () => {
    receivedAt = performance.now();
  });
  await channel.checkQueue(signal);
  const began = performance.now();
  await owner.kill(signal);
  const pause = (await until(() => receivedAt)) - began;
  await channel.deleteQueue(signal);
  await owner.stop();
  return pause;
}

async function measureEnds(servers: 1 | 3, { rounds }: Effort): Promise<string[]> {
  const site = await startSite(BIN, servers, 1);
  const lines: string[] = [];
  try {
    for (const signal of ["SIGTERM", "SIGKILL"] as const) {
      const pauses: number[] = [];
      for (let round = 0; round < Math.min(rounds, 3); round++) pauses.push(await pauseAfter(signal, site));
      lines.push(`${signal}: consumers resume after ${pauses.map((pause) => pause.toFixed(0)).join(", ")} ms`);
    }
  } finally {
    await site.stop();
  }
  return lines;
}

async function measureMemory(load: Amqpload, { scale }: Effort): Promise<string[]> {
  const site = await startSite(BIN, 1, 2);
  const lines: string[] = [];
  try {
    for (const messages of [200_000, 2_000_000].map((count) => count * scale)) {
      const peaks = [0, 0];
      let isDone = false;
      const calls = backlog(100).map((call) => call.replace("-s 1024", "-s 100").replace("{n}", `${messages}`));
      const running = sample(load, site, calls).finally(() => {
        isDone = true;
      });
      running.catch(() => undefined);
      for (; !isDone; await sleep(100))
        for (const [at, { pid }] of site.gateways.entries()) peaks[at] = Math.max(peaks[at] ?? 0, residentKib(pid));
      await running;
      const [owner, other] = peaks.map((kib) => (kib / 1024).toFixed(0));
      lines.push(`${messages} messages: at most ${owner} MiB in the owner, ${other} MiB in the consumer's gateway`);
    }
  } finally {
    await site.stop();
  }
  return lines;
}

function reported(name: string, measure: (load: Amqpload, effort: Effort) => Promise<string[]>): OwnRow {
  return {
    name: `owner: ${name}`,
    must: "reported",
    measure: async (load, effort) => ({ lines: await measure(load, effort), met: undefined }),
  };
}

export const OWNER_ROWS: readonly OwnRow[] = [
  ...([1, 3] as const).flatMap((servers) => [
    reported(`consumers, ${servers} × NATS`, (load, effort) => measureConsumers(servers, load, effort)),
    reported(`its end, ${servers} × NATS`, (_, effort) => measureEnds(servers, effort)),
  ]),
  reported("memory under a backlog", measureMemory),
];
