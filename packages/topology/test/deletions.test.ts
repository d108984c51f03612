// A deletion needs the lease and the latest revision, and is final.

import { fake } from "@amqp/harness/fake.ts";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import type { Queue } from "../src/entities.ts";
import { encodeManifest, MANIFEST_KEY } from "../src/nats/manifest.ts";
import { openBucket } from "../src/nats.ts";
import { Topology } from "../src/topology.ts";
import { exchangeRecord, queueRecord } from "./records.ts";

const VALUE = Buffer.from("{}");
let server: NatsServer;
beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());

const open = async (name: string) => await openBucket(await server.connect(), { name });

async function openTopology(name: string) {
  const topology = await Topology.open(await open(name), { root: "amqp", lost: vi.fn() });
  onTestFinished(() => topology.close());
  return topology;
}

it.for(["nothing", "key", MANIFEST_KEY])("a sweep yields to a concurrent write of %s", async (raced) => {
  const bucket = await open(raced);
  await bucket.create("live", VALUE);
  await bucket.create("key", VALUE);
  await bucket.remove("key", 2);
  const update = bucket.update.bind(bucket);
  bucket.update = async (...parts) => {
    await bucket.create(raced, VALUE);
    return await update(...parts);
  };
  await bucket.within("tenant.").sweep?.(0);
  expect((await bucket.read("key")).revision).toBe({ nothing: 6, key: 4, manifest: 3 }[raced]);
  expect((await (await open(raced)).read("live")).value).toEqual(VALUE);
});

it("a value that the manifest omits stays deleted, and its key is free", async () => {
  const first = await openTopology("returned");
  for (const name of ["returned", "live"]) await first.createQueue(name, queueRecord());
  await (await open("returned")).create(MANIFEST_KEY, encodeManifest(2, [2], 0));
  const topology = await openTopology("returned");
  expect([...topology.queues()]).toMatchObject([{ name: "live" }]);
  expect(await Promise.all(["returned", "live", "never"].map((name) => topology.wasDeleted(name)))).toEqual([
    true,
    false,
    false,
  ]);
  expect(await topology.createQueue("returned", queueRecord())).toMatchObject({ id: 4 });
});

it("a purged bucket is an error, not an empty topology", async () => {
  const bucket = await open("purged");
  await bucket.create("key", VALUE);
  await bucket.create(MANIFEST_KEY, encodeManifest(1, [1], 0));
  await bucket.read("key");
  await (await server.connect()).request("$JS.API.STREAM.PURGE.KV_purged", "", { timeout: 30_000 });
  await expect(bucket.lastRevision()).rejects.toThrow("was purged");
  await expect(bucket.sweep?.(0)).rejects.toThrow("was purged");
});

it("a routed binding ends with either of its ends, and an outdated record deletes nothing", async () => {
  const topology = await openTopology("routed");
  await topology.createExchange("x", exchangeRecord());
  const queue = (await topology.createQueue("q", queueRecord())) as Queue;
  await topology.createExchange("old", exchangeRecord({ state: "deleting" }));
  const isActive = (change: object) =>
    topology.isActive(
      fake({
        source: "x",
        sourceId: 1,
        destinationType: "queue",
        destination: "q",
        destinationId: 2,
        ...change,
      }),
    );
  expect([{}, { sourceId: 9 }, { destinationId: 9 }, { source: "old", sourceId: 3 }].filter(isActive)).toEqual([{}]);
  await topology.updateQueue(queue, { state: "deleting" });
  expect(isActive({})).toBe(false);
  expect(await topology.removeQueue(queue)).toBe("conflict");
});

it("a clean stop is not recorded without the lease", async () => {
  const topology = await openTopology("fleet");
  const lapsed = () => {
    throw new Error("lapsed");
  };
  for (const write of ["creation", "update"]) {
    await expect(topology.writeFleet({ clean: true }, lapsed), write).rejects.toThrow("lapsed");
    await topology.writeFleet({ clean: false });
  }
});
