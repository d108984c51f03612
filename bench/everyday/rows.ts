// The request-by-request patterns on three servers, and over a slow link.

import { ROUND_TRIP_MS, type SlowLink, startSlowLink } from "../../e2e/harness/faults/slow-link.ts";
import { startGateway } from "../../e2e/harness/gateways/gateway.ts";
import { NatsCluster } from "../../e2e/harness/nats/cluster.ts";
import { startNats } from "../../e2e/harness/nats/server.ts";
import { entityFile } from "../../e2e/harness/servicebus/entity-file.ts";
import type { OwnRow } from "../row.ts";
import { ENTITY, type Meter, PATTERNS, type Pattern, runPattern } from "./patterns.ts";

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

/** The rate, and for each operation the requests and round trips on the link. */
async function costOf(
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

export const EVERYDAY_ROWS: readonly OwnRow[] = [reported(1, true), reported(3, false), reported(3, true)];
