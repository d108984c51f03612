// The table of routes on three NATS servers, where messages are stored in batches.
import { afterAll, describe } from "vitest";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { ownStop, releaseAll } from "../../harness/owned.ts";
import { openSite, PROFILES } from "./site.ts";
import { testTable } from "./table.ts";

describe.each(PROFILES)("with the profile %s", (profile) => {
  afterAll(releaseAll);
  testTable(profile, async () => {
    const cluster = await NatsCluster.start();
    ownStop(() => cluster.stop());
    return await openSite(profile, { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" });
  });
});
