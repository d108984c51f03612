/** A gateway takes a new id after its lease has lapsed, and may see the former lease for some time longer. */
import { startNats } from "@amqp/harness/nats/server.ts";
import { until } from "@amqp/harness/patience.ts";
import { Lease, openBucket, replicaKey } from "@amqp/topology";
import { expect, onTestFinished, test } from "vitest";
import { before } from "../before.ts";
import { openRig } from "../rig.ts";

// Only a gateway that is alone may forward the events that reached it without a lease. Any other drops them.
test("the only gateway does not take its former lease for another gateway", async () => {
  const server = await startNats();
  let isCut = false;
  const { broker, close } = await openRig(server.url, {
    bucket: (bucket) => before(bucket, "refresh", () => (isCut ? Promise.reject(new Error("cut")) : Promise.resolve())),
  });
  onTestFinished(close);
  const leases = () => [...broker.gatewayLeases()].map(({ value }) => value);
  const [former] = leases();
  if (former === undefined) throw new Error("the gateway has no lease");
  isCut = true;
  await until(() => !broker.holdsLease);
  isCut = false;
  await until(() => broker.holdsLease && leases().every(({ replica }) => replica !== former.replica));

  // This stands for an expiry that has not reached the gateway yet.
  const connection = await server.connect();
  onTestFinished(() => connection.close());
  const lease = await Lease.take(await openBucket(connection), replicaKey(`${former.replica}`), former, {
    lapsed() {},
  });
  if (lease === "conflict") throw new Error("the former lease still exists");
  onTestFinished(() => lease.abandon());
  await until(() => leases().length === 2);
  expect(broker.inspector.isAlone).toBe(true);
});
