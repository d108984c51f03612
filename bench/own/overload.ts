// 2,000 clients connect at once while gateway and server are stopped for 90 ms of every 100. Each declares an exclusive
// queue with three bindings. A client whose connection is refused tries again; one that fails after it was admitted
// counts.
import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "amqplib";
import { endProcess, own } from "../../e2e/harness/owned.ts";
import type { Finding, OwnRow } from "../row.ts";
import { startOurs } from "../targets.ts";

const CLIENTS = 2_000;
const MAX_PAUSE_MS = 5_000;

export const OVERLOAD: OwnRow = {
  name: `overload: ${CLIENTS} clients connect at once to a tenth of the machine`,
  must: `no admitted client fails, and another queue pauses for at most ${MAX_PAUSE_MS / 1_000} s`,
  measure: async (_, { rounds }): Promise<Finding> => {
    const results: Result[] = [];
    for (let round = 0; round < Math.min(rounds, 2); round++) results.push(await runRound());
    return {
      lines: results.map(
        ({ failures, retries, pauseMs, tookMs }) =>
          `${failures.length} failed, ${retries} connected again, all served in ${(tookMs / 1_000).toFixed(0)} s; ` +
          `longest pause ${(pauseMs / 1_000).toFixed(1)} s${failures.length === 0 ? "" : `; first: ${failures[0]}`}`,
      ),
      met: results.every(({ failures, pauseMs }) => failures.length === 0 && pauseMs <= MAX_PAUSE_MS),
    };
  },
};

interface Result {
  readonly failures: readonly string[];
  readonly retries: number;
  readonly pauseMs: number;
  readonly tookMs: number;
}

async function runRound(): Promise<Result> {
  const { gateway, pids } = await startOurs();
  const bystander = await startBystander(gateway.url);
  const failures = new Map<number, string>();
  let retries = 0;
  const serveOne = async (n: number): Promise<void> => {
    const connection = await connect(gateway.url).catch(() => undefined);
    if (connection === undefined) {
      retries++;
      return await sleep(1_000).then(() => serveOne(n));
    }
    const fail = (error: unknown): unknown => failures.has(n) || failures.set(n, `${error}`);
    connection.on("error", fail).on("close", fail);
    try {
      const channel = (await connection.createChannel()).on("error", fail);
      const { queue } = await channel.assertQueue("", { exclusive: true });
      for (const key of ["a", "b", "c"]) await channel.bindQueue(queue, "amq.topic", `${key}.${n}`);
    } catch (error) {
      fail(error);
    }
  };
  const script = `
    const pause = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    for (;;) for (const [signal, ms] of [["SIGSTOP", 90], ["SIGCONT", 10]]) {
      for (const pid of ${JSON.stringify(pids())}) process.kill(pid, signal);
      pause(ms);
    }`;
  const throttle = spawn(process.execPath, ["-e", script], { stdio: "ignore" });
  own(throttle);
  try {
    await sleep(1_000);
    const began = performance.now();
    await Promise.all(Array.from({ length: CLIENTS }, (_, n) => serveOne(n)));
    const pauseMs = bystander.longestPauseMs();
    return {
      failures: [...failures.values(), ...bystander.disconnects],
      retries,
      pauseMs,
      tookMs: performance.now() - began,
    };
  } finally {
    bystander.stop();
    await endProcess(throttle, "SIGKILL");
    await gateway.crash();
    await gateway.stop();
  }
}

/** Sends to a queue of its own five times a second, and receives from it. */
async function startBystander(url: string): Promise<{ disconnects: string[]; longestPauseMs(): number; stop(): void }> {
  const disconnects: string[] = [];
  const connection = await connect(url);
  connection.on("error", () => undefined).on("close", (error) => disconnects.push(`bystander: ${error}`));
  const channel = await connection.createChannel();
  await channel.assertQueue("bystander");
  let [latest, longest] = [performance.now(), 0];
  const longestPauseMs = (): number => Math.max(longest, performance.now() - latest);
  await channel.consume("bystander", (message) => {
    [latest, longest] = [performance.now(), longestPauseMs()];
    if (message !== null) channel.ack(message);
  });
  const timer = setInterval(() => disconnects.length === 0 && channel.sendToQueue("bystander", Buffer.from("m")), 200);
  return { disconnects, longestPauseMs, stop: () => clearInterval(timer) };
}
