import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openBucket } from "../src/nats.ts";
import { Sync } from "../src/sync.ts";
import { Topology } from "../src/topology.ts";
import { queueRecord } from "./records.ts";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe("Fence", () => {
  it("asks once for all calls of one turn", async () => {
    let asked = 0;
    const fence = new Sync(async () => {
      asked++;
      await turn();
    });
    const passes = [fence.run(), fence.run()];
    await Promise.resolve();
    passes.push(fence.run());
    await Promise.all(passes);
    expect(asked).toBe(1);
  });

  it("never answers a call by a request that was sent before it", async () => {
    let now = 0;
    const asked: number[] = [];
    const fence = new Sync(async () => {
      asked.push(now);
      const pause = now % 3;
      for (let i = 0; i < pause; i++) await turn();
    });
    const passes: Promise<void>[] = [];
    for (; now < 300; now++) {
      const called = now;
      const before = asked.length;
      passes.push(
        fence.run().then(() => {
          expect(asked.slice(before).some((sent) => sent >= called)).toBe(true);
        }),
      );
      await turn();
    }
    await Promise.all(passes);
    expect(asked.length).toBeGreaterThan(50);
  });

  it("fails those who wait for a failed request, and no one after them", async () => {
    let fail: boolean = true;
    const fence = new Sync(() => (fail ? Promise.reject(new Error("no answer")) : Promise.resolve()));
    const [one, two] = await Promise.allSettled([fence.run(), fence.run()]);
    expect([one.status, two.status]).toEqual(["rejected", "rejected"]);
    fail = false;
    await fence.run();
  });
});

describe("a fence of the topology", () => {
  let server: NatsServer;
  beforeAll(async () => {
    server = await startNats();
  });
  afterAll(() => server.stop());

  it("reports the loss of a bucket whose revisions went back", async () => {
    const lost: Error[] = [];
    const connection = await server.connect();
    const bucket = await openBucket(connection, { name: "back" });
    const topology = await Topology.open(bucket, { root: "amqp", lost: (error) => lost.push(error) });
    await topology.createQueue("q", queueRecord());
    await connection.request("$JS.API.STREAM.DELETE.KV_back");
    await openBucket(connection, { name: "back" });
    await expect(topology.sync()).rejects.toThrow("went back");
    expect(lost).toHaveLength(1);
    await topology.close();
  });
});
