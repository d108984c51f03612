// The program chooses the length of its lease. The simulation tests what a longer lease achieves.
import { expect, it, onTestFinished } from "vitest";
import { BIN, type GatewayOptions, startGateway } from "../harness/gateways/gateway.ts";
import { openNats } from "../harness/nats/client.ts";

/** 512 MiB, in arrays that are cheap to fill and to collect. */
const BALLAST = "data:text/javascript,globalThis.ballast=Array.from({length:64},()=>new Array(2**20).fill(0))";

it.for<[string, GatewayOptions, number]>([
  ["a large heap", { program: [process.execPath, "--import", BALLAST, BIN] }, 5],
  ["AMQP_MIN_LEASE", { env: { AMQP_MIN_LEASE: "10s" } }, 10],
])("a gateway with %s takes a longer lease", async ([, options, seconds]) => {
  const gateway = await startGateway(options);
  onTestFinished(() => gateway.stop());
  const nats = await openNats(gateway.natsUrl);
  onTestFinished(() => nats.close());
  const lease = await nats.manager.streams.getMessage("KV_amqp", { last_by_subj: "$KV.amqp.r.*" });
  expect(Number.parseInt(lease?.header.get("Nats-TTL") ?? "", 10)).toBeGreaterThanOrEqual(seconds);
});
