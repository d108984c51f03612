// What measuring costs: the message rate beside a backlog while a monitor asks for sizes, holders and rates, against
// the rate without one. Usage: node bench/measuring.ts [--rounds 3] [--scale 1] [--baseline CHECKOUT] The counters on a
// message's path cannot be turned off. To include them, name a built checkout that lacks them as the baseline.
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Http, managementUrl } from "../e2e/harness/gateways/http.ts";
import { opsPort, scrape } from "../e2e/harness/gateways/ops.ts";
import { Amqpload, type Sample } from "./amqpload.ts";
import { median } from "./row.ts";
import { startOurs } from "./targets.ts";

const MAX_COST = 0.03;
const BACKLOG_MESSAGES = 100_000;
const WARM_UP_MESSAGES = 80_000;
const MEASURED_MESSAGES = 250_000;
/** As the page's lists. */
const POLL_INTERVAL_MS = 5_000;
const PATHS = ["queues", "storage", "connections", "channels", "exchanges", "status"];

const { values: options } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    scale: { type: "string", default: "1" },
    baseline: { type: "string" },
  },
});
const scaled = (messages: number): number => Math.ceil(messages * Number(options.scale));

/** A new gateway each time, because a scan would go on during the other side's round. */
async function measure(load: Amqpload, isWatched: boolean): Promise<Sample> {
  const checkout = isWatched ? undefined : options.baseline;
  const target = await startOurs({
    args: ["--profile", "rabbitmq", "--ops-port", "0", "--management-port", "0"],
    env: { AMQP_SYNC: "interval" },
    ...(checkout !== undefined && {
      program: [process.execPath, resolve(checkout, "apps/gateway/bin/amqp-gateway.js")] as const,
    }),
  });
  const done = new AbortController();
  let [polls, measuredBytes] = [0, 0];
  const watch = async (): Promise<void> => {
    const http = new Http(managementUrl(target.gateway));
    while (isWatched && !done.signal.aborted) {
      const [metrics] = await Promise.all([scrape(opsPort(target.gateway)), ...PATHS.map((path) => http.get(path))]);
      measuredBytes ||= metrics.get("amqp_queue_messages_bytes") ?? 0;
      polls++;
      await sleep(POLL_INTERVAL_MS, undefined, done).catch(() => undefined);
    }
  };
  try {
    await load.run(`-m pub -x -d -w 1000 -s 100 -n ${scaled(BACKLOG_MESSAGES)} -q backlog`, target);
    const flows = [WARM_UP_MESSAGES, MEASURED_MESSAGES].map(
      (count) => `-m flow -d -w 1000 -f 100 -s 100 -n ${scaled(count)}`,
    );
    const [sample] = await Promise.all([load.run(flows, target).finally(() => done.abort()), watch()]);
    console.log(
      `${isWatched ? "watched " : "baseline"}  ${Math.round(sample.perSecond)} a second, ${sample.micros.toFixed(1)} µs each, ${polls} polls, ${measuredBytes} bytes measured`,
    );
    return sample;
  } finally {
    await target.stop();
  }
}

const load = Amqpload.build();
try {
  const costs: number[] = [];
  const baselines: number[] = [];
  for (let round = 0; round < Number(options.rounds); round++) {
    // The sides take turns to begin, so that a machine that slows down charges neither.
    const isWatchedFirst = round % 2 === 1;
    const [first, second] = [await measure(load, isWatchedFirst), await measure(load, !isWatchedFirst)];
    const [baseline, watched] = isWatchedFirst ? [second, first] : [first, second];
    baselines.push(baseline.perSecond);
    costs.push(1 - watched.perSecond / baseline.perSecond);
  }
  const percent = (cost: number): string => `${(100 * cost).toFixed(1)} %`;
  console.log(
    `measuring costs ${percent(median(costs))} of the rate (${costs.map(percent).join(", ")}); the limit is ${percent(MAX_COST)}`,
  );
  console.log(`the rounds without a monitor differ by ${percent(1 - Math.min(...baselines) / Math.max(...baselines))}`);
  process.exitCode = median(costs) > MAX_COST ? 1 : 0;
} finally {
  load.remove();
}
