// The ledger's search with new seeds. `AMQP_LEDGER_SEEDS=FIRST+COUNT` names others.
import { afterEach, expect, it } from "vitest";
import { SEED } from "../../harness/long-run.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { startNats } from "../../harness/nats/server.ts";
import { ownStop, releaseAll } from "../../harness/owned.ts";
import { search } from "./search.ts";
import { openSite } from "./site.ts";
import { drawSteps } from "./steps.ts";

const [FIRST = SEED * 1_000, COUNT = 100] = process.env.AMQP_LEDGER_SEEDS?.split("+").map(Number) ?? [];
const STEPS = 25;
const timeout = 600_000 + COUNT * 30_000;

const seeds = (count: number) =>
  new Map(Array.from({ length: count }, (_, index) => [`seed ${FIRST + index}`, drawSteps(FIRST + index, STEPS)]));

afterEach(releaseAll);

it("the ledger holds on one gateway", { timeout }, async () => {
  const reports = await search(await openSite((await startNats()).url, 1), seeds(COUNT));
  expect(reports.join("\n\n")).toBe("");
});

it("the ledger holds on two gateways and three servers", { timeout }, async () => {
  const cluster = await NatsCluster.start();
  ownStop(() => cluster.stop());
  const reports = await search(await openSite(cluster.urls, 2), seeds(Math.ceil(COUNT / 5)));
  expect(reports.join("\n\n")).toBe("");
});
