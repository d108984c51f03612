// A cluster refuses a write while an earlier write of the same key awaits its quorum. That is no conflict: no read shows
// the earlier write, and it may never be stored.
import { NatsCluster } from "@amqp/harness/nats/cluster.ts";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { BucketSilent } from "../src/bucket.ts";
import { openBucket } from "../src/nats.ts";

it("a write behind a pending one has an unknown outcome", async () => {
  const cluster = await NatsCluster.start({ partitionable: true });
  onTestFinished(() => cluster.stop());
  const leader = cluster.server("n1");
  const client = await connect({ servers: leader.url });
  onTestFinished(() => client.close());
  const created = await (await openBucket(client, { replicas: 3 })).create("key", Buffer.from("first"));
  await cluster.whole(["KV_amqp"]);
  await cluster.moveLeader(leader.name, "KV_amqp");
  const bucket = await openBucket(client, { provision: false, timeout: 500 });

  cluster.isolate(leader, "routes");
  for (const value of ["pending", "behind it"])
    await expect(bucket.update("key", Buffer.from(value), Number(created)), value).rejects.toThrow(BucketSilent);
});
