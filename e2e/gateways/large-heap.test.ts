// The program measures its heap for its lease. The simulation tests what a longer lease achieves.
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { BIN, startGateway } from "../harness/gateways/gateway.ts";

/** 512 MiB, in arrays that are cheap to fill and to collect. */
const BALLAST = "data:text/javascript,globalThis.ballast=Array.from({length:64},()=>new Array(2**20).fill(0))";

it("a gateway with a large heap takes a longer lease", async () => {
  const gateway = await startGateway({ program: [process.execPath, "--import", BALLAST, BIN] });
  onTestFinished(() => gateway.stop());
  const nats = await connect({ servers: gateway.natsUrl });
  onTestFinished(() => nats.close());
  const { streams } = await jetstreamManager(nats);
  const lease = await streams.getMessage("KV_amqp", { last_by_subj: "$KV.amqp.r.*" });
  expect(Number.parseInt(lease?.header.get("Nats-TTL") ?? "", 10)).toBeGreaterThanOrEqual(5);
});
