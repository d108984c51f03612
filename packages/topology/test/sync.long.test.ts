// The fence of the topology under a flood of writes, for minutes on a slow machine.

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openBucket } from "../src/nats.ts";
import { encodeRecord } from "../src/records.ts";
import { Topology } from "../src/topology.ts";
import { queueRecord } from "./records.ts";

describe("a fence of the topology", () => {
  let server: NatsServer;
  beforeAll(async () => {
    server = await startNats();
  });
  afterAll(() => server.stop());

  it("shows every write that was confirmed to somebody else before it: 2,000 rounds among concurrent writers", async () => {
    const lost = (error: Error): void => {
      throw error;
    };
    const topology = await Topology.open(await openBucket(await server.connect()), { root: "amqp", lost });
    const other = await openBucket(await server.connect());
    let running: boolean = true;
    // Keys written over and over: what the watch has not been sent yet is superseded, and comes out of order.
    const noise = Array.from({ length: 4 }, async (_, writer) => {
      const bucket = await openBucket(await server.connect());
      for (let i = 0; running; i++) {
        const key = `q.noise-${writer}-${i % 3}`;
        const { revision } = await bucket.read(key);
        if (i % 7 === 0 && revision > 0) await bucket.remove(key, revision);
        else if (revision === 0) await bucket.create(key, encodeRecord(queueRecord()));
        else await bucket.update(key, encodeRecord(queueRecord({ from: i })), revision);
      }
    });
    let revision = 0;
    let missed = 0;
    for (let round = 1; round <= 2_000; round++) {
      const record = encodeRecord(queueRecord({ from: round }));
      // The same key again at once: the first of the two is often superseded before it was sent.
      const written = await (revision === 0 ? other.create("q.q", record) : other.update("q.q", record, revision));
      const again = other.update("q.q", encodeRecord(queueRecord({ from: round + 0.5 })), Number(written));
      await topology.sync();
      if ((topology.queue("q")?.from ?? 0) < round) missed++;
      revision = Number(await again);
    }
    running = false;
    await Promise.all(noise);
    expect(missed).toBe(0);
    await topology.close();
  });

  it("shows the result of a flood of writes, although the watch skips superseded ones", async () => {
    const lost = (error: Error): void => {
      throw error;
    };
    const bucket = await openBucket(await server.connect(), { name: "flood" });
    const topology = await Topology.open(bucket, { root: "amqp", lost });
    const writer = await server.connect();
    const reader = await openBucket(await server.connect(), { name: "flood" });
    let running: boolean = true;
    // One hot key among others: what was sent of the others comes before what superseded the hot one.
    const flood = (async () => {
      for (let i = 1; running; i++) {
        const key = i % 3 === 0 ? "q.hot" : `q.cold-${i % 20}`;
        writer.publish(`$KV.flood.${key}`, encodeRecord(queueRecord({ from: i })));
        if (i % 50 === 0) await writer.flush();
      }
    })();
    let missed = 0;
    for (let round = 0; round < 100; round++) {
      const { value } = await reader.read("q.hot");
      const known = value === undefined ? 0 : (JSON.parse(Buffer.from(value).toString()) as { from: number }).from;
      await topology.sync();
      if ((topology.queue("hot")?.from ?? 0) < known) missed++;
    }
    running = false;
    await flood;
    // Not every revision was seen: otherwise this test shows nothing.
    expect(topology.version).toBeLessThan(topology.revision);
    expect(missed).toBe(0);
    await topology.close();
  });
});
