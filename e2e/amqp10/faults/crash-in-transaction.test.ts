// Messages are moved from one queue to another in transactions, while gateways and the NATS server are killed: at the
// end each is there once, and none is left behind.

import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, it } from "vitest";
import { login } from "../../harness/amqplib/logins.ts";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { inLongRun, isLongRun } from "../../harness/long-run.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { Transactor } from "../../harness/transactor.ts";

afterAll(releaseAll);

const KILLS = isLongRun ? 8 : 3;
const MESSAGES = isLongRun ? 3_000 : 800;
const AT_ONCE = 5;
/** Messages that may be moved for each kill, so that some are left for the last one on any machine. */
const PER_KILL = isLongRun ? 300 : 200;

interface Progress {
  /** Without the commits whose answer was lost. */
  moved: number;
  limit: number;
}

/**
 * Moves messages, as many as there are in one transaction, until it is told to stop; begins anew where it is
 * interrupted.
 */
async function move(portOf: () => number, stop: AbortSignal, progress: Progress): Promise<void> {
  while (!stop.aborted) {
    let client: Transactor | undefined;
    const leave = (): void => client?.destroy();
    stop.addEventListener("abort", leave);
    try {
      client = await Transactor.connect(portOf());
      const [source, target] = [await client.receiver("from", AT_ONCE), await client.sender("to")];
      for (;;) {
        await until(() => progress.moved < progress.limit);
        const all = [await client.take(source), ...client.takeReady(source)];
        const txn = await client.declare();
        for (const taken of all) {
          client.accept(taken, txn);
          await client.send(target, taken.text, txn);
        }
        if ((await client.discharge(txn)).type === "accepted") progress.moved += all.length;
      }
    } catch {
      await sleep(100);
    } finally {
      leave();
      stop.removeEventListener("abort", leave);
    }
  }
}

/** What is killed, and how often; `kill` resolves when it runs again. */
interface Fault {
  readonly env: Readonly<Record<string, string>>;
  readonly kills: number;
  kill(gateways: Gateway[], round: number): Promise<void>;
}

async function killGateways(): Promise<Fault> {
  const env = { NATS_URL: (await startNats()).url };
  return {
    env,
    kills: KILLS,
    kill: async (gateways, round) => {
      const victim = round % gateways.length;
      await gateways[victim]?.kill("SIGKILL");
      gateways[victim] = await startGateway({ env });
    },
  };
}

async function killNats(): Promise<Fault> {
  const nats = await startNats();
  return {
    env: { NATS_URL: nats.url },
    kills: KILLS,
    kill: async () => {
      await nats.kill("SIGKILL");
      await nats.restart();
    },
  };
}

async function killOneOfThree(): Promise<Fault> {
  const cluster = await NatsCluster.start();
  return {
    env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" },
    kills: isLongRun ? 3 : 1,
    kill: async () => {
      const { leader = "" } = await cluster.stream("AMQP");
      await cluster.server(leader).kill();
      await cluster.server(leader).start();
      await cluster.whole(["AMQP"]);
    },
  };
}

it.each([
  ["gateways", killGateways],
  ["the NATS server", killNats],
  ...inLongRun(["the leaders of three NATS servers", killOneOfThree]),
] as const)("every message is moved once while %s are killed", async (_, start) => {
  const { env, kills, kill } = await start();
  const gateways = [await startGateway({ env }), await startGateway({ env })];
  const portOf = (place: number) => (): number => gateways[place]?.port ?? 0;
  const open = async () => (await login(portOf(0)(), { user: "guest", password: "guest" })).createConfirmChannel();
  const channel = await open();
  for (const queue of ["from", "to"]) await channel.assertQueue(queue);
  const texts = Array.from({ length: MESSAGES }, (_, n) => `${n}`);
  for (const text of texts) channel.sendToQueue("from", Buffer.from(text), { persistent: true });
  await channel.waitForConfirms();

  const stop = new AbortController();
  const progress: Progress = { moved: 0, limit: 0 };
  const movers = [0, 1, 0, 1].map((place) => move(portOf(place), stop.signal, progress));
  for (let round = 0; round < kills; round++) {
    const before = progress.moved;
    progress.limit = before + PER_KILL;
    await until(() => progress.moved > before);
    await kill(gateways, round);
  }
  progress.limit = Number.POSITIVE_INFINITY;
  const reader = await open();
  await expect.poll(async () => (await reader.checkQueue("to")).messageCount).toBeGreaterThanOrEqual(MESSAGES);
  stop.abort();
  await Promise.all(movers);
  const found: string[] = [];
  await reader.consume("to", (message) => message !== null && found.push(message.content.toString()), { noAck: true });
  await expect.poll(() => found.length).toBeGreaterThanOrEqual(MESSAGES);
  await sleep(1_000); // for one too many
  const once = new Set(found);
  expect({
    missing: texts.filter((text) => !once.has(text)),
    twice: [...once].filter((text) => found.indexOf(text) !== found.lastIndexOf(text)),
  }).toEqual({ missing: [], twice: [] });
  expect((await reader.checkQueue("from")).messageCount).toBe(0);
});
