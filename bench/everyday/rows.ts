// The request-by-request patterns beside RabbitMQ and NATS alone, on three servers, and over a slow link.

import { ROUND_TRIP_MS, type SlowLink, startSlowLink } from "../../e2e/harness/faults/slow-link.ts";
import { startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { NatsCluster } from "../../e2e/harness/nats/cluster.ts";
import { startNats } from "../../e2e/harness/nats/server.ts";
import { entityFile } from "../../e2e/harness/servicebus/entity-file.ts";
import { median, type OwnRow } from "../row.ts";
import { startOurs, startReference } from "../targets.ts";
import { FLOORS, runFloor, runRelayed, startRelay } from "./floors.ts";
import { ENTITY, type Meter, PATTERNS, type Pattern, runPattern } from "./patterns.ts";

const WARM_UP_ROUNDS = 3;
const TARGET_TOLERANCE = 0.9;
const MIN_FLOOR_RATIO = 0.75;
/** The part of a round that runs on three servers, or over the slow link. */
const SLOW_SCALE = 0.25;

const settings = (): Record<string, string> => ({
  AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: ENTITY }]),
  LOG_LEVEL: "info",
});
const tableRow = (...cells: readonly unknown[]): string => `| ${cells.join(" | ")} |`;
const figure = (value: number, digits: number): string => (Number.isNaN(value) ? "" : value.toFixed(digits));

/** Operations a second; NaN if nothing was measured. */
export async function rateOf(count: number, run: (meter: Meter) => Promise<void> | undefined): Promise<number> {
  let elapsed = Number.NaN;
  await run(async (work) => {
    const began = performance.now();
    await work();
    elapsed = performance.now() - began;
  });
  return (count * 1_000) / elapsed;
}

function oneServer(hasReference: boolean): OwnRow {
  return {
    name: "everyday: one server",
    must: `each row at its target, or at ${MIN_FLOOR_RATIO} of the rate of a bare relay in front of NATS`,
    async measure(_, { rounds }) {
      const reference = hasReference ? startReference() : undefined;
      if (typeof reference === "string") throw new Error(reference);
      const ours = await startOurs({ env: settings() });
      const lines = [
        tableRow("pattern", "a second", "× RabbitMQ", "target", "× NATS alone", "× relay", "relay × NATS alone", "met"),
      ];
      const relay = await startRelay();
      let met = true;
      try {
        for (const [key, pattern] of Object.entries<Pattern>(PATTERNS)) {
          const { count, target } = pattern;
          const floor = key in FLOORS ? (key as keyof typeof FLOORS) : undefined;
          const samples: (readonly number[])[] = [];
          for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
            const own = await rateOf(count, (meter) => runPattern(pattern, ours.port, count, meter));
            const peer = await rateOf(count, (meter) =>
              target === undefined ? undefined : reference && runPattern(pattern, reference.port, count, meter),
            );
            const alone = await rateOf(count, (meter) => floor && runFloor(floor, ours.bus.port, count, meter));
            const relayed = await rateOf(
              count,
              (meter) => floor && runRelayed(relay.port, floor, ours.bus.port, count, meter),
            );
            if (round >= 0) samples.push([own, own / peer, own / alone, own / relayed, relayed / alone]);
          }
          const column = (at: number): number => median(samples.map((sample) => sample[at] as number));
          const isMet = target === undefined || column(1) >= target * TARGET_TOLERANCE || column(3) >= MIN_FLOOR_RATIO;
          met &&= isMet;
          lines.push(
            tableRow(
              pattern.name,
              figure(column(0), 0),
              figure(column(1), 2),
              target,
              ...[2, 3, 4].map((at) => figure(column(at), 2)),
              isMet,
            ),
          );
        }
      } finally {
        await Promise.all([ours.stop(), reference?.stop(), relay.stop()]);
      }
      return { lines, met: hasReference ? met : undefined };
    },
  };
}

/** The rate, and for each operation the requests and round trips on the link. */
export async function costOf(
  pattern: Pattern,
  port: number,
  link?: SlowLink,
): Promise<{ rate: number; requests: number; roundTrips: number }> {
  const count = Math.ceil(pattern.count * SLOW_SCALE);
  const cost = { requests: Number.NaN, roundTrips: Number.NaN };
  const rate = await rateOf(count, (meter) =>
    runPattern(pattern, port, count, async (work) => {
      const before = link && { ...link };
      await meter(work);
      for (const key of ["requests", "roundTrips"] as const)
        if (link && before) cost[key] = (link[key] - before[key]) / count;
    }),
  );
  return { rate, ...cost };
}

function reported(servers: 1 | 3, isSlow: boolean): OwnRow {
  return {
    name: `everyday: ${servers} × NATS${isSlow ? `, ${ROUND_TRIP_MS} ms away` : ""}`,
    must: "reported",
    async measure() {
      const nats = servers === 1 ? await startNats() : await NatsCluster.start({});
      const url = ("servers" in nats ? nats.servers[0] : nats)?.url ?? "";
      const link = isSlow ? await startSlowLink(Number(new URL(url).port)) : undefined;
      const gateway = await startGateway({
        env: { ...settings(), NATS_URL: link?.url ?? url, AMQP_STREAM_REPLICAS: `${servers}` },
      });
      const lines = [tableRow("pattern", "a second", "requests", "round trips")];
      try {
        for (const pattern of Object.values<Pattern>(PATTERNS)) {
          const { rate, requests, roundTrips } = await costOf(pattern, gateway.port, link);
          lines.push(tableRow(pattern.name, figure(rate, 0), figure(requests, 1), figure(roundTrips, 1)));
        }
      } finally {
        await gateway.stop();
        await nats.stop();
      }
      return { lines, met: undefined };
    },
  };
}

export function everydayRows(hasReference: boolean): readonly OwnRow[] {
  return [oneServer(hasReference), reported(1, true), reported(3, false), reported(3, true)];
}
